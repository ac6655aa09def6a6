"""The clients, and one broker's turn at a workload."""
import contextlib
import itertools
import json
import mmap
import os
import pathlib
import random
import subprocess
import time

import instruments
import kafka_jars
from comparison.nodes import Nodes

RECORD_BYTES = 1024
TURN_BYTES = 1 << 30  # of new memory that a turn may use
PAYLOADS = 4096  # as in rdload.c
QUIET_BYTES = 256 << 10  # An idle node writes less in a tenth of a second.


def write_payloads(file):
    """Writes lines of JSON that compress to about a quarter."""
    draw = random.Random(1)
    words = ["".join(draw.choices("abcdefghijklmnopqrstuvwxyz", k=7)) for _ in range(200)]
    with open(file, "w", encoding="ascii") as out:
        for _ in range(PAYLOADS):
            items = [{"sku": draw.randrange(10 ** 8), "name": " ".join(draw.choices(words, k=3)),
                      "quantity": draw.randrange(10), "price": draw.randrange(10000) / 100}
                     for _ in range(11)]
            order = {"id": f"{draw.getrandbits(128):032x}", "items": items}
            print(json.dumps(order).ljust(RECORD_BYTES), file=out)


def machine_ticks():
    """Returns the time for which the cores have worked, and the time that has passed on them."""
    with open("/proc/stat", encoding="ascii") as file:
        ticks = [int(word) for word in file.readline().split()[1:9]]
    return sum(ticks) - ticks[3] - ticks[4], sum(ticks)


def wait_for(condition, what):
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"timeout while waiting for {what}")
        time.sleep(0.02)


class Rig(contextlib.AbstractContextManager):
    """What all turns share: the tools, the payloads and the JVM of Clients.java."""

    def __init__(self, options, work):
        self.programs = {"chronikd": options.broker, "old": options.old}
        self.settings = dict(line.split("=", 1) for line in options.set)
        self.work, self.pretouch_bytes = work, min(options.pretouch_gb << 30, TURN_BYTES)
        self.tools = instruments.Tools(options.build)
        self.class_path = kafka_jars.classpath()
        self.topics = (f"bench{n:05}" for n in itertools.count())
        self.payloads = work / "payloads"
        write_payloads(self.payloads)
        self.jvm = subprocess.Popen(
            ["java", "-Xms1G", "-Xmx1G", "-XX:+AlwaysPreTouch", "-XX:+UseParallelGC", "-cp",
             self.class_path, pathlib.Path(__file__).with_name("Clients.java"), self.payloads],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __exit__(self, *_):
        self.jvm.kill()
        self.jvm.wait()

    def pretouch(self):
        """Touches huge pages and frees them, because a virtual machine's first access to a page is
        slow. chronikd's tails and the kernel's read-ahead need large blocks, which the reserve of
        real_clients.py lacks. The host soon takes them back, so call this before each turn."""
        with mmap.mmap(-1, max(self.pretouch_bytes, 1), mmap.MAP_PRIVATE) as memory:
            with contextlib.suppress(OSError):  # The kernel has no huge pages.
                memory.madvise(mmap.MADV_HUGEPAGE)
            for at in range(0, len(memory), mmap.PAGESIZE):
                memory[at] = 1

    def java(self, broker, command, settings=(), **arguments):
        return self.call(broker, command, f"address={broker.address}", *(f"+{s}" for s in settings),
                         *(f"{k}={v}" for k, v in arguments.items()))

    def call(self, broker, command, *words):
        print(command, *words, sep="\t", file=self.jvm.stdin, flush=True)
        line = self.jvm.stdout.readline()
        if not line:
            raise RuntimeError(f"the Java client failed in '{command}' on {broker.name}")
        return instruments.parse(line)

    @contextlib.contextmanager
    def started(self, name, disks):
        """Yields a new broker, with a node on each of the disks."""
        with Nodes(name, self.programs.get(name), self.settings if name == "chronikd" else {},
                   disks, self.work) as broker:
            try:
                broker.start()
                yield broker
                self.java(broker, "disconnect")
            except RuntimeError as error:
                raise RuntimeError(f"{error}\n{broker.last_messages()}") from error


class Turn:
    """One measurement on one broker. `scale` shortens the workloads that have a fixed size."""

    def __init__(self, rig, name, broker, seconds, scale=1):
        self.rig, self.name, self.broker = rig, name, broker
        self.ms, self.scale = int(seconds * 1000), scale
        self.topics = []

    def records(self, megabytes):
        return int(megabytes * 1e6 * self.scale / RECORD_BYTES)

    def topic(self, partitions=1, settings=(), syncs=True):
        """Creates a topic with a replica on every node."""
        self.topics.append(next(self.rig.topics))
        self.java("create", [*settings, *["flush.messages=1"] * (syncs and self.name == "synced")],
                  topic=self.topics[-1], partitions=partitions, replicas=len(self.broker.nodes))
        return self.topics[-1]

    def timed(self, function, *args, **arguments):
        """Adds the broker's CPU time and the machine's load to the function's figures."""
        before, (busy, passed) = self.broker.cpu_s(), machine_ticks()
        line = function(*args, **arguments)
        busy_after, passed_after = machine_ticks()
        return {**line, "cpu_s": self.broker.cpu_s() - before,
                "cores_busy": (busy_after - busy) / max(passed_after - passed, 1)}

    def tool(self, name, *arguments):
        """Runs one of Kafka's tools, and returns its output."""
        output = self.rig.work / "output"
        self.rig.call(self.broker, "tool", output, name, "--bootstrap-server", self.broker.address,
                      *arguments)
        return output.read_text("utf-8")

    def java(self, command, settings=(), **arguments):
        return self.timed(self.rig.java, self.broker, command, settings, **arguments)

    def rdkafka(self, command, settings=(), *, topic, records=1 << 40, ms=120_000, rate=0):
        return self.timed(self.rig.tools.run, "rdload", command, topic, self.rig.payloads, records,
                          ms, rate, f"bootstrap.servers={self.broker.address}", *settings)

    @contextlib.contextmanager
    def producing(self, settings=(), **arguments):
        """Runs a producer in the background. The yielded dictionary gets its figures at the end."""
        figures = {}
        self.java("begin", settings, ms=24 * 3600 * 1000, **arguments)
        yield figures
        figures.update(self.rig.java(self.broker, "end", topic=arguments["topic"]))

    def files(self, topic):
        return [path.name for path in self.broker.files(topic)]

    def evict(self, topic):
        """Removes a topic that has settled from the page cache."""
        for path in self.broker.files(topic):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def settle(self):
        """Waits until the broker has stopped writing and its file systems have no dirty pages."""
        def is_quiet():
            before = self.broker.written_bytes()
            self.broker.sync()
            time.sleep(0.1)
            return self.broker.written_bytes() - before < QUIET_BYTES * len(self.broker.nodes)
        wait_for(lambda: not self.broker.is_freeing_files(), f"a removal on {self.name}")
        wait_for(is_quiet, f"the last write of {self.name}")

    def run(self, function):
        """Returns the function's figures, and leaves no work that could disturb the next turn."""
        line = function(self)
        for topic in self.topics:
            self.java("delete", topic=topic)
        wait_for(lambda: not any(map(self.files, self.topics)), f"a deletion on {self.name}")
        self.settle()
        return {**line, "cpu_s_gb": line["cpu_s"] / line["mb"] * 1000} if "cpu_s" in line else line
