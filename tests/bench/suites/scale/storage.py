"""Many logs in one directory: all of them busy, or nearly all of them idle."""
import concurrent.futures
import pathlib

import wire
from broker import wait_until
from comparison.declarations import at_least, at_most
from instruments import cpu_s, memory_mb, written_bytes
from suites.scale.sizes import sized

WARMUP_MS = 8000  # directories and the chunks of the journal are created meanwhile
SWEEP = 50  # partitions in a request
TOPIC_PARTITIONS = 1000
CHECKPOINTS = 5


def beside_small_producer(bench, node, partitions, seconds, **load):
    """Writes to all partitions in turn, while another client sends 200 small records a second."""
    topic = {"topic": "busy", "partitions": min(partitions, bench.partitions_max)}
    ms = 500 if bench.o.quick else 1000 * seconds
    window = {"ms": ms, "warmup_ms": min(ms, WARMUP_MS)}
    bench.load(node, "create", topic="first")
    bench.load(node, "create", **topic)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        small = pool.submit(bench.load, node, "produce", topic="first", rate=200, **window)
        line = bench.load(node, "produce", sweep=SWEEP, size=1024, ids=0, **topic, **window, **load)
    return {**line, "max_us": small.result()["max_us"], "p99_us": small.result()["p99_us"]}


def crash_start_ms(bench, node):
    node.kill()
    return None if bench.is_kafka else bench.first_ack_ms(node)


def steady_load(bench, partitions):
    node = bench.node()
    line = beside_small_producer(bench, node, partitions, 14, rate=20_000 // SWEEP)
    return {**line, "start_ms": crash_start_ms(bench, node)}


def full_load(bench, partitions):
    return beside_small_producer(bench, bench.node(), partitions, 8, records=4, connections=4,
                                 inflight=4)


def one_checkpoint(node):
    """Appends a record, and waits until the checkpoint file is replaced."""
    file = pathlib.Path(node.directory, "chronik-checkpoint")
    before = file.stat().st_mtime_ns
    with wire.connect(node.bootstrap) as connection:
        wire.produce(connection, "first", 0, wire.batch(b"x"))
    wait_until(lambda: file.stat().st_mtime_ns != before, 30, "a checkpoint is written", 0.05)


def idle_logs(bench, partitions):
    node = bench.node(clocked=True)
    bench.load(node, "create", topic="first")
    bench.load(node, "create", topic="idle", topics=partitions // TOPIC_PARTITIONS,
               partitions=TOPIC_PARTITIONS)
    for _ in range(2):  # These checkpoints still record the creation.
        one_checkpoint(node)
    n, pid = 1 if bench.o.quick else CHECKPOINTS, node.pid()
    bench.longest_turn_ms()
    used_s, written = cpu_s(pid), written_bytes(pid)
    for _ in range(n):
        one_checkpoint(node)
    return {"cpu_ms": (cpu_s(pid) - used_s) * 1000 / n,
            "written_kb": (written_bytes(pid) - written) / 1000 / n,
            "turn_ms": bench.longest_turn_ms(), "memory_mb": memory_mb(pid),
            "start_ms": crash_start_ms(bench, node)}


SMALL_P99 = ("p99_us", "latency of a small producer, p99", "ms")
WAIT = ("max_us", "longest wait of a small producer", "ms", at_most(1, of="kafka"))
START = ("start_ms", "startup time after SIGKILL", "ms")
WORKLOADS = {
    "busy": sized(
        "20 MB/s in batches of 1 KiB to all partitions", steady_load, "partitions", (1000, 10_000),
        (50, 500), ["mb_s", "cpu_s_gb", SMALL_P99, (*WAIT, at_most(250)), (*START, at_most(2000))],
        with_kafka=True),
    "saturated": sized(
        "batches of 4 KiB to all partitions, at full speed", full_load, "partitions", (100, 5000),
        (50, 500), [("mb_s", at_least(0.6, of="smaller")), "cpu_s_gb", SMALL_P99, WAIT],
        with_kafka=True),
    "checkpoint": sized(
        "one record and its checkpoint, beside empty partitions", idle_logs, "partitions",
        (10_000, 100_000), (1000, 2000),
        [("written_kb", "written", "kB", at_most(1.5, of="smaller")),
         ("cpu_ms", "CPU time of the process", "ms", at_most(1.5, of="smaller")),
         ("turn_ms", "longest turn", "ms"), ("memory_mb", "memory", "MB"), START]),
}
