"""The workloads of tests/bench/compare. Each function takes a Turn and returns its figures. This
file has the functions for one node, production.py has those for three nodes, and kafka_tools.py has
those that run Kafka's own tools."""
import time
from functools import partial

from comparison import kafka_tools, production
from comparison.declarations import THROUGHPUT, Workload
from comparison.rig import wait_for

LARGE = ["batch.size=1000000"]
STEADY = ["linger.ms=1", "batch.size=1048576"]  # as in the OpenMessaging benchmark
MEGABYTES_MAX = 1000  # of a turn at full speed
KEYS = 1_000_000

LATENCY = ("p50_us", "p99_us", "p99.9_us", "cpu_s_gb")


def saturate(turn, settings=(), partitions=1, consumers=0):
    return turn.java("produce", settings, topic=turn.topic(partitions), partitions=partitions,
                     consumers=consumers, ms=turn.ms, records=turn.records(MEGABYTES_MAX))


def synchronous(turn, settings=()):
    return turn.java("synchronous", settings, topic=turn.topic(), ms=turn.ms)


def steady(turn, rate, settings=STEADY, partitions=16):
    return turn.java("produce", settings, topic=turn.topic(partitions), partitions=partitions,
                     rate=rate, keys=KEYS, consumers=1, lead_ms=int(1000 * turn.scale), ms=turn.ms)


def compaction(turn):
    """Compacts one segment, in which 43 % of the records are the latest of their keys."""
    producer = {"settings": ["linger.ms=0"], "topic": turn.topic(), "rate": 1000}
    before = turn.java("produce", ms=min(turn.ms, 1500), **producer)
    topic, keys = turn.topic(), int(KEYS * turn.scale)
    turn.java("produce", LARGE, topic=topic, records=2 * keys, keys=keys, size=100)

    def has_rolled():
        turn.java("produce", topic=topic, records=1, keys=keys)
        return sum(name.endswith(".log") for name in turn.files(topic)) > 1

    turn.java("alter", [f"segment.bytes={1 << 20}"], topic=topic)
    wait_for(has_rolled, "a new segment")
    turn.java("alter", [f"segment.bytes={1 << 30}"], topic=topic)
    time.sleep(1.3)  # chronikd compacts a segment after a checkpoint, which follows an idle second.
    turn.settle()
    line = turn.java("compact", compacted=topic, **producer)
    return {**line, "mb": line["log_mb"], "mb_s": line["log_mb"] / line["seconds"],
            "before_p99_us": before["p99_us"]}


def first_writes(turn, megabytes, rate=0):
    """Counts all that the process has written since its start."""
    line = turn.java("produce", topic=turn.topic(), records=turn.records(megabytes), rate=rate)
    time.sleep(1)  # The last records reach their segment after a delay.
    turn.settle()
    return {**line, "amplification": turn.broker.written_bytes() / 1e6 / line["mb"]}


def rdkafka_produce(turn, settings=()):
    return turn.rdkafka("produce", settings, topic=turn.topic(), ms=turn.ms,
                        records=turn.records(MEGABYTES_MAX))


def rdkafka_steady(turn):
    return turn.rdkafka("produce", ["linger.ms=1", "socket.nagle.disable=true"],
                        topic=turn.topic(16), ms=turn.ms, rate=50_000)


def rdkafka_read(turn):
    topic, records = turn.topic(), turn.records(500)
    turn.rdkafka("produce", topic=topic, records=records)
    # With a full queue, librdkafka would pause for a second.
    return turn.rdkafka("consume", ["queued.min.messages=1000000",
                                    "queued.max.messages.kbytes=1000000"],
                        topic=topic, records=records)


def on_three_nodes(title, function, figures=THROUGHPUT):
    return Workload(title, function, figures, nodes=3)


def reading(title, figures=(), **arguments):
    return Workload(title, partial(kafka_tools.read, **arguments), (*THROUGHPUT, *figures),
                    restarts_broker=True)


KEYED = {"partitions": 100, "keyed": True}
WORKLOADS = {
    "defaults": Workload("a producer with the default settings",
                         partial(kafka_tools.produce, megabytes=500)),
    "large": Workload("batches of 128 KiB",
                      partial(kafka_tools.produce, megabytes=1500, settings=kafka_tools.LARGE)),
    "keys": Workload("keyed records to 100 partitions",
                     partial(kafka_tools.produce, megabytes=1200, **KEYED)),
    "throttled": Workload("keyed records, while the node stops for 15 ms in every 100 ms",
                          partial(kafka_tools.throttled, megabytes=1200, **KEYED)),
    "end-to-end": Workload("one record at a time, from the producer to a consumer",
                           kafka_tools.end_to_end, ("mean_us", "cpu_s_gb")),
    "read-backlog": reading("reading 16 partitions from the disk, beside 200 records/s",
                            ("live_p50_us", "live_p99_us"), partitions=16, beside_producer=True),
    "read-disk": reading("reading one partition from the disk"),
    "read-cache": reading("reading one partition from the page cache", from_disk=False),
    "default": on_three_nodes("three nodes, a producer with the default settings",
                              partial(kafka_tools.produce, megabytes=300)),
    "three-large": on_three_nodes(
        "three nodes, batches of 128 KiB",
        partial(kafka_tools.produce, megabytes=800, settings=kafka_tools.LARGE)),
    "three-keys": on_three_nodes("three nodes, keyed records to 100 partitions",
                                 partial(kafka_tools.produce, megabytes=600, **KEYED)),
    "three-end-to-end": on_three_nodes("three nodes, one record at a time, to a consumer",
                                       kafka_tools.end_to_end, ("mean_us", "cpu_s_gb")),
    "sustained": on_three_nodes(
        "batches of 128 KiB at full speed, beside 100 small records/s", production.sustained,
        (*THROUGHPUT, "neighbour_p50_us", "neighbour_p99_us", "written", "of_bare")),
    "long": on_three_nodes("the sustained load for ten minutes", production.long,
                           ("mb_s", "slowest_period", "memory_growth", "new_epochs")),
    "keyed": on_three_nodes("keyed records to 100 partitions at full speed", production.keyed,
                            (*THROUGHPUT, "written")),
    "backlog": on_three_nodes("reading a backlog from the disk, beside 5,000 records/s",
                              production.backlog, (*THROUGHPUT, "live_p99_us")),
    **{f"rate-{rate}": on_three_nodes(f"{rate:,} records/s to 100 partitions",
                                      partial(production.rate, records_s=rate),
                                      (*LATENCY, "written"))
       for rate in (500, 20_000, 50_000)},
    "lone": on_three_nodes("one record at a time", partial(synchronous, settings=["linger.ms=0"]),
                           ("p50_us", "p99_us")),
    "restart": on_three_nodes("a rolling restart under 5,000 records/s", production.restart,
                              ("restart_s", "p99_us", "max_us")),
    "bare": Workload("a bare loop of 500 durable writes/s, beside an idle broker", production.bare,
                     ("p50_us", "p99_us", "p99.9_us"), with_kafka=False, nodes=3),
    "acks-1": Workload("a producer with acks=1", partial(saturate, settings=["acks=1"])),
    **{codec: Workload(f"a producer with {codec}",
                       partial(saturate, settings=[f"compression.type={codec}"]))
       for codec in ("lz4", "zstd")},
    "partitions": Workload("16 partitions", partial(saturate, partitions=16)),
    "consumers": Workload("16 partitions, divided between two consumers",
                          partial(saturate, partitions=16, consumers=2)),
    "sync-defaults": Workload("a synchronous sender", synchronous, ("p50_us", "p99_us")),
    **{f"steady-{n}": Workload(f"{n},000 records/s to 16 partitions",
                               partial(steady, rate=n * 1000), LATENCY)
       for n in range(10, 101, 10)},
    "wide": Workload("10,000 records/s to 100 partitions",
                     partial(steady, rate=10_000, settings=["linger.ms=1"], partitions=100),
                     LATENCY),
    "compaction": Workload("compacting two million records of 100 bytes, beside a producer",
                           compaction, (*THROUGHPUT, "p99_us", "before_p99_us")),
    "first-writes": Workload("a new broker's first 300 MB, from a default producer",
                             partial(first_writes, megabytes=300), ("amplification", "mb_s"),
                             needs_new_broker=True, with_kafka=False),
    "first-minute": Workload("a new broker's first minute, at 8,000 records/s",
                             partial(first_writes, megabytes=492, rate=8000), ("amplification",),
                             needs_new_broker=True, with_kafka=False),
    "rdkafka-defaults": Workload("librdkafka with the default settings", rdkafka_produce),
    "rdkafka-zstd": Workload("librdkafka with zstd",
                             partial(rdkafka_produce, settings=["compression.type=zstd"])),
    "rdkafka-steady": Workload("librdkafka sends 50,000 records/s to 16 partitions",
                               rdkafka_steady, LATENCY),
    "rdkafka-read": Workload("librdkafka reads 500 MB that it just wrote", rdkafka_read),
}

SETS = {
    "main": "default three-large three-keys three-end-to-end defaults large keys throttled "
            "end-to-end read-backlog read-disk read-cache",
    "production": "sustained backlog rate-500 volume:sustained volume:keyed volume:backlog "
                  "volume:lone",
    "one-node": "zstd consumers steady-30 compaction first-writes rdkafka-defaults "
                "volume:defaults volume:partitions volume:steady-30 volume:steady-70",
    "rdkafka": "rdkafka-defaults rdkafka-zstd rdkafka-steady rdkafka-read",
    "curve": " ".join(f"{disk}steady-{n}" for disk in ("", "volume:") for n in range(10, 71, 10)),
}
