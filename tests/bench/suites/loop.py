"""Measures the CPU time of the event loop's thread, and of the whole process, under produce load.

The network threads are forced on. The workloads with three nodes have three replicas, TLS and a
consumer, and add up the times of the nodes. A gigabyte is counted once, as the producers send it.
"""
from functools import partial

from broker import Failed
from comparison.bench import flags
from comparison.declarations import Suite, Workload
from instruments import cpu_s, loop_cpu_s

PARTITIONS = 12
COMMON = {"ids": 0, "partitions": PARTITIONS, "warmup_ms": 0}
GZIP, ZSTD = 1, 4


def warm_cluster(nodes, connections, records, codec, bench):
    """Returns a function that measures one run. A record has 1 KiB before compression."""
    def times():
        return [sum(clock(node.pid()) for node in cluster.nodes.values())
                for clock in (loop_cpu_s, cpu_s)]

    def run(ms):
        before = times()
        line = bench.load(cluster[nodes], "produce", **COMMON, connections=connections, size=1024,
                          records=records, codec=codec, acks=-1, inflight=bench.o.inflight, ms=ms)
        loop, process = (b - a for a, b in zip(before, times()))
        if consumer and consumer.poll() is not None:
            raise Failed("the consumer has failed")
        requests = line["acked_records"] / records
        gigabytes = requests * line["batch_bytes"] / 1e9
        return {"batch_kib": line["batch_bytes"] / 1024, "mb_s": gigabytes * 1e6 / ms,
                "loop_us": loop * 1e6 / requests, "loop_s_gb": loop / gigabytes,
                "cpu_s_gb": process / gigabytes}

    settings = {"chronik.network.offload": "always",
                **dict(line.split("=", 1) for line in bench.o.override)}
    cluster = bench.cluster(settings, nodes=nodes, start=False)
    for node in cluster.nodes.values() if nodes > 1 else []:
        bench.encrypt(node)
    cluster.start()
    cluster.make_topic("bench", PARTITIONS, nodes)
    consumer = nodes > 1 and bench.spawn(
        bench.tools.path("loadgen"), "fetch", *bench.address_flags(cluster[nodes]),
        *flags(**COMMON, connections=PARTITIONS, ms=24 * 3600 * 1000))
    run(bench.o.warmup_ms)
    return run


def workload(title, nodes, connections, records, codec=0):
    return Workload(title, lambda bench, run: run(bench.o.ms), [
        ("loop_s_gb", "event loop", "CPU-s/GB"), ("cpu_s_gb", "whole process", "CPU-s/GB"),
        ("loop_us", "event loop, for a request", "us"), "mb_s", ("batch_kib", "batch size", "KiB"),
    ], setup=partial(warm_cluster, nodes, connections, records, codec))


SUITE = Suite(__doc__, {
    "plain": workload("one node, batches of 15 KiB", 1, 48, 15),
    "zstd": workload("one node, batches of 15 KiB after zstd", 1, 48, 64, ZSTD),
    "gzip": workload("one node, batches of 15 KiB after gzip", 1, 48, 64, GZIP),
    "three-15k": workload("three nodes, batches of 15 KiB", 3, 48, 15),
    "three-256k": workload("three nodes, batches of 256 KiB", 3, 12, 256),
}, ("loadgen",), runs=5, parameters={
    "ms": (1500, "the duration of a run"),
    "warmup_ms": (2500, "before the first run"),
    "inflight": (1, "requests on each connection"),
}, arguments=lambda p: p.add_argument("--override", action="append", default=[],
                                      metavar="NAME=VALUE", help="a setting for all builds"))
