"""The workloads of tests/bench/compare. Each function takes a Turn and returns its figures. This
file has the functions for one node, and production.py has those for three nodes."""
import re
import subprocess
import time
from functools import partial

from comparison import production
from comparison.declarations import THROUGHPUT, Workload
from comparison.rig import RECORD_BYTES, wait_for

LARGE = ["batch.size=1000000"]
STEADY = ["linger.ms=1", "batch.size=1048576"]  # as in the OpenMessaging benchmark
MEGABYTES_MAX = 1000  # of a turn at full speed
KEYS = 1_000_000

LATENCY = ("p50_us", "p99_us", "p99.9_us", "cpu_s_gb")


def saturate(turn, settings=(), partitions=1, consumers=0):
    return turn.java("produce", settings, topic=turn.topic(partitions), partitions=partitions,
                     consumers=consumers, ms=turn.ms, records=turn.records(MEGABYTES_MAX))


def large_batches(turn):
    bare = turn.rig.tools.run("diskloop", turn.broker.disks[0] / "bare", 1 << 20,
                              min(turn.ms, 1500), "append")["mb_s"]
    turn.settle()
    line = saturate(turn, LARGE)
    return {**line, "bare_mb_s": bare, "of_bare": line["mb_s"] / bare}


def read(turn, settings, megabytes):
    topic, records = turn.topic(), turn.records(megabytes)
    turn.java("produce", settings, topic=topic, records=records)
    return turn.java("consume", topic=topic, records=records)


def synchronous(turn, settings=(), consumers=0):
    return turn.java("synchronous", settings, topic=turn.topic(), consumers=consumers, ms=turn.ms)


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


def first_run(turn):
    topic, records = turn.topic(), turn.records(100)

    def run_tool():
        output = subprocess.run(
            ["java", "-Xmx512M", "-cp", turn.rig.class_path,
             "org.apache.kafka.tools.ProducerPerformance", "--topic", topic, "--num-records",
             str(records), "--payload-file", turn.rig.payloads, "--throughput", "-1",
             "--bootstrap-server", turn.broker.address],
            stdout=subprocess.PIPE, text=True, check=True).stdout
        sent, rate = re.findall(r"(\d+) records sent, ([\d.]+) records/sec", output)[-1]
        return {"mb": int(sent) * RECORD_BYTES / 1e6, "mb_s": float(rate) * RECORD_BYTES / 1e6}
    return turn.timed(run_tool)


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


def on_three_nodes(title, function, figures):
    return Workload(title, function, figures, nodes=3)


WORKLOADS = {
    "sustained": on_three_nodes(
        "batches of 128 KiB at full speed, beside 100 small records/s", production.sustained,
        (*THROUGHPUT, "neighbour_p50_us", "neighbour_p99_us", "written", "of_bare")),
    "long": on_three_nodes("the sustained load for ten minutes", production.long,
                           ("mb_s", "slowest_period", "memory_growth", "new_epochs")),
    "keyed": on_three_nodes("keyed records to 100 partitions at full speed", production.keyed,
                            (*THROUGHPUT, "written")),
    "default": on_three_nodes("a producer with the default settings", production.default,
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
    "first-run": Workload("kafka-producer-perf-test sends 100 MB from a new JVM to a new broker",
                          first_run, needs_new_broker=True),
    "defaults": Workload("a producer with the default settings", saturate),
    "acks-1": Workload("a producer with acks=1", partial(saturate, settings=["acks=1"])),
    **{codec: Workload(f"a producer with {codec}",
                       partial(saturate, settings=[f"compression.type={codec}"]))
       for codec in ("lz4", "zstd")},
    "partitions": Workload("16 partitions", partial(saturate, partitions=16)),
    "consumers": Workload("16 partitions, divided between two consumers",
                          partial(saturate, partitions=16, consumers=2)),
    "large": Workload("batches of 1 MB", large_batches, (*THROUGHPUT, "of_bare")),
    "read-defaults": Workload("reading 200 MB that a default producer just wrote",
                              partial(read, settings=[], megabytes=200)),
    "read-large": Workload("reading 500 MB that were just written in batches of 1 MB",
                           partial(read, settings=LARGE, megabytes=500)),
    "end-to-end": Workload("one record at a time, from the producer to a consumer",
                           partial(synchronous, settings=["linger.ms=0"], consumers=1),
                           ("mean_us", "p99_us", "cpu_s_gb")),
    "sync-defaults": Workload("a synchronous sender", synchronous, ("p50_us", "p99_us")),
    "sync": Workload("a synchronous sender with linger.ms=0",
                     partial(synchronous, settings=["linger.ms=0"]),
                     ("p50_us", "p99_us", "cpu_s_gb")),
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
    "production": "sustained keyed default backlog rate-500 rate-50000 bare volume:sustained "
                  "volume:keyed volume:default volume:backlog volume:rate-20000 volume:lone",
    "one-node": "defaults zstd consumers large read-defaults read-large sync steady-10 steady-30 "
                "steady-70 compaction first-writes rdkafka-defaults volume:defaults "
                "volume:partitions volume:large volume:sync volume:steady-10 volume:steady-30 "
                "volume:steady-70",
    "main": "steady-50 zstd consumers large read-large compaction first-writes volume:steady-10 "
            "volume:steady-30 volume:steady-60 volume:read-large",
    "more-local": "first-run defaults acks-1 lz4 read-defaults end-to-end sync wide",
    "more-volume": "volume:defaults volume:acks-1 volume:partitions volume:large "
                   "volume:sync-defaults volume:sync volume:end-to-end volume:steady-70",
    "rdkafka": "rdkafka-defaults rdkafka-zstd rdkafka-steady rdkafka-read",
    "curve": " ".join(f"{disk}steady-{n}" for disk in ("", "volume:") for n in range(10, 71, 10)),
}
