"""The workloads on three nodes: three replicas, acks=all, and more data than memory."""
import contextlib
import statistics
import threading
import time

KEYS = 1_000_000
PARTITIONS = 100
KEYED = ["batch.size=65536"]
LIVE = {"settings": ["linger.ms=1"], "keys": KEYS, "until_read": 1}
SEGMENT_BYTES = 64 << 20
RETAINED_BYTES = 1200 << 20  # on each node, plus up to a segment for each partition


def duration_ms(turn, seconds):
    return int(seconds * 1000 * turn.scale)


def leader_epochs(turn, topic):
    return sum(p["epoch"] for p in turn.broker.cluster.partitions(topic).values())


def produce(turn, settings=(), **arguments):
    """The throughput counts until the consumers have all records, and the disks have them too."""
    broker, topic = turn.broker, arguments["topic"]
    broker.cluster.wait_for_isr(topic, len(broker.nodes))
    written, epochs = broker.device_bytes(), leader_epochs(turn, topic)
    line = turn.java("produce", settings, **arguments)
    began = time.monotonic()
    broker.sync()
    return {**line, "mb_s": line["mb"] / (line["total_s"] + time.monotonic() - began),
            "written": (broker.device_bytes() - written) / 1e6 / line["mb"] / len(broker.nodes),
            "new_epochs": leader_epochs(turn, topic) - epochs}


def bare_appends_mb_s(turn):
    """Returns each node's share of the rate at which a loop appends durably to a file."""
    disks = turn.broker.disks
    line = turn.rig.tools.run("diskloop", disks[0] / "bare", 1 << 20, duration_ms(turn, 2),
                              "append")
    turn.settle()
    return line["mb_s"] / disks.count(disks[0])


def sustained(turn, seconds=60, **arguments):
    bare_mb_s = bare_appends_mb_s(turn)
    partitions = 12 if len(set(turn.broker.disks)) == 1 else 6
    topic = turn.topic(partitions, [f"segment.bytes={SEGMENT_BYTES}", "file.delete.delay.ms=100",
                                    f"retention.bytes={RETAINED_BYTES // partitions}"])
    with turn.producing(["linger.ms=0"], topic=turn.topic(3), partitions=3, keys=KEYS, rate=100,
                        size=100) as neighbour:
        line = produce(turn, ["batch.size=131072"], topic=topic, partitions=partitions, producers=2,
                       consumers=1, ms=duration_ms(turn, seconds), **arguments)
    return {**line, "bare_mb_s": bare_mb_s, "of_bare": line["mb_s"] / bare_mb_s,
            **{f"neighbour_{key}": neighbour[key] for key in ("p50_us", "p99_us", "max_us")}}


@contextlib.contextmanager
def sampling(function, pause_s):
    """Yields a list that receives the function's results."""
    samples, stopped = [], threading.Event()

    def sample():
        while not stopped.wait(pause_s):
            samples.append(function())

    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield samples
    finally:
        stopped.set()
        thread.join()


def long(turn):
    period_ms, n = duration_ms(turn, 60), 12  # samples in a period
    with sampling(turn.broker.memory_mb, period_ms / 1000 / n) as memory:
        line = sustained(turn, 600, period_ms=period_ms)
    early, late = statistics.median(memory[n:2 * n]), statistics.median(memory[-n:])
    return {**line, "memory_mb": late, "memory_growth": late / early}


def keyed(turn):
    return produce(turn, KEYED, topic=turn.topic(PARTITIONS), partitions=PARTITIONS, keys=KEYS,
                   producers=4, consumers=1, ms=duration_ms(turn, 15))


def rate(turn, records_s):
    return produce(turn, topic=turn.topic(PARTITIONS), partitions=PARTITIONS, rate=records_s,
                   producers=4, consumers=2, lead_ms=duration_ms(turn, 2),
                   ms=duration_ms(turn, 15), **LIVE)


def live_load(turn, topic):
    return turn.producing(topic=topic, partitions=12, rate=5000, consumers=1, **LIVE)


def backlog(turn):
    topic, records = turn.topic(PARTITIONS), turn.records(800)
    produce(turn, KEYED, topic=topic, partitions=PARTITIONS, keys=KEYS, records=records)
    turn.settle()
    turn.evict(topic)
    with live_load(turn, turn.topic(12)) as live:
        line = turn.java("consume", topic=topic, partitions=PARTITIONS, consumers=2,
                         records=records)
    return {**line, "live_p99_us": live["p99_us"]}


def restart(turn):
    """Each node stays away for two seconds, which count in `restart_s`."""
    cluster, topic = turn.broker.cluster, turn.topic(12)
    cluster.wait_for_isr(topic, len(cluster.nodes))
    with live_load(turn, topic) as live:
        began = time.monotonic()
        for node in cluster.nodes:
            cluster[node].stop()
            time.sleep(2)
            cluster.start([node])
            cluster.wait_for_isr(topic, len(cluster.nodes), 120)
        seconds = time.monotonic() - began
    return {**live, "restart_s": seconds / len(cluster.nodes)}


def bare(turn):
    """The control for the latencies of a light load: it shows the pauses of the disk itself."""
    line = turn.rig.tools.run("diskloop", turn.broker.disks[0] / "bare", 4096,
                              duration_ms(turn, 15), "paced")
    return {key: value for key, value in line.items() if key.endswith("_us")}
