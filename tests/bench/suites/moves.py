"""Measures how long a cluster needs to be whole again when a disk is replaced or a node leaves.

While data moves, a record goes to one partition each millisecond, with acks=all. Its latency counts
from the time at which it was due. The workloads of a run follow each other on the same cluster."""
import os
import time
from functools import partial

import wire
from broker import Failed, wait_until
from comparison.declarations import Suite, Workload
from disk import limited
from joiner import Joiner

PULSE, BALLAST, PARTITIONS = "pulse", "ballast", 6
SETTINGS = {"chronik.cluster.secret": "a secret of the test", "chronik.voter.replace.ms": 1000}


def new_place(bench):
    """Returns a node's data directory. An image is filled once, because a virtual machine's first
    access to memory is slow."""
    if not bench.o.limit:
        return f"{bench.folder()}/data"
    disk = bench.disk(int(4096 * bench.o.gigabytes), 0, "/dev/shm")
    with open(f"{disk.path}/touched", "wb") as file:
        for _ in range(int(3600 * bench.o.gigabytes)):
            file.write(b"x" * 2**20)
        os.fsync(file.fileno())
    os.unlink(file.name)
    bench.enter_context(limited(disk.device, bench.o.limit))
    return f"{disk.path}/data"


def filled_cluster(bench):
    cluster = bench.cluster(SETTINGS, data=lambda _: new_place(bench))
    cluster.make_topic(PULSE, 1)
    cluster.make_topic(BALLAST, PARTITIONS)
    records = wire.batch(bytes(900_000))
    leaders = {p: of["leader"] for p, of in cluster.partitions(BALLAST).items()}
    connections = {node: bench.enter_context(cluster.connect(node)) for node in cluster.nodes}
    for n in range(int(bench.o.gigabytes * 2**30 / len(records))):
        partition = n % PARTITIONS
        if error := wire.produce(connections[leaders[partition]], BALLAST, partition, records)[0]:
            raise Failed(f"filling the cluster failed with error {error}")
    return cluster


def is_whole(cluster, left=None):
    """All replicas are in sync, and none is on the node that has left."""
    return all(p["leader"] >= 0 and len(p["isr"]) == 3 and left not in p["replicas"]
               for topic in cluster.metadata(topics=[BALLAST, PULSE])["topics"].values()
               for p in topic.values())


def lose_disk(cluster, node):
    """The directory is only moved away, because deleting it would keep the shared disk busy."""
    cluster[node].kill()
    os.rename(cluster[node].directory, cluster[node].directory + ".lost")
    cluster[node].launch()
    return cluster[node].serves  # A node serves when its replicas are in sync.


# Each event begins, and returns a function that tells whether the event is over.

def quiet(_bench, _cluster):
    end = time.monotonic() + 10
    return lambda: time.monotonic() >= end


def disk(_, cluster):
    spared = cluster.wait_for_controller(), cluster.partitions(PULSE)[0]["leader"]
    return lose_disk(cluster, next(node for node in cluster.nodes if node not in spared))


def controller_disk(_, cluster):
    is_over = lose_disk(cluster, cluster.wait_for_controller())
    cluster.wait_for_controller()
    return is_over


def drain(bench, cluster, place):
    member = cluster[1].peers.split(",")[0].split("@")[1]
    new = Joiner(str(bench.work), "new", [member], bench.program, cluster[1].overrides)
    new.directory = place
    bench.adopt(new).start()
    cluster.nodes[new.id()] = new
    leaves = next(node for node in cluster.nodes
                  if node not in (new.id(), cluster.partitions(PULSE)[0]["leader"]))
    with cluster.connect(leaves) as connection:
        error, why = wire.set_broker_config(connection, str(leaves), "chronik.duty", "draining")
    if error:
        raise Failed(why)
    return lambda: is_whole(cluster, leaves)


def measure(event, bench, cluster):
    arguments = [new_place(bench)] if event is drain else []
    os.sync()  # Earlier writes would keep the disk busy.
    began, is_over = time.monotonic(), event(bench, cluster, *arguments)
    with bench.pulse(cluster, PULSE) as figures:
        wait_until(lambda: is_over() and is_whole(cluster), 3600, "the cluster is whole", 0.1)
        seconds = time.monotonic() - began
    return {**figures, "whole_s": seconds}


FIGURES = [("whole_s", "duration", "s"), "p50_us", "p99_us",
           ("longest_ms", "longest gap between acknowledgements", "ms")]
SUITE = Suite(__doc__, {
    name: Workload(title, partial(measure, event), FIGURES, needs_new_broker=True,
                   setup=filled_cluster)
    for name, title, event in (
        ("quiet", "no replicas move", quiet),
        ("disk", "a follower returns with an empty disk", disk),
        ("controller-disk", "the controller returns with an empty disk", controller_disk),
        ("drain", "a fourth node replaces a drained node", drain))
}, ("pulse",), runs=1, parameters={
    "gigabytes": (2.0, "on each node"),
    "limit": (0, "give each node an image in memory that accepts so many MB/s; requires root"),
})
