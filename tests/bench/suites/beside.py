"""Measures how long a producer of small records waits while other clients keep its disk busy.

A turn measures a record each millisecond on the quiet disk, then the load alone, and then both.
Other programs that use the disk therefore affect all figures alike. A bulk producer also runs at
the same rate on another node, whose data is in memory. The small records then wait only for the
processors."""
import os
import pathlib
import time

from comparison.declarations import Suite, Workload

DISK_MIB = 14 << 10


def filled_node(bench):
    o = bench.o
    node = bench.node(parent=o.limit and bench.disk(DISK_MIB, o.limit, "/dev/shm").path)
    bench.load(node, "create", topic="pulse")
    filled = 0
    while filled < o.mb * 1e6:
        filled += 1024 * bench.load(node, "produce", topic="old", size=1024, records=200,
                                    partitions=o.readers, connections=o.readers, inflight=5,
                                    ms=1000, warmup_ms=0)["acked_records"]
    os.sync()
    return node


def read(bench, node):
    """Returns the MB/s of consumers that begin with the oldest record, which is in no cache."""
    for segment in pathlib.Path(node.directory).rglob("*.log"):
        with open(segment, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return bench.load(node, "fetch", topic="old", partitions=bench.o.readers, ids=0, loop=1,
                      connections=bench.o.readers, ms=bench.o.ms, warmup_ms=0)["mb_s"]


def write(bench, node, mb_s=0):
    """Returns the MB/s of the bulk producers. An `mb_s` other than 0 limits their sum."""
    return bench.load(node, "produce", topic="new", size=1000, records=900, inflight=5,
                      connections=bench.o.clients, partitions=bench.o.clients, ms=bench.o.ms,
                      warmup_ms=0, rate=round(mb_s / 0.9))["mb_s"]


def latencies(case, line):
    return {f"{case}_{key}": line[key] for key in ("p50_us", "p99_us")}


def beside(bench, node, load=read):
    with bench.pulse(node, "pulse") as quiet:
        time.sleep(bench.o.ms / 1000)
    alone = load(bench, node)
    with bench.pulse(node, "pulse") as busy:
        shared = load(bench, node)
    return {**latencies("quiet", quiet), **latencies("busy", busy), "alone_mb_s": alone,
            "shared_mb_s": shared, "retained": 100 * shared / alone}


def two_nodes(bench):
    return filled_node(bench), bench.node(parent="/dev/shm")


def beside_producers(bench, nodes):
    line = beside(bench, nodes[0], write)
    with bench.pulse(nodes[0], "pulse") as apart:
        write(bench, nodes[1], line["shared_mb_s"])
    return {**line, **latencies("apart", apart)}


def prepare(_, o):
    if o.load or not o.workloads + o.listed:
        o.names = [o.load or "fetch"]


FIGURES = [*((f"{case}_{name}_us", f"{name} {title}", "ms") for name in ("p99", "p50")
             for case, title in (("busy", "with the load"), ("quiet", "without the load"),
                                 ("apart", "with the load on another node"))),
           ("alone_mb_s", "the load alone", "MB/s"),
           ("shared_mb_s", "the load beside the small records", "MB/s"),
           ("retained", "throughput that the load retains", "%")]
WORKLOADS = {
    "fetch": Workload("small records beside consumers of data that is in no cache", beside,
                      FIGURES, setup=filled_node),
    "produce": Workload("small records beside producers with five batches of 900 KB in flight",
                        beside_producers, FIGURES, setup=two_nodes),
}
SUITE = Suite(__doc__, WORKLOADS, ("loadgen", "pulse"), runs=8, parameters={
    "ms": (2000, "the duration of each part of a turn"),
    "mb": (1500, "old data on each broker"),
    "readers": (3, "consumers, each of its own partition"),
    "clients": (1, "bulk producers, each to its own partition"),
    "limit": (0, "use an image in memory that accepts so many MB/s; requires root"),
}, prepare=prepare,
    arguments=lambda p: p.add_argument("--load", choices=WORKLOADS, help="default: fetch"))
