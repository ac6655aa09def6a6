"""Many logs in one directory: all of them busy, or nearly all of them idle."""
import concurrent.futures
import signal
import time

import brokers
import wire
from scale_rig import KAFKA, SMALLER, Row, at_least, at_most

WARMUP_MS = 8000  # directories and the chunks of the journal are created meanwhile
SWEEP = 50  # partitions in a request
TOPIC_PARTITIONS = 1000
CHECKPOINTS = 5


def beside_small_producer(rig, broker, partitions, seconds, *load):
    """Writes to all partitions in turn, while another client sends 200 small records a second."""
    topic = ("--topic", "busy", "--partitions", min(partitions, broker.partitions_max))
    ms = 500 if rig.small else 1000 * seconds
    window = ("--ms", ms, "--warmup-ms", min(ms, WARMUP_MS))
    broker.load("create", *topic)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        small = pool.submit(broker.load, "produce", "--topic", "first", "--rate", 200, *window)
        line = broker.load("produce", *topic, "--sweep", SWEEP, "--size", 1024, "--ids", 0,
                           *window, *load)
    waits = small.result()
    return dict(line, wait_ms=waits["max_us"] / 1000, p99_ms=waits["p99_us"] / 1000)


def steady_load(rig, partitions):
    broker = rig.broker()
    line = beside_small_producer(rig, broker, partitions, 14, "--rate", 20_000 // SWEEP)
    if not rig.is_kafka:
        broker.stop(signal.SIGKILL)
        line["start_ms"] = broker.start()
    return line


def full_load(rig, partitions):
    return beside_small_producer(rig, rig.broker(), partitions, 8, "--records", 4,
                                 "--connections", 4, "--inflight", 4)


def one_checkpoint(broker):
    """Appends a record, and waits until the checkpoint file is replaced."""
    file = broker.folder / "data" / "chronik-checkpoint"
    before, deadline = file.stat().st_mtime_ns, time.monotonic() + 120
    with wire.connect(broker.address) as connection:
        wire.produce(connection, "first", 0, wire.batch(b"x"))
    while file.stat().st_mtime_ns == before:
        if time.monotonic() > deadline:
            raise TimeoutError("no checkpoint was written")
        time.sleep(0.05)


def idle_logs(rig, partitions):
    broker = rig.broker(turn_clock=True)
    broker.load("create", "--topic", "idle", "--topics", partitions // TOPIC_PARTITIONS,
                "--partitions", TOPIC_PARTITIONS)
    for _ in range(2):  # these still record the creation
        one_checkpoint(broker)
    n = 1 if rig.small else CHECKPOINTS
    broker.longest_turn_ms()
    cpu_s, written = brokers.cpu_s(broker.pid), broker.written_bytes()
    for _ in range(n):
        one_checkpoint(broker)
    line = {"cpu_ms": (brokers.cpu_s(broker.pid) - cpu_s) * 1000 / n,
            "written_kb": (broker.written_bytes() - written) / 1000 / n,
            "turn_ms": broker.longest_turn_ms(), "memory_mb": brokers.memory_mb(broker.pid)}
    broker.stop(signal.SIGKILL)
    return dict(line, start_ms=broker.start())


ROWS = [
    Row("busy", "20 MB/s in batches of 1 KiB to all partitions, then kill -9", steady_load,
        unit="partitions", sizes=(1000, 10_000), small_sizes=(50, 500), with_kafka=True,
        figures=[("mb_s", "MB/s"), ("cpu_s_gb", "CPU-s/GB"),
                 ("p99_ms", "a small producer: p99, ms"),
                 ("wait_ms", "its longest wait, ms", at_most(250), at_most(1, of=KAFKA)),
                 ("start_ms", "start after kill -9, ms", at_most(2000))]),
    Row("saturated", "batches of 4 KiB to all partitions, as fast as it goes", full_load,
        unit="partitions", sizes=(100, 5000), small_sizes=(50, 500), with_kafka=True,
        figures=[("mb_s", "MB/s", at_least(0.6, of=SMALLER)), ("cpu_s_gb", "CPU-s/GB"),
                 ("p99_ms", "a small producer: p99, ms"),
                 ("wait_ms", "its longest wait, ms", at_most(1, of=KAFKA))]),
    Row("checkpoint", "one record and its checkpoint, beside empty partitions", idle_logs,
        unit="partitions", sizes=(10_000, 100_000), small_sizes=(1000, 2000),
        figures=[("written_kb", "written, kB", at_most(1.5, of=SMALLER)),
                 ("cpu_ms", "CPU of the whole process, ms", at_most(1.5, of=SMALLER)),
                 ("turn_ms", "longest turn, ms"), ("memory_mb", "memory, MB"),
                 ("start_ms", "start after kill -9, ms")]),
]
