"""Measures the bytes that reach a disk for each byte that is produced, by the disk's own counters.

The disk is a new image on a loop device, which requires root. The image is in /dev/shm unless --dir
names another place. The measurement follows the first GiB, in which the journal creates its chunks.
"""
import os
import pathlib
import re
import time
from functools import partial

import kafka_jars
from comparison.bench import finish
from comparison.declarations import Suite, Workload
from disk import MAKE

SECTOR_BYTES = 512
# The KiB of a batch, the partitions on each disk, and the requests in flight for each partition.
SHAPES = {"900k": (900, 1, 5), "256k": (256, 1, 5), "64k": (64, 1, 5),
          "16k-synchronous": (16, 100, 1), "16k": (16, 100, 5)}


def written_bytes(disks):
    stats = (pathlib.Path("/sys/block", os.path.basename(disk.device), "stat") for disk in disks)
    return sum(int(stat.read_text("ascii").split()[6]) for stat in stats) * SECTOR_BYTES


def java_load(bench, node, kib, records):
    output = finish(bench.spawn(
        "java", "-cp", kafka_jars.classpath(), "org.apache.kafka.tools.ProducerPerformance",
        "--topic", "load", "--num-records", str(records), "--record-size", "1024", "--throughput",
        "-1", "--producer-props", f"bootstrap.servers={node.bootstrap}", f"batch.size={kib << 10}"))
    last = re.findall(r"\((\S+) MB/sec\).* (\d+) ms 50th.* (\d+) ms 99th", output)[-1]
    mib_s, p50_ms, p99_ms = map(float, last)
    return {"mb_s": mib_s * 1.048576, "p50_us": p50_ms * 1000, "p99_us": p99_ms * 1000,
            "acked_records": records}


def measure(kib, partitions, inflight, bench):
    o = bench.o
    disks = [bench.disk(8 << 10, o.limit, file_system=o.file_system) for _ in range(o.disks)]
    node = bench.node(start=False)
    node.directory = ",".join(f"{disk.path}/data" for disk in disks)
    node.start()
    load = partial(bench.load, node, "produce", topic="load", size=1024, records=kib,
                   partitions=partitions * o.disks, connections=partitions * o.disks,
                   inflight=inflight, warmup_ms=0)
    filled = 0
    while filled < o.after_mb << 20:
        filled += load(ms=1000)["acked_records"] * 1024
    if o.java:
        java_load(bench, node, kib, 200_000)
    before = written_bytes(disks)
    line = java_load(bench, node, kib, 120 * o.ms) if o.java else load(ms=o.ms)
    time.sleep(o.settle_s)
    os.sync()
    return {**line, "amplification": (written_bytes(disks) - before) / line["acked_records"] / 1024}


SUITE = Suite(__doc__, {
    name: Workload(f"batches of {kib} KiB, {inflight} in flight to " +
                   (f"each of {partitions} partitions" if partitions > 1 else "one partition"),
                   partial(measure, kib, partitions, inflight),
                   ("amplification", "mb_s", "p50_us", "p99_us", "cpu_s_gb"))
    for name, (kib, partitions, inflight) in SHAPES.items()
}, ("loadgen",), runs=1, parameters={
    "limit": (0, "the MB/s that each disk accepts; 0 means any rate"),
    "ms": (5000, "the duration of a measurement"),
    "disks": (1, "each has a log directory, and its own partitions"),
    "java": (False, "use kafka-producer-perf-test, with its defaults except for the batch size"),
    "file_system": ("ext4", "of the disks", *MAKE),
    "after_mb": (1024, "produced before the measurement"),
    "settle_s": (1.0, "the wait for late writes"),
}, sets={str(number): name for number, name in enumerate(SHAPES, 1)},
    arguments=lambda parser: parser.set_defaults(dir="/dev/shm"))
