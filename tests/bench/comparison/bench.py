"""What the workloads of a suite work with, and the order in which their turns are measured."""
import contextlib
import os
import pathlib
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback

import node_ends
from broker import Chronikd, Failed, Kafka, Skipped, free_ports
from cluster import Cluster, KafkaCluster
from comparison import catalog
from comparison.declarations import KAFKAS
from comparison.results import progress
from disk import Disk, limited
from instruments import Tools, parse

KAFKA_JVM = ["java", "-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-cp"]
KAFKA_PARTITIONS_MAX = 9999  # One request of its controller writes at most 10,000 records.


def flags(**values):
    return [word for name, value in values.items()
            for word in ("--" + name.replace("_", "-"), str(value))]


def finish(process, text=None, timeout=None):
    """Gives a process its input, and returns its output."""
    output, errors = process.communicate(text, timeout)
    if process.returncode != 0:
        raise Failed(f"{process.args} ended with {process.returncode}: {output}{errors or ''}")
    return output


class Bench(contextlib.ExitStack):
    """The processes and files of one broker's turns. `name` is that of the broker, such as
    chronikd, old or kafka. Everything ends with the bench, but a failure keeps the files."""

    def __init__(self, o, name):
        super().__init__()
        self.o, self.name, self.is_kafka = o, name, name in KAFKAS
        self.tools = Tools(o.build, o.pin, o.raw, o.paths)
        self.program = o.builds.get(name, o.broker)
        self.settings = dict(line.split("=", 1) for line in o.set if name != "old")
        self.partitions_max = KAFKA_PARTITIONS_MAX if self.is_kafka else sys.maxsize
        self.run, self.prepared, self.has_failed = 0, [], False
        self.clocks, self.tls_addresses = {}, {}  # by node
        o.dir.mkdir(parents=True, exist_ok=True)
        self.work = pathlib.Path(tempfile.mkdtemp(prefix=f"{o.suite_name}.", dir=o.dir))
        self.faults = ""  # of the nodes' ends
        self.callback(self.finish, self.work)  # A suite may move `work` to a disk below it.

    def finish(self, work):
        self.faults = node_ends.take_faults(work)
        if self.has_failed or self.faults:
            progress(f"kept: {work}")
        else:
            shutil.rmtree(work)

    def measure(self, workload, run):
        self.run = run
        if workload.setup and not self.prepared:
            self.prepared = [workload.setup(self)]
        return workload.function(self, *self.prepared)

    def folder(self, parent=None):
        """A folder below another parent than the bench's own is removed even after a failure."""
        return pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(dir=parent)) if parent
                            else tempfile.mkdtemp(dir=self.work))

    def disk(self, mebibytes, mb_s, parent=None, file_system="ext4"):
        """Mounts an image that accepts `mb_s` MB/s, or any rate if that is 0. Requires root."""
        disk = self.enter_context(Disk(self.folder(parent or self.work), mebibytes, file_system))
        self.enter_context(limited(disk.device, mb_s))
        return disk

    # ---- nodes -----------------------------------------------------------------------------------

    def node(self, settings=None, *, start=True, clocked=False, kafka=False, parent=None):
        folder, settings = self.folder(parent), settings or {}
        if kafka or self.is_kafka:
            node = Kafka(str(folder / "data"), folder,
                         {"share.coordinator.state.topic.min.isr": 1, **settings})
            node.jvm = KAFKA_JVM
        else:
            node = Chronikd(str(folder / "data"), folder, self.program,
                            {**settings, **self.settings})
        self.adopt(node, clocked)
        if start:
            node.start()
        return node

    def cluster(self, settings=None, *, nodes=3, start=True, clocked=False, data=None):
        cluster = KafkaCluster(self.folder(), settings, data=data) if self.is_kafka else \
            Cluster(self.folder(), self.program, range(1, nodes + 1),
                    {**(settings or {}), **self.settings}, data=data)
        for node in cluster.nodes.values():
            self.adopt(node, clocked)
        self.callback(cluster.kill_all)
        if start:
            cluster.start()
        return cluster

    def adopt(self, node, clocked=False):
        """Takes a node that has not started. If it is `clocked`, turn_clock.c times its turns."""
        self.callback(node.kill)
        if self.o.pin:
            node.inside = ["taskset", "-c", "0"]
        if clocked and not self.is_kafka:
            file = self.clocks[node] = self.work / f"turn.{len(self.clocks)}"
            file.write_bytes(bytes(8))
            node.inside += ["env", f"LD_PRELOAD={self.tools.path('libturn_clock.so')}",
                            f"TURN_CLOCK={file}"]
        return node

    def longest_turn_ms(self, *nodes):
        """Returns the CPU time of the longest turn of these nodes, or of any clocked node, since
        they were last asked. Kafka has no turns."""
        turns_ms = []
        for node in nodes or self.clocks:
            with open(self.clocks[node], "r+b") as clock:
                turns_ms.append(int.from_bytes(clock.read(8), sys.byteorder) / 1e6)
                clock.seek(0)
                clock.write(bytes(8))
        return max(turns_ms, default=None)

    def encrypt(self, node):
        """Gives a node that has not started a TLS listener, which loadgen then uses."""
        key, certificate = self.work / "key.pem", self.work / "certificate.pem"
        if not key.exists():
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                            "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=bench", "-addext",
                            "subjectAltName=IP:127.0.0.1", "-days", "90", "-keyout", key,
                            "-out", certificate], check=True, capture_output=True)
            key.write_bytes(key.read_bytes() + certificate.read_bytes())
        address = self.tls_addresses[node] = f"127.0.0.1:{free_ports(1)[0]}"
        listeners = f"PLAINTEXT://{node.bootstrap},SSL://{address}"
        if self.is_kafka:
            node.add({"listeners": f"{listeners},CONTROLLER://127.0.0.1:{node.controller_port}",
                      "listener.security.protocol.map":
                          "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
                      "ssl.keystore.type": "PEM", "ssl.keystore.location": key,
                      "ssl.truststore.type": "PEM", "ssl.truststore.location": certificate})
        else:
            node.overrides.update({"listeners": listeners, "ssl.keystore.location": key})

    def first_ack_ms(self, node, topic="first", partitions=1):
        """Starts a stopped node, returns the time until it acknowledges a record, and kills it."""
        pid_file, began = self.folder() / "pid", time.monotonic()
        node.prepare()
        preparing_ms = (time.monotonic() - began) * 1000
        try:
            return preparing_ms + self.tools.run(
                "loadgen", "first", *self.address_flags(node),
                *flags(topic=topic, partitions=partitions, log=node.output_path, pid_file=pid_file),
                "--", *node.inside, *node.command())["first_ack_ms"]
        finally:  # The node is a child of loadgen, so it cannot be awaited in the usual way.
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), \
                    open(os.pidfd_open(int(pid_file.read_text())), "rb") as process:
                signal.pidfd_send_signal(process.fileno(), signal.SIGKILL)
                select.select([process], [], [])
                node_ends.judge_log(node.output_path)

    # ---- clients ---------------------------------------------------------------------------------

    def address_flags(self, node):
        return flags(connect=self.tls_addresses.get(node, node.bootstrap),
                     tls=int(node in self.tls_addresses))

    def load(self, node, mode, **values):
        """Runs loadgen, and returns its figures. Their CPU times are those of this node."""
        return self.tools.run("loadgen", mode, *self.address_flags(node),
                              *flags(pid=node.pid(), **values))

    def idle_percent(self, node, seconds):
        """Returns the node's share of a core while it gets no requests."""
        line = self.load(node, "idle", count=0, warmup_ms=0, ms=int(seconds * 1000))
        return line["broker_cpu_percent"]

    def spawn(self, *command, **options):
        process = self.enter_context(
            subprocess.Popen(command, stdout=subprocess.PIPE, text=True, **options))
        self.callback(process.kill)
        return process

    def ctl(self, node, line, *words):
        """Starts chronikctl. finish() waits for it."""
        return self.spawn(self.tools.path("chronikctl"), "-b", node.bootstrap, *line.split(),
                          *words, stdin=subprocess.PIPE, stderr=subprocess.PIPE, cwd=self.work)

    @contextlib.contextmanager
    def pulse(self, nodes, topic):
        """Sends a record each millisecond, with acks=all, to a node or a cluster. The yielded
        dictionary gets the figures at the end."""
        figures, process = {}, self.spawn(self.tools.path("pulse"), nodes.bootstrap, topic, "0")
        yield figures
        process.terminate()
        figures.update(parse(finish(process, timeout=60)))


def batches(turns):
    """Groups the turns whose benches exist at the same time. Each Kafka runs alone, because its
    threads and its writes continue between its turns."""
    found = {}
    for run, name, broker in turns:
        workload = catalog.find(name)
        key = (workload.setup, workload.needs_new_broker and run, broker in KAFKAS and broker)
        found.setdefault(key if workload.setup else (run, name, broker), []).append(
            (run, name, broker))
    return found.values()


def measure(o, results):
    """Returns a message for each turn that has failed. The other turns are still measured."""
    failures, all_benches = [], []
    for batch in batches(results.missing_turns(o, "local")):
        with contextlib.ExitStack() as stack:
            benches = {}
            for run, name, broker in batch:
                if broker not in benches:
                    benches[broker] = stack.enter_context(Bench(o, broker))
                    all_benches.append(benches[broker])
                try:
                    if figures := benches[broker].measure(catalog.find(name), run):
                        results.add("local", (run, name, broker), figures)
                except Exception as error:
                    if not isinstance(error, (Failed, Skipped, RuntimeError)):
                        traceback.print_exc()
                    failures.append(f"run {run}, {name}, {broker}: FAILED: {error}")
                    progress(failures[-1])
                    benches[broker].has_failed = True
                    benches.pop(broker).close()
        os.sync()  # Pending writes would slow the next brokers down.
    return failures + [f"{one.name}: FAILED: {one.faults}" for one in all_benches if one.faults]
