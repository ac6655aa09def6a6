"""The workloads of one node. Most of them share a node, which is new in each run."""
import os
import pathlib
import re
import struct
import subprocess
from functools import partial

import wire
from broker import Broker, free_ports
from comparison.declarations import Workload, at_least, at_most
from instruments import cpu_s, loop_cpu_s, memory_mb, written_bytes

DISK_MIB = 16 << 10  # of --limit
NOISE_PERCENT = 5
API_VERSIONS, CONSUMER_GROUP_HEARTBEAT, SHARE_FETCH = 18, 68, 78
SETTINGS = {"offload": {"chronik.network.offload": "always"},
            "synced": {"log.flush.interval.messages": 1}}


class NullSink(Broker):
    """Shows what the generator and the network can do."""

    name = "nullsink"

    def __init__(self, bench):
        super().__init__(None, bench.work)
        self.program, self.port = bench.tools.path("nullsink"), free_ports(1)[0]

    def command(self):
        return [self.program, str(self.port)]


def choose_disk(bench):
    if bench.o.limit:
        bench.work = pathlib.Path(bench.disk(DISK_MIB, bench.o.limit).path)


def new_node(bench, start=True, clocked=False):
    choose_disk(bench)
    node = bench.adopt(NullSink(bench)) if bench.name == "null" else \
        bench.node(SETTINGS.get(bench.name.removesuffix("-tls")), start=False, clocked=clocked)
    if bench.name.endswith("tls"):
        bench.encrypt(node)
    if start:
        node.start()
        bench.load(node, "create", topic="first")
    return node


def warm_node(bench):
    if bench.o.pretouch:
        with open(bench.work / "pretouch", "wb", buffering=0) as file:
            file.writelines(bytes(10**6) for _ in range(4000))
        os.unlink(file.name)
    node = new_node(bench)
    if bench.is_kafka:
        bench.load(node, "produce", topic="warm", connections=8, inflight=8,
                   ms=int(bench.o.kafka_warmup_s * 1000), warmup_ms=0)
    return node


def has_api(node, key):
    """An old build may lack a request."""
    with wire.connect(node.bootstrap) as connection:
        versions = wire.request(connection, API_VERSIONS, 0, b"")
    return any(found == key for found, _, _ in struct.iter_unpack(">hhh", versions[6:]))


def load(bench, node, mode, **flags):
    """Adds the share of the event loop's thread, which limits a node, to the CPU time."""
    before = loop_cpu_s(node.pid()), cpu_s(node.pid())
    line = bench.load(node, mode, **{"ms": bench.o.ms, "warmup_ms": bench.o.warmup_ms, **flags})
    if "cpu_s_gb" in line and not bench.is_kafka:
        line["loop_s_gb"] = line["cpu_s_gb"] * \
            (loop_cpu_s(node.pid()) - before[0]) / (cpu_s(node.pid()) - before[1])
    return {**line, "disturbed": line["foreign_percent"] > NOISE_PERCENT}


def produce(size, records, connections, inflight, bench, node, **flags):
    before = written_bytes(node.pid())
    line = load(bench, node, "produce", topic=f"{size}-{records}-{connections}-{inflight}",
                size=size, records=records, connections=connections, inflight=inflight, **flags)
    return {**line,
            "amplification": (written_bytes(node.pid()) - before) / line["acked_records"] / size}


def single_record(bench, node):
    """First asks chronikd --check-disk how long a small durable write takes."""
    if bench.o.quick or bench.is_kafka or bench.name == "null":
        return produce(100, 1, 1, 1, bench, node)
    output = subprocess.check_output([bench.program, "--check-disk", node.work], text=True)
    write_us = float(re.search(r"one after the other +([\d.]+)", output)[1]) * 1000
    line = produce(100, 1, 1, 1, bench, node)
    return {**line, "write_us": write_us, "beyond_us": line["p50_us"] - write_us}


def wide_write(bench, node):
    lines = {n: load(bench, node, "round", topic=f"wide-{n}", partitions=n) for n in (100, 1000)}
    return {"disturbed": any(line["disturbed"] for line in lines.values()),
            **{f"{n}_{key}": lines[n][key] for n in lines for key in ("p50_us", "p99_us")}}


def hot_fetch(megabytes, connections, bench, node):
    """The consumers read the same batches again and again, from the tail in memory."""
    topic = f"hot-{connections}"
    bench.load(node, "produce", topic=topic, size=1024, records=1000, rate=megabytes, ms=1000,
               warmup_ms=0)
    bench.longest_turn_ms()
    line = load(bench, node, "fetch", topic=topic, loop=1, ids=0, connections=connections)
    return {**line, "turn_ms": bench.longest_turn_ms()}


def transactions(producers, bench, node):
    return load(bench, node, "txn", topic=f"txn-{producers}", connections=producers,
                partitions=min(producers, 10))


def share_group(bench, node):
    """Measures the rate with a backlog, and then the latency at 2,000 records/s."""
    if not has_api(node, SHARE_FETCH):
        return None
    o, queue = bench.o, partial(load, bench, node, "queue", connections=100, size=1024, records=10)
    line = queue(topic="queue",
                 warmup_ms=int(o.kafka_warmup_s * 1000) if bench.is_kafka else o.warmup_ms)
    paced = queue(topic="paced", rate=200, warmup_ms=max(o.warmup_ms, 2000))
    return {**line, "p50_us": paced["p50_us"], "p99_us": paced["p99_us"]}


def connections(bench):
    """The node is new, because memory that another load has freed would hide the growth."""
    node = new_node(bench)
    held = bench.load(node, "idle", count=bench.o.idle_connections, ms=1000, warmup_ms=500)
    return {**load(bench, node, "storm", connections=64), "bytes_each": held["bytes_each"]}


def at_rest(bench, node):
    return {"idle_percent": bench.idle_percent(node, bench.o.idle_s),
            "rss_mb": memory_mb(node.pid(), "VmRSS")}


def many_partitions(bench):
    node = new_node(bench)
    bench.load(node, "create", topic="many", topics=10, partitions=1000)
    line = at_rest(bench, node)
    node.stop()
    return {**line, "warm_start_ms": bench.first_ack_ms(node, "many-0", 1000),
            "crash_start_ms": bench.first_ack_ms(node, "many-0", 1000)}


def first_start(bench):
    return {"first_ack_ms": bench.first_ack_ms(new_node(bench, start=False))}


def idle(bench):
    node = new_node(bench)
    bench.idle_percent(node, 1)  # lets the node come to rest
    return at_rest(bench, node)


def rebalance(members, partitions, rounds, bench):
    node, partitions = new_node(bench, clocked=True), min(partitions, bench.partitions_max)
    if not has_api(node, CONSUMER_GROUP_HEARTBEAT):
        return None
    bench.load(node, "create", topic="shared", partitions=partitions)
    bench.longest_turn_ms()
    line = bench.tools.run("groups", "rebalance", node.bootstrap, "shared", partitions, members,
                           min(rounds, bench.o.runs))
    return {**line, "turn_ms": bench.longest_turn_ms()}


def bare_disk(block_bytes, depth, bench):
    choose_disk(bench)
    return bench.tools.run("diskloop", bench.work / "diskloop", block_bytes, bench.o.ms, depth)


def shared(title, function, *figures):
    return Workload(title, function, figures, needs_new_broker=True, setup=warm_node)


REQUESTS = ("requests_s", "throughput", "requests/s")
RECORDS = ("records_s", "throughput", "records/s")
CPU = ("cpu_s_m", "CPU time per request", "us")
LOOP = ("loop_s_gb", "CPU time of the event loop", "CPU-s/GB")
TURN = ("turn_ms", "longest turn", "ms", at_most(5))
MEMORY, IDLE = ("rss_mb", "memory", "MB"), ("idle_percent", "CPU use", "% of a core")
JOIN = ("join_ms", "rebalance when all join at once", "ms")
TRANSACTIONS = (("txns_s", "throughput", "transactions/s"),
                ("commit_p50_us", "commit latency, p50", "ms"),
                ("commit_p99_us", "commit latency, p99", "ms"))

DISK_WORKLOADS = {
    f"disk-{kib}k-{depth}": Workload(
        f"durable direct writes of {kib} KiB without a broker, {depth} in flight",
        partial(bare_disk, kib << 10, depth), ("p50_us", "p99_us", "mb_s"))
    for kib, depth in ((4, 1), (16, 1), (16, 4), (1024, 1))}
WORKLOADS = {
    "small-batches": shared("15 records of 1 KiB, 4 connections with 5 requests in flight each",
                            partial(produce, 1024, 15, 4, 5),
                            ("cpu_s_gb", at_most(2)), "mb_s", "p99_us"),
    "synchronous": shared("one record per request, 64 connections", partial(produce, 100, 1, 64, 1),
                          (*CPU, at_most(4)), REQUESTS, "p50_us", "p99_us"),
    "small-records": shared("batches of 1,000 records of 100 bytes, 8 in flight",
                            partial(produce, 100, 1000, 1, 8), RECORDS, "cpu_s_gb"),
    "large-batches": shared("batches of 1,000 records of 1 KiB, 8 in flight",
                            partial(produce, 1024, 1000, 1, 8),
                            "mb_s", "cpu_s_gb", ("amplification", at_most(1.25))),
    "pipelined": shared("one record per request, 64 connections with 16 requests in flight each",
                        partial(produce, 100, 1, 64, 16),
                        (*REQUESTS, at_least(300_000)), "p50_us", "p99_us"),
    "single-record": shared("one record at a time", single_record, "p50_us",
                            ("write_us", "a durable write", "ms"),
                            ("beyond_us", "latency beyond that write, p50", "ms"),
                            "p99_us", "p99.9_us", CPU),
    "wide-write": shared("one record to each of many partitions", wide_write,
                         ("100_p50_us", "100 partitions, p50", "ms", at_most(1)),
                         ("100_p99_us", "100 partitions, p99", "ms"),
                         ("1000_p50_us", "1,000 partitions, p50", "ms", at_most(6)),
                         ("1000_p99_us", "1,000 partitions, p99", "ms")),
    "hot-fetch": shared("fetches of 1 MiB from memory", partial(hot_fetch, 200, 1),
                        ("mb_s", at_least(2000)), "cpu_s_gb"),
    "transactions-1": shared("transactions of one record, 1 producer",
                             partial(transactions, 1), *TRANSACTIONS),
    "transactions-50": shared("transactions of one record, 50 producers",
                              partial(transactions, 50), *TRANSACTIONS),
    "share-group": shared("100 consumers share one partition with records of 1 KiB", share_group,
                          RECORDS, ("cpu_s_m", "CPU time per record", "us"),
                          ("p50_us", "latency at 2,000 records/s, p50", "ms"),
                          ("p99_us", "latency at 2,000 records/s, p99", "ms")),
    "fetch-50": shared("fetches of 1 MiB from memory, 50 connections", partial(hot_fetch, 50, 50),
                       "mb_s", "cpu_s_gb", LOOP),
    "produce-50": shared("256 records of 1 KiB, 50 connections with 2 requests in flight each",
                         partial(produce, 1024, 256, 50, 2, partitions=10),
                         "mb_s", "cpu_s_gb", LOOP),
    "fetch-200": Workload("fetches of 1 MiB from memory, 200 connections",
                          lambda bench: hot_fetch(50, 200, bench, new_node(bench, clocked=True)),
                          ("mb_s", TURN)),
    "many-partitions": Workload("10,000 partitions", many_partitions, (
        MEMORY, IDLE, ("warm_start_ms", "startup time", "ms"),
        ("crash_start_ms", "startup time after SIGKILL", "ms"))),
    "connections": Workload("a storm of connections, and idle connections", connections, (
        ("connections_s", "throughput", "connections/s"),
        ("bytes_each", "memory per idle connection", "bytes"))),
    "first-start": Workload("an empty directory", first_start, [
        ("first_ack_ms", "time to the first acknowledgement", "ms", at_most(50))]),
    "idle": Workload("an idle node", idle, ((*MEMORY, at_most(15)), (*IDLE, at_most(0.2)))),
    "group-50": Workload("a group of 50 consumers", partial(rebalance, 50, 100, 1), (
        (*JOIN, at_most(300)), ("leave_ms", "rebalance when one leaves", "ms", at_most(300)))),
    "group-1000": Workload("a group of 1,000 consumers, 10,000 partitions",
                           partial(rebalance, 1000, 10_000, 1), ((*JOIN, at_most(2000)), TURN)),
    "replaced-consumer": Workload("one of three is replaced", partial(rebalance, 3, 12, 3), (
        ("moved_ms", "time that a moving partition has no owner", "ms", at_most(300)),
        ("kept_ms", "time that another partition has no owner", "ms", at_most(0)))),
    **DISK_WORKLOADS,
}
WITH_SINK = {"small-batches", "synchronous", "small-records", "large-batches", "pipelined",
             "single-record", "wide-write", "hot-fetch", "connections", *DISK_WORKLOADS}
PLAINTEXT_ONLY = {"group-50", "group-1000", "replaced-consumer"}
