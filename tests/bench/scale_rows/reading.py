"""A consumer that is far behind: its records come from segment files in the page cache."""
import os

from scale_rig import KAFKA, Row, at_least, at_most

KAFKA_WARMUP_MS = 30000  # until then its compiler takes much of the CPU time


def read_segments(rig, megabytes):
    broker = rig.broker()
    while megabytes > 0:  # a batch is a megabyte
        line = broker.load("produce", "--topic", "old", "--size", 1024, "--records", 1000,
                           "--inflight", 8, "--rate", min(2 * megabytes + 2, 500), "--ms", 500,
                           "--warmup-ms", 0)
        megabytes -= int(line["acked_records"]) // 1000
    if not rig.is_kafka:  # a restart empties the tail in memory
        broker.stop()
        broker.start()
    for segment in broker.folder.glob("data/old-0/*.log"):  # clean, and in the page cache
        with open(segment, "rb", buffering=0) as file:
            os.fsync(file)
            while file.read(1 << 20):
                pass
    ms = 300 if rig.small else 4000
    return broker.load("fetch", "--topic", "old", "--loop", 1, "--ids", 0, "--ms", ms,
                       "--warmup-ms", KAFKA_WARMUP_MS if rig.is_kafka else ms)


ROWS = [
    Row("reading", "one consumer reads segment files, 1 MiB at a time", read_segments,
        unit="MB", sizes=(200, 2000), small_sizes=(2, 20), with_kafka=True,
        figures=[("mb_s", "MB/s", at_least(1.2, of=KAFKA)),
                 ("cpu_s_gb", "CPU-s/GB", at_most(1, of=KAFKA))]),
]
