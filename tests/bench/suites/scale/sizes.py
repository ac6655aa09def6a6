"""A workload that runs at two sizes."""
from comparison.declarations import Workload


def sized(title, function, unit, sizes, small_sizes, figures, with_kafka=False):
    """`function` gets a bench and a size. Each pair of sizes begins with the smaller size."""
    def measure(bench):
        size = bench.o.size or (small_sizes if bench.o.quick else sizes)[bench.name != "smaller"]
        return {**function(bench, size), "size": size}
    return Workload(title, measure, [*figures, ("size", "size", unit)], with_kafka=with_kafka)
