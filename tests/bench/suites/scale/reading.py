"""A consumer that is far behind: its records come from segment files in the page cache."""
import os
import pathlib

from comparison.declarations import at_least, at_most
from suites.scale.sizes import sized

KAFKA_WARMUP_MS = 30000  # until then its compiler takes much of the CPU time


def read_segments(bench, megabytes):
    node = bench.node()
    while megabytes > 0:  # a batch is a megabyte
        line = bench.load(node, "produce", topic="old", size=1024, records=1000, inflight=8,
                          rate=min(2 * megabytes + 2, 500), ms=500, warmup_ms=0)
        megabytes -= int(line["acked_records"]) // 1000
    if not bench.is_kafka:  # a restart empties the tail in memory
        node.stop()
        node.start()
    for segment in pathlib.Path(node.directory).glob("old-0/*.log"):  # clean, and cached
        with open(segment, "rb", buffering=0) as file:
            os.fsync(file)
            while file.read(1 << 20):
                pass
    ms = 300 if bench.o.quick else 4000
    return bench.load(node, "fetch", topic="old", loop=1, ids=0, ms=ms,
                      warmup_ms=KAFKA_WARMUP_MS if bench.is_kafka else ms)


WORKLOADS = {
    "reading": sized(
        "one consumer reads segment files, 1 MiB at a time", read_segments, "MB", (200, 2000),
        (2, 20), [("mb_s", at_least(1.2, of="kafka")), ("cpu_s_gb", at_most(1, of="kafka"))],
        with_kafka=True),
}
