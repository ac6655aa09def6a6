"""Without a suite, chronikd is compared with Apache Kafka 4.4, using Java clients and librdkafka.
The default is the set main, which runs Kafka's own tools. The prefix "volume:" runs a workload on
the model of a cloud volume. That prefix and the workloads on three nodes require root."""
import contextlib
import itertools
import mmap
import pathlib
import tempfile
import time

from comparison import limits, report, volume
from comparison.declarations import Suite
from comparison.results import progress
from comparison.rig import Rig, Turn
from comparison.workloads import SETS, WORKLOADS

# Syncing is a setting of the topics, so that both kinds of Kafka share one warm JVM.
PROCESSES = {"chronikd": "chronikd", "old": "old", "kafka": "kafka", "synced": "kafka"}
WARM_UP_WITH = {"long": "sustained", "restart": "rate-20000", "bare": "lone"}
HUGE_PAGE = 2 << 20


def arguments(p):
    p.add_argument("--seconds", type=float, default=4, help="of each measurement on one node")
    p.add_argument("--scale", type=float, default=1,
                   help="multiplies all fixed amounts of data, and the durations on three nodes")
    p.add_argument("--warmup-mb", type=int, default=600, help="sent to each broker first")
    p.add_argument("--kafka-warmup-s", type=float, default=40,
                   help="the minimum for each node, on each disk")
    p.add_argument("--pretouch-gb", type=int, default=3, help="of memory for the page cache")


def reserve_memory(gigabytes):
    """Touches memory and frees it, because a virtual machine's first access to a page is slow.
    The returned mapping keeps one page of every 2 MiB, or the host would take the memory back."""
    memory = mmap.mmap(-1, gigabytes << 30, mmap.MAP_PRIVATE | mmap.MAP_POPULATE)
    for at in range(0, len(memory), HUGE_PAGE):
        memory.madvise(mmap.MADV_DONTNEED, at + mmap.PAGESIZE, HUGE_PAGE - mmap.PAGESIZE)
    return memory


def warm_up(o, rig, running, workloads):
    """Lets chronikd create its journal, and both JVMs compile the code of the workloads."""
    def fill(turn):
        return turn.java("produce", topic=turn.topic(), records=turn.records(o.warmup_mb) + 1)

    for i, name in enumerate(sorted(running, key=lambda name: name != "kafka")):
        broker = running[name]
        progress(f"warming up {name}")
        end = time.monotonic() + (o.kafka_warmup_s * len(broker.nodes) if name == "kafka" else 0)
        scale = min(o.scale, 0.4 if len(broker.nodes) == 1 else 0.2)
        with broker.compiling_first():
            Turn(rig, name, broker, 0, min(o.scale, 1 / len(broker.nodes))).run(fill)
            # The clients need to warm up only once.
            for n, workload in enumerate(itertools.cycle(workloads) if i == 0 else []):
                if n >= len(workloads) and time.monotonic() >= end:
                    break
                progress(f"warming up with {workload}")
                Turn(rig, name, broker, min(o.seconds, 1.5), scale).run(
                    WORKLOADS[workload].function)


def measure_disk(o, rig, disk, nodes, restarts, results):
    """The workloads that restart their broker get brokers of their own, and newly touched memory.
    A restart would slow chronikd's next writes, and earlier writes would slow Kafka's reads."""
    turns = [turn for turn in results.missing_turns(o, disk)
             if (WORKLOADS[turn[1]].nodes, WORKLOADS[turn[1]].restarts_broker) == (nodes, restarts)]
    if not turns:
        return
    with contextlib.ExitStack() as stack:
        disks = [stack.enter_context(volume.mounted(rig.tools, rig.work / f"disk.{nodes}.{i}")).path
                 if disk == "volume" else rig.work for i in range(nodes)]
        if nodes > 1:
            stack.enter_context(limits.early_write_back(nodes))
        write_us = rig.tools.run("diskloop", disks[0] / "probe", 4096, 200)["p50_us"]
        progress(f"{report.DISKS[disk]}: a durable write of 4 KiB takes {write_us:.0f} us")
        warm = [turn for turn in turns if not WORKLOADS[turn[1]].needs_new_broker]
        running = {name: stack.enter_context(rig.started(name, disks))
                   for name in sorted({PROCESSES[name] for _, _, name in warm})}
        warm_up(o, rig, running,
                list(dict.fromkeys(WARM_UP_WITH.get(name, name) for _, name, _ in warm)))
        if o.pretouch_gb:
            stack.enter_context(reserve_memory(o.pretouch_gb))
        for run, workload, name in turns:
            chosen = WORKLOADS[workload]
            with (rig.started(PROCESSES[name], disks) if chosen.needs_new_broker else
                  contextlib.nullcontext(running[PROCESSES[name]])) as broker:
                if nodes == 1:  # Each of three nodes soon has all the memory that it may use.
                    rig.pretouch()
                figures = Turn(rig, name, broker, o.seconds, o.scale).run(chosen.function)
            results.add(disk, (run, workload, name), figures, seconds=o.seconds, scale=o.scale,
                        durable_write_us=write_us)


def measure(o, results):
    """The brokers stay warm for all turns on a disk, so the first failure ends the measurement."""
    with tempfile.TemporaryDirectory(prefix="compare.", dir=o.dir) as work, \
            Rig(o, pathlib.Path(work)) as rig:
        for restarts, nodes, disk in itertools.product((True, False), (3, 1), report.DISKS):
            measure_disk(o, rig, disk, nodes, restarts, results)
    return []


SUITE = Suite(__doc__, WORKLOADS, ("diskloop", "rdload", "slowfile"), runs=5, sets=SETS,
              arguments=arguments, brokers=lambda o: [*o.builds, "kafka", "synced"],
              measure=measure)
