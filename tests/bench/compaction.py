#!/usr/bin/python3
"""What compaction costs the producers beside it.

    tests/bench/compaction.py [--megabytes 2000] [--repeats 3] [--rate 1000]

Writes updates of the same keys, and stops; then records go to another topic at a steady rate, with
acks=all, for a while without compaction and for a while with it, in new processes that differ in
nothing else. Prints the latencies of both and how much was compacted meanwhile. On a busy machine
look at the ratio."""

import argparse
import os
import re
import statistics
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "support"))
sys.path.insert(0, os.path.join(HERE, "..", "system", "crash"))

import runner  # noqa: E402
from broker import Chronikd, Failed, Skipped  # noqa: E402
from harness.load import Load  # noqa: E402

KEYS = 10000
COLUMNS = ("p50_us", "p99_us", "p99.9_us")


def loadgen(options, mode, broker, **settings):
    """The numbers that it prints."""
    command = [options.loadgen, mode, "--connect", broker.bootstrap, "--topic", "beside"]
    for name, value in settings.items():
        command += ["--" + name.replace("_", "-"), str(value)]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        raise Failed("loadgen: " + done.stdout)
    return {name: float(n) for name, n in re.findall(r"([\w.]+)=([\d.]+)", done.stdout)}


def measure(options, broker, compacts):
    """Latencies, and how many bytes were compacted meanwhile."""
    broker.overrides["log.cleaner.enable"] = str(compacts).lower()
    broker.start()
    found = loadgen(options, "produce", broker, rate=options.rate, ms=options.ms,
                    warmup_ms=500, acks=-1, size=1000, connections=4)
    found["compacted"] = broker.metrics()["chronikd_compaction_io_bytes_total"]
    broker.stop()
    return found


def repeat(options, work):
    broker = Chronikd(os.path.join(work, "data"), work, options.binary,
                      {"log.cleaner.enable": "false", "log.cleaner.backoff.ms": 100})
    load = Load(options.load, broker, work, partitions=1)
    broker.start()
    try:
        load.create_topic(cleanup_policy="compact", segment_bytes=64 << 20)
        loadgen(options, "create", broker, partitions=4)
        load.start_updates((options.megabytes << 20) // load.record_bytes, KEYS)
        load.wait(3600)
        broker.stop()
        return measure(options, broker, False), measure(options, broker, True)
    finally:
        load.abandon()
        broker.kill()


def main():
    build = os.path.join(HERE, "..", "..", "build", "release")
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--megabytes", type=int, default=2000, help="of updates")
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--rate", type=int, default=1000, help="requests a second")
    parser.add_argument("--ms", type=int, default=10000, help="each measurement")
    parser.add_argument("--binary")
    parser.add_argument("--load", default=os.path.join(build, "tests/system/crash/crash_load"))
    parser.add_argument("--loadgen", default=os.path.join(build, "tests/bench/loadgen"))
    parser.add_argument("--dir", help="where data directories are made")
    options = parser.parse_args()
    pairs = []
    try:
        for _ in range(options.repeats):
            with runner.subdirectory(options.dir) as work:
                pairs.append(repeat(options, work))
    except Skipped as reason:
        print("SKIPPED: bench/compaction: %s" % reason)
        return 77
    for i, name in enumerate(("without", "with")):
        median = [statistics.median(pair[i][column] for pair in pairs) for column in COLUMNS]
        print("%-8s %s  compacted %d MB" % (
            name, "  ".join("%s %.0f" % pair for pair in zip(COLUMNS, median)),
            statistics.median(pair[i]["compacted"] for pair in pairs) / 1e6))
    return 0 if all(pair[1]["compacted"] > 0 for pair in pairs) else 1


if __name__ == "__main__":
    sys.exit(main())
