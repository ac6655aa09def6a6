"""Measures the CPU time of the event loop's thread, and of the whole process, under produce load.

The network threads are forced on, and a gigabyte is counted once, as the producers send it. The
workloads with three nodes add up the times of the nodes. They keep their logs in --memory-dir,
which must hold three copies of a run, and have 99 partitions with three replicas. A consumer
group is a connection for each partition. The ceiling is the rate of three saturated loops.
"""
from functools import partial

import wire
from broker import Failed
from cluster import BUSY_MACHINE
from comparison.bench import finish, flags
from comparison.declarations import Suite, Workload
from instruments import cpu_s, loop_cpu_s, parse

PARTITIONS = 12
COMMON = {"ids": 0, "partitions": PARTITIONS, "warmup_ms": 0}
GZIP, LZ4, ZSTD = 1, 3, 4
NODES, LED = (1, 2, 3), 33  # Each node leads the partitions of one topic.
TIMES = [("loop_s_gb", "event loop", "CPU-s/GB"), ("cpu_s_gb", "whole process", "CPU-s/GB")]
PER_REQUEST = ("loop_us", "event loop, for a request", "us")
SHARE = ("loop_percent", "the event loop's share", "%")


def settings(bench):
    return {"chronik.network.offload": "always", "num.network.threads": 8,
            **dict(line.split("=", 1) for line in bench.o.override)}


def stopwatch(cluster):
    """Returns a function that returns the CPU times of the loops and the processes since now."""
    def times():
        return [sum(clock(node.pid()) for node in cluster.nodes.values())
                for clock in (loop_cpu_s, cpu_s)]

    before = times()
    return lambda: [b - a for a, b in zip(before, times())]


def figures(times, lines, records, batches, ms):
    """A request has `batches` batches of `records` records."""
    loop, process = times
    n_batches = sum(line["acked_records"] for line in lines) / records
    gigabytes = n_batches * lines[0]["batch_bytes"] / 1e9
    return {"batch_kib": lines[0]["batch_bytes"] / 1024, "mb_s": gigabytes * 1e6 / ms,
            "loop_us": loop * 1e6 * batches / n_batches, "loop_s_gb": loop / gigabytes,
            "cpu_s_gb": process / gigabytes, "loop_percent": 100 * loop / process,
            "ceiling_mb_s": len(lines) * 1000 * gigabytes / loop,
            "ceiling_requests_s": len(lines) * n_batches / batches / loop}


def warm_node(records, codec, bench):
    """Returns a function that measures one run. A record has 1 KiB before compression."""
    def run(ms):
        times = stopwatch(cluster)
        line = bench.load(cluster[1], "produce", **COMMON, connections=48, size=1024,
                          records=records, codec=codec, acks=-1, inflight=bench.o.inflight, ms=ms)
        return figures(times(), [line], records, 1, ms)

    cluster = bench.cluster(settings(bench), nodes=1)
    cluster.make_topic("bench", PARTITIONS, 1)
    run(bench.o.warmup_ms)
    return run


def one_node(title, records, codec=0):
    return Workload(title, lambda bench, run: run(bench.o.ms),
                    [*TIMES, PER_REQUEST, "mb_s", ("batch_kib", "batch size", "KiB")],
                    setup=partial(warm_node, records, codec))


def start_three(bench, tls):
    memory = bench.folder(bench.o.memory_dir)
    cluster = bench.cluster({**BUSY_MACHINE, **settings(bench)}, start=False,
                            data=lambda node: str(memory / str(node)))
    for node in cluster.nodes.values() if tls else []:
        bench.encrypt(node)
    cluster.start()
    for node in NODES:
        replicas = [node, *(other for other in NODES if other != node)]
        with cluster.connect(node) as connection:
            if error := wire.create_topic(connection, f"led-by-{node}", [replicas] * LED):
                raise Failed(f"creating a topic fails with error {error}")
        cluster.wait_for_isr(f"led-by-{node}", len(NODES))
    return cluster


def start_clients(bench, cluster, mode, **values):
    """Starts a load generator for each node's topic."""
    return [bench.spawn(bench.tools.path("loadgen"), mode, *bench.address_flags(cluster[node]),
                        *flags(topic=f"led-by-{node}", partitions=LED, ids=0, warmup_ms=0,
                               **values)) for node in NODES]


def replicate(bench, records, connections, sweep=0, codec=0, groups=1, tls=False):
    """`connections`: of producers, to each node. `sweep`: batches in a request, if several."""
    def produce(ms):
        return [parse(finish(producer)) for producer in start_clients(
            bench, cluster, "produce", connections=connections, size=1024, records=records,
            sweep=sweep, codec=codec, acks=-1, inflight=bench.o.inflight, ms=ms)]

    cluster = start_three(bench, tls)
    consumers = start_clients(bench, cluster, "fetch", connections=groups * LED, ms=3600 * 1000)
    produce(bench.o.warmup_ms)
    times = stopwatch(cluster)
    lines = produce(bench.o.ms)
    if any(consumer.poll() is not None for consumer in consumers):
        raise Failed("a consumer has failed")
    return figures(times(), lines, records, max(sweep, 1), bench.o.ms)


def transact(bench):
    def run(ms):
        line = bench.load(cluster[1], "txn", topic="led-by-1", partitions=LED, connections=LED,
                          size=1024, warmup_ms=0, ms=ms)
        return line["txns_s"] * line["seconds"]

    cluster = start_three(bench, False)
    run(bench.o.warmup_ms)
    times = stopwatch(cluster)
    n = run(bench.o.ms)
    loop, process = times()
    return {"loop_txn_us": loop * 1e6 / n, "loop_percent": 100 * loop / process,
            "ceiling_txns_s": len(NODES) * n / loop}


def three_nodes(title, records, connections=LED, **load):
    return Workload(title, partial(replicate, records=records, connections=connections, **load),
                    [*TIMES, SHARE, PER_REQUEST, ("ceiling_mb_s", "ceiling", "MB/s"),
                     ("ceiling_requests_s", "ceiling", "requests/s"), "mb_s"])


def add_arguments(parser):
    parser.add_argument("--override", action="append", default=[], metavar="NAME=VALUE",
                        help="a setting for all builds")
    parser.add_argument("--memory-dir", default="/dev/shm", metavar="FOLDER",
                        help="a tmpfs for the logs of three nodes (default: %(default)s)")


SUITE = Suite(__doc__, {
    "plain": one_node("one node, batches of 15 KiB", 15),
    "zstd": one_node("one node, batches of 15 KiB after zstd", 64, ZSTD),
    "gzip": one_node("one node, batches of 15 KiB after gzip", 64, GZIP),
    "three-128k": three_nodes("batches of 128 KiB", 128),
    "three-15k": three_nodes("batches of 15 KiB", 15, 16, sweep=8),
    "three-keyed": three_nodes("batches of 2 KiB, to all partitions", 2, 16, sweep=LED),
    "three-lz4": three_nodes("batches of 15 KiB after lz4, TLS", 38, 16, sweep=8, codec=LZ4,
                             tls=True),
    "three-zstd": three_nodes("batches of 15 KiB after zstd, TLS", 64, 16, sweep=8, codec=ZSTD,
                              tls=True),
    "three-groups": three_nodes("batches of 15 KiB, five groups", 15, 16, sweep=8, groups=5),
    "three-producers": three_nodes("one record, 2,000 producers", 1, 667),
    "three-txn": Workload("transactions of one record", transact,
                          [("loop_txn_us", "event loop, for a transaction", "us"), SHARE,
                           ("ceiling_txns_s", "ceiling", "transactions/s")]),
}, ("loadgen",), runs=5, parameters={
    "ms": (1500, "the duration of a run"),
    "warmup_ms": (2500, "before the first run"),
    "inflight": (1, "requests on each connection"),
}, arguments=add_arguments)
