"""The things that tests/bench/run measures: chronikd, Apache Kafka 4.4.0, the null sink.

Each one is started on a free port of 127.0.0.1 with an empty data directory of its own, by
"loadgen first", which gives the time from exec to the first acknowledged record. Nothing is left
behind: stop() waits for the process and removes the directory.
"""
import os
import pathlib
import re
import resource
import shutil
import signal
import struct
import subprocess
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "support"))

import wire  # noqa: E402
from broker import free_ports  # noqa: E402

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"  # for Kafka, which has to be formatted
API_VERSIONS = 18
# The folders of a build that have the programs. All other programs are in tests/bench.
FOLDERS = {"chronikd": "src/chronikd", "chronikctl": "src/chronikctl", "chaos_load": "chaos",
           "crash_load": "tests/system/crash"}


def parse(line):
    """The numbers (or words) of a line of key=value."""
    fields = {}
    for word in line.split():
        key, _, value = word.partition("=")
        try:
            fields[key] = float(value)
        except ValueError:
            fields[key] = value
    return fields


def cpu_s(pid):
    """The CPU time of all threads of a process so far, by its clock (clock_getcpuclockid(3))."""
    return time.clock_gettime(~pid << 3 | 2)


def loop_cpu_s(pid):
    """The CPU time of its main thread so far."""
    with open(f"/proc/{pid}/schedstat", encoding="ascii") as f:
        return int(f.read().split()[0]) / 1e9


def memory_mb(pid, kind="RssAnon"):
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith(kind)) / 1024


def written_bytes(pid):
    """The bytes that a process has written to disks so far."""
    with open(f"/proc/{pid}/io", encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("write_bytes"))


def bound_memory():
    """A mistake in a load must end the generator, not everything else on the machine."""
    resource.setrlimit(resource.RLIMIT_AS, (4 << 30, resource.RLIM_INFINITY))


def build_missing(build, program, *tools):
    """Builds those of the tools that the build folder lacks, and `program` if it is the folder's
    own chronikd. A name that begins with "lib" is a library for LD_PRELOAD."""
    missing = [tool.removeprefix("lib").removesuffix(".so") for tool in tools
               if not Tools(build).path(tool).exists()]
    if program == Tools(build).path("chronikd") and not program.exists():
        missing.append("chronikd")
    elif program and not program.exists():
        sys.exit(f"there is no {program}")
    if not missing:
        return
    if not (build / "CMakeCache.txt").exists():
        sys.exit(f"{build} is no build folder: run scripts/run --check first, or pass --build")
    print(f"building {', '.join(missing)} in {build}", file=sys.stderr)
    if subprocess.call(["cmake", "--build", build, "--target", *missing], stdout=sys.stderr) != 0:
        sys.exit("the build failed")


class Tools:
    """The C programs, and how they are started."""

    def __init__(self, build, pin=False, raw=None, paths=None):
        self.build = pathlib.Path(build)
        self.folder = self.build / "tests" / "bench"
        self.pin = pin  # the broker on CPU 0, the generator on CPU 1
        self.raw = raw  # a file for every line, or None
        self.paths = paths or {}  # of the programs that do not come from the build

    def path(self, tool):
        return self.paths.get(tool) or self.build / FOLDERS.get(tool, "tests/bench") / tool

    def run(self, tool, *args):
        command = [str(word) for word in (self.path(tool), *args)]
        starts_a_broker = args[0] == "first"
        if self.pin and not starts_a_broker:
            command = ["taskset", "-c", "1"] + command
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              preexec_fn=None if starts_a_broker else bound_memory)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(command)}: {done.stderr.strip() or done.returncode}")
        if self.raw:
            self.raw.write(f"{' '.join(command)}\n  {done.stdout}")
            self.raw.flush()
        return parse(done.stdout)


class TurnClock:
    """The file in which turn_clock.c keeps the longest turn of one process."""

    def __init__(self, tools, file):
        self.file = file
        self.prefix = ["env", f"LD_PRELOAD={tools.folder / 'libturn_clock.so'}",
                       f"TURN_CLOCK={file}"]  # of the command
        file.write_bytes(bytes(8))

    def take_ms(self):
        """The CPU time of the longest turn since the last call."""
        with open(self.file, "r+b") as clock:
            longest_ns = int.from_bytes(clock.read(8), sys.byteorder)
            clock.seek(0)
            clock.write(bytes(8))
        return longest_ns / 1e6


class Broker:
    """Started and stopped as often as wanted; the data directory stays until remove()."""

    name = "?"
    tls = 0
    with_turn_clock = False
    patience_s = 60
    only_rows = None  # of tests/bench/run; None: all
    partitions_max = sys.maxsize  # of a new topic

    def __init__(self, tools, folder):
        self.tools = tools
        self.folder = pathlib.Path(folder) / self.name.replace(" ", "-")
        self.pid = 0
        self.starting = False
        self.fresh()

    def fresh(self):
        """An empty data directory and a free port."""
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        self.port = free_ports(1)[0]

    @property
    def address(self):
        return f"127.0.0.1:{self.port}"

    def command(self):
        raise NotImplementedError

    def start(self, topic="first", partitions=1):
        command = self.command()
        if self.tools.pin:
            command = ["taskset", "-c", "0"] + command
        self.starting = True
        result = self.tools.run("loadgen", "first", "--connect", self.address, "--tls", self.tls,
                                "--topic", topic,
                                "--partitions", partitions, "--log", self.folder / "log",
                                "--pid-file", self.folder / "pid",
                                "--", *command)
        self.pid, self.starting = int(result["pid"]), False
        return result["first_ack_ms"]

    def load(self, mode, *args):
        return self.tools.run("loadgen", mode, "--connect", self.address, "--tls", self.tls,
                              "--pid", self.pid, *args)

    def has_api(self, key):
        return True

    def durable_write_us(self):
        """The median of a small write to its disk, as chronikd --check-disk measures it; None for
        a broker whose latency is not compared with that."""
        return None

    def longest_turn_ms(self):
        """The CPU time of its longest turn since the last call; None without an event loop."""
        return None

    def cpu_ticks(self):
        """The CPU time of its event loop's thread and of all threads; zeros without a loop."""
        return 0, 0

    def is_there(self):
        try:
            with open(f"/proc/{self.pid}/stat", encoding="ascii") as f:
                return f.read().rsplit(")", 1)[1].split()[0] != "Z"
        except FileNotFoundError:
            return False

    def stop(self, how=signal.SIGTERM):
        if self.pid == 0:
            return
        deadline = time.monotonic() + self.patience_s
        try:
            os.kill(self.pid, how)
            while self.is_there() and time.monotonic() < deadline:
                time.sleep(0.01)
            if self.is_there():
                os.kill(self.pid, signal.SIGKILL)
                raise RuntimeError(f"{self.name} did not stop within {self.patience_s} s")
        except ProcessLookupError:
            pass
        self.pid = 0

    def remove(self):
        started = self.folder / "pid"
        if self.pid == 0 and self.starting and started.exists():
            self.pid = int(started.read_text(encoding="ascii"))  # start() was interrupted
        self.stop(signal.SIGKILL)
        shutil.rmtree(self.folder, ignore_errors=True)

    def written_bytes(self):
        """To the disk, so far."""
        with open(f"/proc/{self.pid}/io", encoding="ascii") as f:
            return next(int(line.split()[1]) for line in f if line.startswith("write_bytes"))

    def memory_mb(self):
        return memory_mb(self.pid, "VmRSS")

    def cpu_percent(self, seconds):
        """Of one core, while there are no requests."""
        return self.load("idle", "--count", 0, "--warmup-ms", 0,
                         "--ms", int(seconds * 1000))["broker_cpu_percent"]


class Chronikd(Broker):
    name = "chronikd"
    settings = ""

    def __init__(self, tools, folder, program):
        self.program = program
        self.log_dirs = []  # default: one, in its folder
        self.clock = None
        super().__init__(tools, folder)

    def command(self):
        config = self.folder / "server.properties"
        log_dirs = ",".join(map(str, self.log_dirs or [self.folder / "data"]))
        listener = f"PLAINTEXT://{self.address}\n"
        if self.tls:
            listener = f"SSL://{self.address}\nssl.keystore.location={make_key(self.folder)}\n"
        config.write_text(f"node.id=1\nlisteners={listener}log.dirs={log_dirs}\n"
                          f"chronik.admin.listener=\n{self.settings}", encoding="ascii")
        if not self.with_turn_clock:
            return [str(self.program), str(config)]
        self.clock = TurnClock(self.tools, self.folder / "turn")
        return [*self.clock.prefix, str(self.program), str(config)]

    def durable_write_us(self):
        done = subprocess.run([self.program, "--check-disk", self.folder], check=True, text=True,
                              capture_output=True)
        return float(re.search(r"one after the other +([\d.]+)", done.stdout)[1]) * 1000

    def cpu_ticks(self):
        files = (f"/proc/{self.pid}/task/{self.pid}/stat", f"/proc/{self.pid}/stat")
        lines = (pathlib.Path(name).read_text(encoding="ascii") for name in files)
        fields = (line.rsplit(")", 1)[1].split() for line in lines)
        return [int(f[11]) + int(f[12]) for f in fields]

    def longest_turn_ms(self):
        return self.clock.take_ms()


class OldChronikd(Chronikd):
    """Another build, to compare with."""

    name = "old"

    def __init__(self, tools, folder, program):
        super().__init__(tools, folder, program)
        self.start()
        try:
            with wire.connect(self.address) as connection:
                versions = wire.request(connection, API_VERSIONS, 0, b"")
        finally:
            self.stop()
        self.api_keys = {key for key, _, _ in struct.iter_unpack(">hhh", versions[6:])}

    def has_api(self, key):
        return key in self.api_keys


class ChronikdOffloading(Chronikd):
    """Moves every connection to network threads, also where no processor is spare."""

    name = "offloading"
    settings = "chronik.network.offload=always\n"


def make_key(folder):
    """A file with a key and its certificate, as both brokers read it."""
    key = folder / "key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=bench", "-addext",
                    "subjectAltName=IP:127.0.0.1", "-days", "90", "-keyout", key,
                    "-out", folder / "certificate.pem"], check=True, capture_output=True)
    with open(key, "a", encoding="ascii") as both:
        both.write((folder / "certificate.pem").read_text(encoding="ascii"))
    return key


class ChronikdWithTls(Chronikd):
    """The same program and loads; both sides encrypt."""

    name = "chronikd TLS"
    tls = 1


class OffloadingWithTls(ChronikdOffloading):
    name = "offloading TLS"
    tls = 1


class Kafka(Broker):
    """Apache Kafka 4.4.0 in one process, 1 GiB heap, everything else as it comes."""

    name = "Kafka"
    settings = ""
    protocol = "PLAINTEXT"
    partitions_max = 9999  # one request of its controller writes at most 10,000 records

    @staticmethod
    def class_path(build):
        """Maven's, resolved once."""
        file = pathlib.Path(build) / "kafka-class-path"
        if not file.exists():
            subprocess.run(["mvn", "-q", "-B", "-f", HERE / "kafka" / "pom.xml",
                            "dependency:build-classpath", f"-Dmdep.outputFile={file}"],
                           check=True, stdout=subprocess.DEVNULL)
        return file.read_text(encoding="utf-8").strip()

    def __init__(self, tools, folder, class_path):
        self.path = class_path
        super().__init__(tools, folder)

    def command(self):
        config, data = self.folder / "server.properties", self.folder / "data"
        controller = f"127.0.0.1:{free_ports(1)[0]}"
        config.write_text(
            "process.roles=broker,controller\nnode.id=1\n"
            f"controller.quorum.voters=1@{controller}\n"
            f"listeners={self.protocol}://{self.address},CONTROLLER://{controller}\n"
            f"advertised.listeners={self.protocol}://{self.address}\n"
            "controller.listener.names=CONTROLLER\n"
            f"inter.broker.listener.name={self.protocol}\n"
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT\n"
            f"log.dirs={data}\noffsets.topic.replication.factor=1\n"
            "transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n"
            "share.coordinator.state.topic.replication.factor=1\n"
            "share.coordinator.state.topic.min.isr=1\n"
            + self.settings,
            encoding="ascii")
        java = f"java -cp '{self.path}'"
        script = (f"test -e '{data}' || {java} kafka.tools.StorageTool format -t {CLUSTER_ID} "
                  f"-c '{config}'; exec {java} -Xms1G -Xmx1G -XX:+UseG1GC kafka.Kafka '{config}'")
        return ["bash", "-c", script]


class KafkaSynced(Kafka):
    """Kafka that promises what chronikd promises: on disk before it is acknowledged."""

    name = "Kafka synced"
    settings = "log.flush.interval.messages=1\n"


class KafkaWithTls(Kafka):
    """The same keys and loads as chronikd's."""

    name = "Kafka TLS"
    tls = 1
    protocol = "SSL"

    def command(self):
        self.settings = ("ssl.keystore.type=PEM\nssl.truststore.type=PEM\n"
                         f"ssl.keystore.location={make_key(self.folder)}\n"
                         f"ssl.truststore.location={self.folder / 'certificate.pem'}\n")
        return super().command()


class NullSink(Broker):
    """No broker at all: what the generator and the network can do."""

    name = "null sink"

    def command(self):
        return [str(self.tools.folder / "nullsink"), str(self.port)]
