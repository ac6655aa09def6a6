"""A consumer that is far behind: its records come from segment files in the page cache."""
import os

from scale_rig import KAFKA, Row, at_least, at_most

WRITE_MB_S = 200


def read_segments(rig, megabytes):
    broker = rig.broker()
    broker.load("produce", "--topic", "old", "--size", 1024, "--records", 1000, "--inflight", 8,
                "--rate", WRITE_MB_S, "--ms", 1000 * megabytes // WRITE_MB_S, "--warmup-ms", 0)
    if not rig.is_kafka:  # a restart empties the tail in memory
        broker.stop()
        broker.start()
    os.sync()
    ms = 300 if rig.small else 4000
    return broker.load("fetch", "--topic", "old", "--loop", 1, "--ids", 0, "--ms", ms,
                       "--warmup-ms", ms)


ROWS = [
    Row("reading", "one consumer reads segment files, 1 MiB at a time", read_segments,
        unit="MB", sizes=(200, 2000), small_sizes=(4, 40), with_kafka=True,
        figures=[("mb_s", "MB/s", at_least(1.2, of=KAFKA)),
                 ("cpu_s_gb", "CPU-s/GB", at_most(1, of=KAFKA))]),
]
