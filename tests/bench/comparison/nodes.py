"""The broker that a workload measures: one or three nodes of chronikd or of Apache Kafka."""
import contextlib
import os
import pathlib
import shutil
import subprocess
import tempfile

from broker import Chronikd, Kafka
from cluster import Cluster, KafkaCluster
from comparison import limits
from instruments import cpu_s, memory_mb, written_bytes

# These settings only shorten the pauses before a deletion, a compaction and a first rebalance.
SETTINGS = {"log.segment.delete.delay.ms": 100, "log.cleaner.backoff.ms": 100,
            "log.retention.check.interval.ms": 1000, "group.initial.rebalance.delay.ms": 0}
KAFKA_SETTINGS = {**SETTINGS, "log.initial.task.delay.ms": 100}
COMPILER_NICENESS = -10
SECTOR_BYTES = 512


def java(heap):
    """The compiler's threads stay, so that their CPU time can be subtracted."""
    return ["java", f"-Xms{heap}", f"-Xmx{heap}", "-XX:+UseG1GC",
            "-XX:-UseDynamicNumberOfCompilerThreads", "-cp"]


class Nodes(contextlib.ExitStack):
    """Has a node on each of `disks`, which may be the same directory. Without a `program`, the
    nodes are Kafka's. Each of several nodes has limited memory."""

    def __init__(self, name, program, settings, disks, work):
        super().__init__()
        self.name, self.disks = name, disks
        logs = self.new_directory(work)
        self.data = [self.new_directory(disk) / "data" for disk in disks]
        settings = {**SETTINGS, **settings} if program else KAFKA_SETTINGS
        if len(disks) == 1:
            self.cluster = None
            self.nodes = [Chronikd(str(self.data[0]), logs, program, settings) if program else
                          Kafka(self.data[0], logs, settings)]
        else:
            places = {node: str(folder) for node, folder in enumerate(self.data, 1)}
            self.cluster = Cluster(logs, program, overrides=settings, data=places.get) if program \
                else KafkaCluster(logs, settings, data=places.get)
            self.nodes = list(self.cluster.nodes.values())
        for node in self.nodes:
            node.jvm = java("512m" if self.cluster else "1G")
        self.address = ",".join(node.bootstrap for node in self.nodes)

    def new_directory(self, parent):
        path = pathlib.Path(tempfile.mkdtemp(prefix=f"{self.name}.", dir=parent))
        self.callback(shutil.rmtree, path, ignore_errors=True)
        return path

    def start(self):
        for node, folder in zip(self.nodes, self.data):
            if self.cluster:
                node.inside = self.enter_context(limits.memory_group(folder.parent.name))
            self.callback(node.kill)
        if self.cluster:
            self.cluster.start()
            self.cluster.ms_until(lambda metadata: len(metadata["brokers"]) == len(self.nodes), 1)
        else:
            self.nodes[0].start()

    def forget_tails(self):
        """chronikd serves the newest gigabytes from its own memory, until it restarts."""
        for node in self.nodes:
            if isinstance(node, Chronikd):
                node.stop()
                node.start()

    def last_messages(self):
        return "\n".join(f"The log of {node.name}:\n{node.output()[-2000:]}" for node in self.nodes)

    def compiler_threads(self):
        return [task for node in self.nodes if isinstance(node, Kafka)
                for task in pathlib.Path(f"/proc/{node.pid()}/task").iterdir()
                if "CompilerThre" in read_if_present(task / "comm")]

    @contextlib.contextmanager
    def compiling_first(self):
        """On saturated cores, Kafka's JIT compiler would need many minutes without priority."""
        threads = [int(task.name) for task in self.compiler_threads() if os.geteuid() == 0]
        for thread in threads:
            os.setpriority(os.PRIO_PROCESS, thread, COMPILER_NICENESS)
        yield
        for thread in threads:
            os.setpriority(os.PRIO_PROCESS, thread, 0)

    def cpu_s(self):
        """Returns the CPU time of all nodes so far, without Kafka's JIT compiler."""
        compiling_ns = sum(int((task / "schedstat").read_text().split()[0])
                           for task in self.compiler_threads())
        return sum(cpu_s(node.pid()) for node in self.nodes) - compiling_ns / 1e9

    def memory_mb(self):
        return max(memory_mb(node.pid()) for node in self.nodes)

    def written_bytes(self):
        """Returns the bytes that the processes have written so far."""
        return sum(written_bytes(node.pid()) for node in self.nodes)

    def device_bytes(self):
        """Returns the bytes that have reached the disks so far, with the file systems' metadata."""
        devices = {disk.stat().st_dev for disk in self.disks}
        files = (pathlib.Path(f"/sys/dev/block/{os.major(n)}:{os.minor(n)}/stat") for n in devices)
        return sum(int(file.read_text("ascii").split()[6]) for file in files) * SECTOR_BYTES

    def sync(self):
        """Syncs all file systems at the same time."""
        syncs = [subprocess.Popen(["sync", "--file-system", disk]) for disk in set(self.disks)]
        if any([sync.wait() for sync in syncs]):
            raise RuntimeError("a sync has failed")

    def is_freeing_files(self):
        """chronikd shortens a large segment after it has removed the name."""
        links = [link for node in self.nodes if isinstance(node, Chronikd)
                 for link in pathlib.Path(f"/proc/{node.pid()}/fd").iterdir()]
        for link in links:
            with contextlib.suppress(FileNotFoundError):  # the node has just closed it
                if os.readlink(link).endswith(".log (deleted)"):
                    return True
        return False

    def files(self, topic):
        return [pathlib.Path(folder, name) for data in self.data
                for folder, _, names in os.walk(data) if topic in folder for name in names]


def read_if_present(path):
    try:
        return path.read_text("ascii")
    except (FileNotFoundError, ProcessLookupError):  # The thread has ended.
        return ""
