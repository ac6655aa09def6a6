"""Measures what compaction costs the producers beside it.

A turn writes updates of the same keys. Then records go to another topic at a steady rate with
acks=all, first without compaction and then with it, in new processes that differ in nothing else.
The turn fails if nothing is compacted. On a busy machine, compare the two latencies of a run."""
import sys

from broker import ROOT, Failed
from comparison.declarations import Suite, Workload

sys.path.append(f"{ROOT}/tests/system/crash")

from harness.load import Load  # noqa: E402

KEYS = 10000
PERCENTILES = ("p99", "p50", "p99.9")


def producer(bench):
    node = bench.node({"log.cleaner.enable": "false", "log.cleaner.backoff.ms": 100})
    load = Load(str(bench.tools.path("crash_load")), node, bench.work, partitions=1)
    bench.callback(load.abandon)
    load.create_topic(cleanup_policy="compact", segment_bytes=64 << 20)
    bench.load(node, "create", topic="beside", partitions=4)
    load.start_updates((bench.o.megabytes << 20) // load.record_bytes, KEYS)
    load.wait(3600)
    figures = {}
    for case, compacts in ("without", "false"), ("with", "true"):
        node.stop()
        node.overrides["log.cleaner.enable"] = compacts
        node.start()
        line = bench.load(node, "produce", topic="beside", rate=bench.o.rate, ms=bench.o.ms,
                          warmup_ms=500, acks=-1, size=1000, connections=4)
        figures.update({f"{case}_{name}_us": line[f"{name}_us"] for name in PERCENTILES})
    if not (compacted := node.metrics()["chronikd_compaction_io_bytes_total"]):
        raise Failed("nothing was compacted")
    return {**figures, "compacted_mb": compacted / 1e6}


SUITE = Suite(__doc__, {
    "producer": Workload("a steady producer beside compaction", producer, [
        *((f"{case}_{name}_us", f"latency {case} compaction, {name}", "ms")
          for name in PERCENTILES for case in ("with", "without")),
        ("compacted_mb", "compacted meanwhile", "MB")]),
}, ("loadgen", "crash_load"), parameters={
    "megabytes": (2000, "of updates"),
    "rate": (1000, "requests per second"),
    "ms": (10000, "the duration of each measurement"),
})
