"""Measures a mirror. Records have 1 KiB of words, and topics have six partitions. The workloads
plain, lz4 and promote copy from Apache Kafka, and require Java and Maven."""
import itertools
import os
import random
import signal
import statistics
import sys
import time
from functools import partial

import kafka_jars
import mirrors
import wire
from broker import Broker, Failed, wait_until
from comparison.bench import finish
from comparison.declarations import Suite, Workload, at_least, at_most
from instruments import cpu_s, memory_mb

PARTITIONS, SIZE = 6, 1024
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "allow.everyone.if.no.acl.found": "true"}


def ask(broker, function, *arguments):
    with wire.connect(broker.bootstrap) as connection:
        return function(connection, *arguments)


def create(broker, topic, partitions):
    if error := ask(broker, wire.create_topic, topic, partitions):
        raise Failed(f"topic {topic}: error {error}")


def await_topic(broker, topic):
    wait_until(lambda: ask(broker, wire.metadata, [topic])["topics"][topic], 30, topic, 0.02)


def count(connection):
    return sum(wire.list_offset(connection, "bulk", p) for p in range(PARTITIONS))


def await_records(broker, n):
    with wire.connect(broker.bootstrap) as connection:
        wait_until(lambda: count(connection) >= n, 60, "the copy")


def fill(bench, broker, megabytes, flags=""):
    """Returns the number of records that the topic then has."""
    draws = random.Random(1)
    words = [draws.randbytes(6).hex() for _ in range(1000)]
    megabyte = "".join(" ".join(draws.choices(words, k=80))[:SIZE] + "\n"
                       for _ in range(10**6 // SIZE))
    for p in range(PARTITIONS):
        producer = bench.ctl(broker, f"produce bulk -P {p} {flags}")
        producer.stdin.writelines(itertools.repeat(megabyte, megabytes // PARTITIONS))
        finish(producer)
    os.sync()
    return ask(broker, count)


def follow(node, source, topics=".*"):
    mirrors.start(node, "old", source, {"refresh.interval.ms": None, "topics.include": topics})


# ---- beside MirrorMaker 2 ------------------------------------------------------------------------

class Mirror:
    name = "mirror"

    def __init__(self, bench, source):
        self.node = bench.node()
        self.pids = [self.node.pid()]
        follow(self.node, source, "bulk,mirror-.*")

    def pause(self):
        mirrors.alter(self.node, "old", mirrors.PAUSE)

    def resume(self):
        mirrors.alter(self.node, "old", mirrors.RESUME)


class MirrorMaker(Broker):
    """Copies to a node of its own. Its batches and buffers are larger than by default, and it does
    nothing but copy. Its timeouts outlast a pause."""

    name, version = "maker", "4.3.0"

    def __init__(self, bench, source, codec):
        super().__init__(None, bench.work)
        self.node = bench.node()
        settings = {
            "clusters": "old,new", "old.bootstrap.servers": source.bootstrap,
            "new.bootstrap.servers": self.node.bootstrap, "old->new.enabled": "true",
            "topics": "bulk,maker-.*", "tasks.max": 2, "replication.factor": 1,
            "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
            "new.producer.compression.type": codec, "new.producer.batch.size": 256 << 10,
            "new.producer.send.buffer.bytes": -1, "old.consumer.receive.buffer.bytes": -1,
            "new.session.timeout.ms": 120000, "new.rebalance.timeout.ms": 120000,
            **{f"{work}.enabled": "false" for work in (
                "emit.heartbeats", "emit.checkpoints", "sync.topic.acls", "sync.topic.configs")},
            **{f"{topic}.replication.factor": 1 for topic in (
                "config.storage", "offset.storage", "status.storage", "offset-syncs.topic",
                "checkpoints.topic", "heartbeats.topic")}}
        (bench.work / "mm2.properties").write_text("".join("%s=%s\n" % s for s in settings.items()))
        bench.callback(self.kill)
        self.launch()
        self.pids = [self.node.pid(), self.pid()]

    def command(self):
        artifacts = ("org.apache.kafka", "connect-mirror", self.version), kafka_jars.ARTIFACTS[-1]
        return ["java", "-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-cp",
                kafka_jars.classpath_of("mirror-maker-" + self.version, artifacts),
                "org.apache.kafka.connect.mirror.MirrorMaker", "mm2.properties"]

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)


def warm_rivals(codec, bench):
    """Both rivals copy a backlog of twice the usual size, and are then paused."""
    source, flags = bench.node(kafka=True), "" if codec == "none" else f"-z {codec}"
    for name, run in itertools.product((Mirror.name, MirrorMaker.name), range(bench.o.runs)):
        create(source, f"{name}-{run + 1}", 1)  # for the measurements of the lag
    create(source, "bulk", PARTITIONS)
    rivals = [MirrorMaker(bench, source, codec), Mirror(bench, source)]
    end = fill(bench, source, 2 * bench.o.megabytes, flags)
    for rival in rivals:
        await_topic(rival.node, "bulk")
        await_records(rival.node, end)
        rival.pause()
    return source, rivals, flags


def backlog(bench, prepared):
    """Each rival catches up with the same backlog while the other is paused."""
    source, rivals, flags = prepared
    begin, end, figures = ask(source, count), fill(bench, source, bench.o.megabytes, flags), {}
    megabytes = (end - begin) * SIZE / 1e6
    rivals.reverse()
    for rival in rivals:
        began, before = time.monotonic(), [cpu_s(pid) for pid in rival.pids]
        rival.resume()
        await_records(rival.node, end)
        figures[f"{rival.name}_mb_s"] = megabytes / (time.monotonic() - began)
        used = [(cpu_s(pid) - s) * 1000 / megabytes for pid, s in zip(rival.pids, before)]
        figures.update({f"{rival.name}_cpu": sum(used), f"{rival.name}_node_cpu": used[0]})
        rival.pause()
    return {**figures, **{f"{key}_ratio": figures[f"mirror_{key}"] / figures[f"maker_{key}"]
                          for key in ("mb_s", "cpu")}}


def backlog_and_lag(bench, prepared):
    def measure_lag(name, node):
        figures[f"{name}_p99_us"] = bench.load(
            source, "e2e", topic=f"{name}-{bench.run}", copy=node.bootstrap, size=SIZE, records=100,
            rate=bench.o.rate * 10**6 // SIZE, warmup_ms=1000)["p99_us"]

    figures, (source, rivals, _) = backlog(bench, prepared), prepared
    measure_lag("source", source)
    for rival in rivals:
        os.sync()
        rival.resume()
        measure_lag(rival.name, rival.node)
        rival.pause()
    return {**figures, "p99_ratio": figures["mirror_p99_us"] / figures["maker_p99_us"]}


# ---- by itself -----------------------------------------------------------------------------------

def first_copy_mb_s(node, source, end):
    began = time.monotonic()
    follow(node, source)
    await_topic(node, "bulk")
    await_records(node, end)
    return end * SIZE / 1e6 / (time.monotonic() - began)


def discard_copy(bench, node):
    finish(bench.ctl(node, "mirror failover old --all --yes"))
    mirrors.alter(node, "old", mirrors.DELETE)
    finish(bench.ctl(node, "topic delete bulk --yes"))
    time.sleep(1)  # for its files to go


def follower(bench, prepared):
    source, node = prepared
    create(source[1], "bulk", [[1]] * PARTITIONS)
    end, began = fill(bench, source[1], bench.o.megabytes), time.monotonic()
    ask(source[1], wire.reassign, "bulk", dict.fromkeys(range(PARTITIONS), [1, 2]))
    source.wait_for_isr("bulk", 2)
    follower_mb_s = end * SIZE / 1e6 / (time.monotonic() - began)
    os.sync()
    mirror_mb_s = first_copy_mb_s(node, source[1], end)
    finish(bench.ctl(source[1], "topic delete bulk --yes"))
    discard_copy(bench, node)
    follower_mib, mirror_mib = (memory_mb(one.pid(), "VmHWM") for one in (source[2], node))
    return {"mb_s": mirror_mb_s, "follower_mb_s": follower_mb_s,
            "ratio": mirror_mb_s / follower_mb_s, "mib": mirror_mib,
            "more_mib": mirror_mib - follower_mib}


def filled_source(bench):
    source, node = bench.node(), bench.node(clocked=True)
    create(source, "bulk", PARTITIONS)
    create(node, "pulse", 1)
    return source, node, fill(bench, source, bench.o.megabytes)


def beside(bench, prepared):
    source, node, end = prepared
    os.sync()
    with bench.pulse(node, "pulse") as quiet:
        time.sleep(2)
    os.sync()
    bench.longest_turn_ms()
    with bench.pulse(node, "pulse") as copying:
        mb_s = first_copy_mb_s(node, source, end)
    turn_ms = bench.longest_turn_ms()
    discard_copy(bench, node)
    return {"quiet_us": quiet["p99_us"], "copying_us": copying["p99_us"], "mb_s": mb_s,
            "ratio": copying["p99_us"] / quiet["p99_us"], "turn_ms": turn_ms}


def idle(bench):
    def heap_bytes(name):
        return int.from_bytes((bench.work / f"{name}.heap").read_bytes(), sys.byteorder)

    source, nodes = bench.node(), {}
    for name in "ordinary", "mirrored":
        nodes[name] = bench.node(start=False)
        nodes[name].inside = ["env", f"LD_PRELOAD={bench.tools.path('libheap_gauge.so')}",
                              f"HEAP_GAUGE={bench.work}/{name}.heap"]
        nodes[name].start()
    for broker, n in itertools.product((source, nodes["ordinary"]), range(100)):
        create(broker, f"idle-{n}", 100)
    follow(nodes["mirrored"], source)
    mirrors.wait_for_topic(nodes["mirrored"], "idle-99", has_contact)
    time.sleep(3)
    before, seconds, more = {name: cpu_s(node.pid()) for name, node in nodes.items()}, 20, []
    for _ in range(seconds):
        time.sleep(1)
        more.append((heap_bytes("mirrored") - heap_bytes("ordinary")) / 10000)
    return {"more_bytes": statistics.median(more),
            **{name: (cpu_s(node.pid()) - before[name]) * 100 / seconds
               for name, node in nodes.items()}}


def has_contact(topic):
    return all(p["source_end"] == p["high_watermark"] >= 0 for p in topic["partitions"])


def mirrored_topics(partitions, from_kafka, bench):
    """Each run has a topic of its own."""
    source = bench.node(AUTHORIZER, kafka=True) if from_kafka else bench.node()
    node = bench.node()
    (bench.work / "login").write_text("security.protocol=PLAINTEXT\n")
    for run in range(bench.o.runs):
        bench.load(source, "round", topic=f"orders-{run + 1}", partitions=partitions, ms=100,
                   warmup_ms=0)
    follow(node, source)
    return node, partitions


def take_over(line, bench, prepared):
    (node, partitions), topic = prepared, f"orders-{bench.run}"
    mirrors.wait_for_topic(node, topic, has_contact)
    began, command = time.monotonic(), bench.ctl(node, line % topic)
    mirrors.wait_for_topic(node, topic, lambda found: found["state"] == mirrors.STOPPED)
    if error := ask(node, wire.produce, topic, partitions - 1, wire.batch(b"first"))[0]:
        raise Failed(f"writing to {topic}: error {error}")
    seconds = time.monotonic() - began
    finish(command)
    return {"seconds": seconds}


BACKLOG = [("mirror_mb_s", "throughput", "MB/s"),
           ("maker_mb_s", "throughput of MirrorMaker 2", "MB/s"),
           ("mb_s_ratio", "throughput, relative to MirrorMaker 2", "times", at_least(2)),
           ("mirror_cpu", "CPU time", "CPU-s/GB"),
           ("maker_cpu", "CPU time of MirrorMaker 2 and its target", "CPU-s/GB"),
           ("maker_node_cpu", "CPU time of that target", "CPU-s/GB"),
           ("cpu_ratio", "CPU time, relative to MirrorMaker 2", "times", at_most(0.2))]
WRITABLE = ("seconds", "time until the target accepts writes", "s")
SUITE = Suite(__doc__, {
    "plain": Workload("an uncompressed backlog, and then a steady producer", backlog_and_lag, [
        *BACKLOG, ("mirror_p99_us", "latency to a consumer of the copy, p99", "ms", at_most(20)),
        ("maker_p99_us", "that latency with MirrorMaker 2", "ms"),
        ("p99_ratio", "that latency, relative to MirrorMaker 2", "times", at_most(1)),
        ("source_p99_us", "latency to a consumer of the source, p99", "ms"),
    ], setup=partial(warm_rivals, "none")),
    "lz4": Workload("a compressed backlog, in bytes before compression", backlog, BACKLOG,
                    setup=partial(warm_rivals, "lz4")),
    "follower": Workload("an initial copy from chronikd, and a new replica's copy", follower, [
        "mb_s", ("follower_mb_s", "throughput of the replica", "MB/s"),
        ("ratio", "throughput, relative to the replica", "times", at_least(0.8)),
        ("mib", "peak memory", "MiB"),
        ("more_mib", "peak memory beyond the replica's", "MiB", at_most(64)),
    ], setup=lambda bench: (bench.cluster(), bench.node())),
    "beside": Workload("a record each millisecond to the target", beside, [
        ("copying_us", "latency during an initial copy, p99", "ms"),
        ("quiet_us", "latency without a copy, p99", "ms"),
        ("ratio", "the first latency, relative to the second", "times", at_most(2)),
        ("mb_s", "throughput of the copy", "MB/s"), ("turn_ms", "longest turn", "ms", at_most(5)),
    ], setup=filled_source),
    "idle": Workload("10,000 idle partitions", idle, [
        ("mirrored", "CPU use", "% of a core", at_most(1)),
        ("ordinary", "CPU use with ordinary partitions", "% of a core"),
        ("more_bytes", "additional memory per partition", "bytes", at_most(300))]),
    "promote": Workload("a promotion with a fence",
                        partial(take_over, "mirror promote old %s --fence login --allow-everyone"),
                        [(*WRITABLE, at_most(3))],
                        setup=partial(mirrored_topics, PARTITIONS, True)),
    "failover": Workload("a failover of 1,000 partitions",
                         partial(take_over, "mirror failover old %s --yes"),
                         [(*WRITABLE, at_most(1))], setup=partial(mirrored_topics, 1000, False)),
}, ("loadgen", "pulse", "chronikctl", "libturn_clock.so", "libheap_gauge.so"), parameters={
    "megabytes": (480, "of a backlog"),
    "rate": (20, "MB/s of the steady producer"),
})
