"""Measures how many bytes a node moves in each round trip of a disk, a link or a bucket.

A small machine cannot saturate a fast disk, so the volume has a long latency and no other limit.
KiB per trip is the rate times that latency. For a disk with 1 ms of latency, read it as MB/s. The
cloud volume runs at a quarter of its speed, and its figures are scaled back. Requires root."""
import concurrent.futures
import contextlib
import functools
import os
import pathlib
import sys
import time
from functools import partial

import wire
from broker import ROOT, Failed, wait_until
from comparison import volume
from comparison.declarations import Suite, Workload, at_least, at_most
from suites.remote.bucket import Bucket, Nodes

sys.path.append(os.path.join(ROOT, "chaos"))

import network  # noqa: E402
from packets import Holder  # noqa: E402

KAFKA_DIRTY_BYTES, PARTITIONS, SLOWER = 64 << 20, 24, 4
LINK_MS, BUCKET_MS = 100, 500  # round trips, at which the processors are not the limit
SLOW_CLOUD = volume.Limits(volume.CLOUD.delay_us * SLOWER, volume.CLOUD.iops // SLOWER,
                           volume.CLOUD.bytes_per_second // SLOWER)
# loadgen does not follow a new leader, and a tail that grows would keep the backlog in memory.
SETTINGS = {"auto.leader.rebalance.enable": "false", "chronik.tail.bytes": 128 << 20}


def new_volume(bench):
    """The volume has no limits yet, so that nodes start and fill quickly. Without a limit on its
    dirty pages, Kafka would not reach the volume within a short run."""
    size = bench.o.volume_gib << 30
    disk = bench.enter_context(
        volume.mounted(bench.tools, bench.folder() / "disk", volume.Limits(), size))
    if bench.is_kafka:
        bench.enter_context(disk.dirty_pages(KAFKA_DIRTY_BYTES))
    return disk


def stretched(bench):
    return volume.Limits(delay_us=bench.o.delay_ms * 1000)


def kib_in(ms, mb_s):
    return mb_s * ms * 1000 / 1024


def per_trip(bench, mb_s):
    return {"kib_trip": kib_in(bench.o.delay_ms, mb_s)}


def forget_pages(node):
    """Only clean pages leave the cache."""
    for segment in pathlib.Path(node.directory).rglob("*.log"):
        with contextlib.suppress(FileNotFoundError), open(segment, "rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def stored_mb(node):
    return sum(segment.stat().st_size
               for segment in pathlib.Path(node.directory).glob("bulk-*/*.log")) / 1e6


# ---- loads --------------------------------------------------------------------------------------


def bulk(bench, node, kib=128, partitions=PARTITIONS, **flags):
    """Each partition has a producer with five batches in flight."""
    return bench.load(node, "produce", topic="bulk", size=1024, records=kib, inflight=5, acks=-1,
                      partitions=partitions, connections=partitions,
                      **{"ms": bench.o.ms, "warmup_ms": bench.o.ms // 2, **flags})


def fill(bench, node, megabytes, partitions=PARTITIONS):
    while stored_mb(node) < megabytes:
        bulk(bench, node, partitions=partitions, ms=100, warmup_ms=0)


def beside_small(bench, node, load):
    """Returns the figures of the load, and those of 20 small records a second."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        small = pool.submit(bench.load, node, "produce", topic="small", rate=20, acks=-1,
                            ms=bench.o.ms, warmup_ms=bench.o.ms // 2 + 200)
        time.sleep(0.2)  # The load finds the small records under way.
        return load(), small.result()


def one_node(bench, limits, megabytes=50, partitions=PARTITIONS):
    disk = new_volume(bench)
    node = bench.node(SETTINGS, parent=disk.path)
    bench.load(node, "produce", topic="small", ms=100, warmup_ms=0)
    fill(bench, node, megabytes, partitions)
    time.sleep(1.5)  # A checkpoint follows an idle second, and allows direct appends.
    forget_pages(node)
    disk.limit(limits)
    bench.callback(disk.limit, volume.Limits())
    return node


# ---- one node -----------------------------------------------------------------------------------


def bare(bench):
    disk = new_volume(bench)
    disk.limit(stretched(bench))
    with concurrent.futures.ThreadPoolExecutor(PARTITIONS) as pool:
        lines = pool.map(lambda n: bench.tools.run("diskloop", disk.path / str(n), 512 << 10,
                                                   bench.o.ms // 2, "append"), range(PARTITIONS))
        return per_trip(bench, sum(line["mb_s"] for line in lines))


def write(bench, kib=128):
    node = one_node(bench, stretched(bench))
    return per_trip(bench, beside_small(bench, node, partial(bulk, bench, node, kib))[0]["mb_s"])


def write_alone(bench):
    return per_trip(bench, bulk(bench, one_node(bench, stretched(bench)))["mb_s"])


def backlog(bench, readers=4):
    """A reader gets at most 1 MiB in a trip, so the backlog lasts for the whole turn."""
    node = one_node(bench, stretched(bench), readers * 1.6 * bench.o.ms / bench.o.delay_ms, readers)
    line, _ = beside_small(bench, node, partial(
        bench.load, node, "fetch", topic="bulk", partitions=readers, connections=readers, ids=0,
        ms=bench.o.ms, warmup_ms=bench.o.ms // 2))
    return per_trip(bench, line["mb_s"])


def backlog_alone(bench):
    """The kernel's read-ahead can give a lone reader several MiB in a trip."""
    node = one_node(bench, stretched(bench), 4 * bench.o.ms / bench.o.delay_ms, 1)
    return per_trip(bench, bench.load(node, "fetch", topic="bulk", ids=0, ms=bench.o.ms // 2,
                                      warmup_ms=bench.o.ms // 4)["mb_s"])


def cloud(bench, partitions=PARTITIONS):
    node = one_node(bench, SLOW_CLOUD, partitions=partitions)
    line, small = beside_small(bench, node, partial(bulk, bench, node, partitions=partitions))
    return {"mb_s": line["mb_s"] * SLOWER,
            **{key: small[key] / SLOWER for key in ("p50_us", "p99_us")}}


# ---- three nodes --------------------------------------------------------------------------------


def create(cluster, topic, replicas):
    with cluster.connect(1) as connection:
        if error := wire.create_topic(connection, topic, replicas):
            raise Failed(f"creating {topic} failed with error {error}")
    cluster.wait_for_isr(topic, len(replicas[0]))


def three_nodes(bench):
    """Returns the cluster and its volumes. Nodes 1 and 2 lead the partitions."""
    disks = {node: new_volume(bench) for node in (1, 2, 3)}
    cluster = bench.cluster(SETTINGS, data=lambda node: str(disks[node].path / "data"))
    create(cluster, "bulk", [[1, 2, 3], [2, 1, 3]] * (PARTITIONS // 2))
    create(cluster, "small", [[1, 2]])
    for disk in disks.values():
        bench.callback(disk.limit, volume.Limits())
    return cluster, disks.values()


def catch_up(bench, megabytes=500):
    """The start of the copy is not measured, nor its end, which the leaders have in memory."""
    def time_of(share):
        wait_until(lambda: stored_mb(cluster[3]) >= share * total_mb, 120, "node 3 copies", 0.05)
        return time.monotonic(), stored_mb(cluster[3])

    cluster, disks = three_nodes(bench)
    cluster[3].stop()
    fill(bench, cluster[1], megabytes)
    time.sleep(1.5)
    total_mb = stored_mb(cluster[1])
    for node in 1, 2:
        forget_pages(cluster[node])
    for disk in disks:
        disk.limit(stretched(bench))
    bench.spawn(bench.tools.path("loadgen"), "produce", *bench.address_flags(cluster[1]),
                *"--topic small --rate 20 --acks -1 --ms 300000".split())
    cluster[3].launch()
    (began, first_mb), (ended, last_mb) = time_of(0.2), time_of(0.7)
    return per_trip(bench, (last_mb - first_mb) / (ended - began))


def rejoin(bench, limits=None):
    """The node is down for three times --ms, and its start counts towards the time to rejoin."""
    def has_rejoined():
        if load.poll() is not None:
            raise Failed("the load has ended")
        return all(len(p["isr"]) == 3 for p in cluster.partitions("bulk", 1).values())

    cluster, disks = three_nodes(bench)
    fill(bench, cluster[1], 50)
    for disk in disks:
        disk.limit(limits or stretched(bench))
    batches_s = bulk(bench, cluster[1], ms=bench.o.ms // 2)["requests_s"]
    cluster[3].stop()
    down_s = 3 * bench.o.ms / 1000
    load = bench.spawn(
        bench.tools.path("loadgen"), "produce", *bench.address_flags(cluster[1]),
        *f"--topic bulk --size 1024 --records 128 --acks -1 --ms 300000 --partitions {PARTITIONS} "
        f"--connections {PARTITIONS} --rate {round(0.6 * batches_s)}".split())
    time.sleep(down_s)
    for node in 1, 2:
        forget_pages(cluster[node])
    began = time.monotonic()
    cluster[3].launch()
    wait_until(has_rejoined, 4 * down_s, "node 3 is in the ISR", 0.2)
    return {"of_absence": (time.monotonic() - began) / down_s}


# ---- links and the bucket -----------------------------------------------------------------------


@functools.cache
def own_network():
    """The program stays in this namespace, which has only loopback."""
    network.leave_host_network()
    network.ip("netns", "attach", "own", str(os.getpid()))


def link(bench):
    """Only the packets between nodes are delayed, and the data is in memory. The delay begins
    first, because a connection remembers its shortest round trip."""
    own_network()
    cluster = bench.cluster(SETTINGS, start=False,
                            data=lambda _: str(bench.folder("/dev/shm") / "data"))
    bench.callback(Holder(["own"], lambda: LINK_MS / 2000).close)
    bench.callback(volume.run, "iptables-legacy", "-F", "INPUT")
    for peer in cluster[1].peers.split(","):
        for end in "--sport", "--dport":
            volume.run("iptables-legacy", "-A", "INPUT", "-p", "tcp", end, peer.split(":")[1],
                       "-j", "NFQUEUE")
    cluster.start()
    create(cluster, "bulk", [[1, 2]] * PARTITIONS)
    return {"kib_trip": kib_in(LINK_MS, bulk(bench, cluster[1])["mb_s"])}


def bucket(bench, megabytes=400, partitions=8):
    store = Bucket(bench, link=True)
    nodes = Nodes(bench, store)
    nodes.create("t", [[1]] * partitions, False, local_bytes=0)
    n_records = nodes.fill("t", megabytes)
    store.link.delay_s = BUCKET_MS / 1000
    began = time.monotonic()
    if error := nodes.alter("remote.storage.enable", "true"):
        raise Failed(f"enabling tiered storage failed with error {error}")
    wait_until(lambda: nodes.ctl("remote", "list")[0], 10, "the topic is tiered")
    nodes.hurry()
    up_mb_s = megabytes / (time.monotonic() - began)
    nodes.wait_for_none("local")  # A proof lasts 60 flush intervals, and needs two round trips.
    return {"up": kib_in(BUCKET_MS, up_mb_s),
            "down": kib_in(BUCKET_MS, nodes.consume("t", n_records))}


def trips(*marks):
    return [("kib_trip", "bytes in each round trip", "KiB/trip", *marks)]


REJOIN = [("of_absence", "time to rejoin, relative to the absence", "times", at_most(3))]
SUITE = Suite(__doc__, {
    "bare": Workload("24 bare loops append 512 KiB durably", bare, trips(), with_kafka=False),
    "write": Workload("batches of 128 KiB to 24 partitions, beside small records", write,
                      trips(at_least(1200))),
    "write-alone": Workload("batches of 128 KiB, alone", write_alone, trips(at_least(1200))),
    "write-15": Workload("batches of 15 KiB to 24 partitions, beside small records",
                         partial(write, kib=15), trips()),
    "backlog": Workload("four consumers read a backlog, beside small records", backlog,
                        trips(at_least(2000))),
    "backlog-alone": Workload("one consumer reads a backlog from an idle node", backlog_alone,
                              trips()),
    "catch-up": Workload("a node catches up from two leaders", catch_up, trips(at_least(1200))),
    "cloud": Workload("small records beside bulk to 24 partitions, on the cloud volume", cloud,
                      [("mb_s", at_least(110)), ("p50_us", at_most(3.5)), "p99_us"]),
    "cloud-1": Workload("small records beside bulk to one partition, on the cloud volume",
                        partial(cloud, partitions=1),
                        ["mb_s", "p50_us", "p99_us"]),
    "rejoin": Workload("a node returns under 60 % of the highest rate", rejoin, REJOIN,
                       with_kafka=False),
    "rejoin-cloud": Workload("a node returns under 60 % of the cloud volumes' highest rate",
                             partial(rejoin, limits=SLOW_CLOUD), REJOIN, with_kafka=False),
    "link": Workload("one leader replicates 24 partitions to one follower", link, trips(),
                     with_kafka=False),
    "bucket": Workload("a node uploads eight partitions, and a consumer replays them", bucket,
                       [("up", "uploads in each round trip", "KiB/trip"),
                        ("down", "downloads in each round trip", "KiB/trip")], with_kafka=False),
}, ("loadgen", "slowfile", "diskloop", "chronikctl"), with_kafka=True, parameters={
    "ms": (4000, "the duration of a measurement, which follows a warm-up of half that time"),
    "volume_gib": (3, "the memory of each volume, which has to hold all records of a turn"),
    "delay_ms": (25, "the stretched latency of the volume"),
}, arguments=lambda p: p.set_defaults(store="builtin", store_work=None))
