"""Apache Kafka's command-line tools, run out of its jars. For the optional suites. With
$CHRONIKCTL set, that program stands in for them, and they need neither jars nor Java."""

import os
import shutil
import subprocess
import zlib

import kafka_jars
from broker import Failed, Skipped
from sites import Chronikctl


SCRIPTS = {
    "AclCommand": "acls", "BrokerApiVersionsCommand": "broker-api-versions",
    "ClientMetricsCommand": "client-metrics", "ClusterTool": "cluster",
    "ConfigCommand": "configs", "ConsoleConsumer": "console-consumer",
    "ConsoleProducer": "console-producer", "ConsumerGroupCommand": "consumer-groups",
    "DelegationTokenCommand": "delegation-tokens", "DeleteRecordsCommand": "delete-records",
    "FeatureCommand": "features", "GetOffsetShell": "get-offsets",
    "GroupsCommand": "groups",
    "LeaderElectionCommand": "leader-election", "LogDirsCommand": "log-dirs",
    "MetadataQuorumCommand": "metadata-quorum", "ProducerPerformance": "producer-perf-test",
    "ReassignPartitionsCommand": "reassign-partitions", "TopicCommand": "topics",
}
# Java 25 would print warnings about the libraries of the codecs among a tool's output.
WITHOUT_WARNINGS = ["--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow"]


def require():
    """Skips unless the optional suites were asked for and Kafka's jars are to be had."""
    if os.environ.get("CHRONIKCTL"):
        return
    if not os.environ.get("CHRONIK_OPTIONAL"):
        raise Skipped("optional: scripts/test --optional runs it")
    try:
        kafka_jars.classpath()
    except kafka_jars.Unavailable as reason:
        raise Skipped(str(reason))


class LoadedClasses:
    """Java's archive of the classes that a tool loads: it halves the work of a start. The first
    tool that ends leaves it behind, for those of the same Java and the same jars."""

    def __init__(self, classpath):
        java = os.stat(shutil.which("java"))
        name = zlib.crc32(("%d %d %s" % (java.st_ino, java.st_mtime_ns, classpath)).encode())
        self.path = os.path.join(kafka_jars.cache_dir(), "loaded-%08x.jsa" % name)
        self.new = None if os.path.exists(self.path) else "%s.%d" % (self.path, os.getpid())

    def options(self):
        return ["-Xlog:disable", "-XX:ArchiveClassesAtExit=" + self.new if self.new else
                "-XX:SharedArchiveFile=" + self.path]

    def keep(self):
        if self.new and os.path.exists(self.new):
            os.rename(self.new, self.path)


def tool(main, *arguments, stdin=None, fails=False, seconds=120):
    """Runs one of Kafka's tools; what it printed, on both outputs. An exit code other than 0 is a
    failure, or the other way round with `fails`. (Many end with 0 all the same: read the text.)"""
    classes = env = None
    if os.environ.get("CHRONIKCTL"):
        command = [os.environ["CHRONIKCTL"], "kafka-" + SCRIPTS[main.rpartition(".")[2]]]
        env = Chronikctl(command[0]).environment(None)
    else:
        classes = LoadedClasses(kafka_jars.classpath())
        command = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", *WITHOUT_WARNINGS,
                   *classes.options(), "-cp", kafka_jars.classpath(), main]
    done = subprocess.run(command + [str(a) for a in arguments], input=stdin, text=True, env=env,
                          timeout=seconds, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if classes:
        classes.keep()
    if (done.returncode != 0) != fails:
        raise Failed("%s %s ended with %d:\n%s" % (main, " ".join(map(str, arguments)),
                                                   done.returncode, done.stdout))
    return done.stdout
