"""Scenarios of a cluster that nodes join while it runs. Each is a function of a test
(tests/system/cluster/run)."""

import concurrent.futures
import contextlib
import fcntl
import os
import shutil
import signal
import subprocess
import time

import groups
import wire
from broker import Failed, free_ports, wait_until
from cluster import Cluster
from joiner import Joiner

SECRET = {"chronik.cluster.secret": "a secret of the test"}


def joiner(test, name, members, overrides=None, node_id=None):
    return Joiner(test.work, name, members, test.options.binary, {**SECRET, **(overrides or {})},
                  test.options.io, node_id)


def members_of(cluster):
    """Where the nodes that were started first listen for others."""
    peers = next(iter(cluster.nodes.values())).peers
    return [entry.split("@")[1] for entry in peers.split(",")]


def join(test, n, members=None):
    """Starts `n` more nodes at once, which become nodes of the test's cluster."""
    cluster = test.cluster
    new = [joiner(test, "joiner.%d" % (len(cluster.nodes) + i), members or members_of(cluster))
           for i in range(n)]
    with concurrent.futures.ThreadPoolExecutor(n) as pool:
        list(pool.map(lambda node: node.start(), new))
    ids = sorted(node.id() for node in new)
    if ids != list(range(max(cluster.nodes) + 1, max(cluster.nodes) + 1 + n)):
        raise Failed("the new nodes got the ids %r" % ids)
    for node in new:
        cluster.nodes[node.id()] = node
        node.members = []  # from now on it knows its cluster
    return ids


def replicate(test, nodes, partitions=None):
    """Gives the topic's partitions replicas on these nodes, and waits until they are in sync."""
    cluster = test.cluster
    moves = {partition: [nodes[(partition + i) % len(nodes)] for i in range(len(nodes))]
             for partition in partitions or test.sent}
    with cluster.connect(cluster.running()[0]) as connection:
        errors = wire.reassign(connection, "topic", moves)
    if any(errors.values()):
        raise Failed("reassigning: %r" % errors)
    for node in cluster.running():
        wait_until(lambda: all(sorted(p["isr"]) == sorted(moves[i]) == sorted(p["replicas"])
                               for i, p in cluster.partitions("topic", node).items() if i in moves),
                   60, "the replicas are on %r, says node %d" % (nodes, node))


class Group:
    """A group whose member commits rising offsets."""

    def __init__(self, cluster):
        self.asked = groups.Coordinator(cluster, "group")
        self.me = self.asked.become_member()
        self.at = 0

    def go_on(self):
        self.at += 1
        error = self.asked.ask(groups.commit, "topic", 0, self.at, self.me)
        if error != groups.NONE or \
                self.asked.ask(groups.committed, "topic", 0) != (groups.NONE, self.at):
            raise Failed("the group cannot commit offset %d: error %d" % (self.at, error))


def one_becomes_three_becomes_five(test):
    """Under a producer and a group, with kills of a new node and of the first one."""
    test.cluster = cluster = Cluster(test.work, test.options.binary, ids=(1,), io=test.options.io,
                                     overrides={**SECRET, "group.initial.rebalance.delay.ms": 0})
    cluster.start()
    cluster.make_topic("topic", len(test.sent), 1)
    test.write()
    writer, group = test.writer(0), Group(cluster)
    for n in (2, 2):
        writer.wait_for_more()
        new = join(test, n)
        group.go_on()
        replicate(test, sorted(cluster.nodes))
        with cluster.connect(1) as connection:  # two voters, on the way there, tolerate no kill
            wait_until(lambda: len(wire.quorum(connection)[1]) >= 3, 30, "three nodes vote")
        for victim in (new[0], 1):
            cluster[victim].kill()
            if victim != 1:
                writer.wait_for_more()
            cluster.start([victim])
            cluster.wait_for_isr("topic", len(cluster.nodes), 60)
            group.go_on()
    test.note("longest gap between acknowledgements %.0f ms", writer.stop())
    test.write()
    test.check()


def whoever_feeds_a_new_node_may_die(test):
    """It goes on with another voter; and its partitions with those that live."""
    cluster = test.cluster
    for broker in cluster.nodes.values():
        broker.overrides.update(SECRET)
    test.begin()
    voters = list(cluster.nodes)
    new = join(test, 1)[0]
    for node in cluster.nodes:
        with cluster.connect(node) as connection:
            wait_until(lambda: wire.quorum(connection)[2].get(new, -1) > 0, 10,
                       "the new node is an observer with metadata, says node %d" % node)
            if sorted(wire.quorum(connection)[1]) != voters:
                raise Failed("other nodes vote than before")
    replicate(test, [new, *voters])
    for victim in voters:
        cluster[victim].kill()
        with cluster.connect(new) as connection:
            if wire.create_topic(connection, "without-%d" % victim, 1, 1) != 0:
                raise Failed("node %d cannot create a topic without node %d" % (new, victim))
        test.write(1)
        cluster.start([victim])
        cluster.wait_for_isr("topic", 4, 60)
    cluster[new].kill()
    wait_until(lambda: cluster.count_fenced() == 1, 20, "the new node is fenced")
    test.write(1)
    cluster.start([new])
    cluster.wait_for_isr("topic", 4, 60)
    cluster.kill_all()
    cluster.start()
    cluster.wait_for_isr("topic", 4, 60)
    test.write(1)
    test.check()


def who_cannot_join_hears_why(test):
    cluster = test.cluster
    for broker in cluster.nodes.values():
        broker.overrides.update(SECRET)
    cluster.start()
    members = members_of(cluster)

    joiner(test, "secret", members, {"chronik.cluster.secret": "another"}).ends_with(
        78, "the cluster secret differs")
    joiner(test, "cluster", members, {"cluster.id": "another"}).ends_with(
        78, "cluster.id, is of another cluster")
    joiner(test, "taken", members, node_id=2).ends_with(
        78, "node 2 runs, with another log directory")
    alone = joiner(test, "alone", [])
    alone.start()
    if "a new cluster, of this node alone; to join another one" not in alone.output():
        raise Failed("a node that forgot its flag does not say that it began a cluster")
    alone.kill()
    alone.members = members
    alone.ends_with(78, "[voter-outdated]")
    lost = joiner(test, "lost", ["127.0.0.1:%d" % free_ports(1)[0]])
    lost.launch()
    wait_until(lambda: "no member of the cluster answers at" in lost.output(), 30, "it says so")
    lost.members = members
    lost.kill()
    lost.start()
    cluster.nodes[lost.id()] = lost  # ended with the others
    if lost.id() != 4:
        raise Failed("the first node that joined has the id %d" % lost.id())


def a_node_without_its_flag_founds_nothing(test):
    """Killed at any moment of its first start, and started again with the flag or without."""
    cluster = test.cluster
    for broker in cluster.nodes.values():
        broker.overrides.update(SECRET)
    cluster.start()
    cluster_id = identity(cluster[1])
    node = joiner(test, "joiner", members_of(cluster))
    for ms in range(0, 40 * test.rounds(3), 10):
        shutil.rmtree(node.directory, ignore_errors=True)
        node.members = members_of(cluster)
        node.launch()
        with contextlib.suppress(subprocess.TimeoutExpired):
            node.process.wait(ms / 1000)
        node.kill()
        if os.path.exists(os.path.join(node.directory, "chronik-voters")):
            node.members = []
        node.start()
        if identity(node) != cluster_id:
            raise Failed("killed after %d ms, it is of another cluster" % ms)
        node.kill()
    cluster.nodes[node.id()] = node


def a_node_stops_while_it_saves_the_voters(test):
    """A file lease holds the write back until the node is about to exit."""
    test.cluster = Cluster(test.work, test.options.binary, ids=(1,), io=test.options.io,
                           overrides=SECRET)
    test.cluster.start()
    with joiner(test, "joiner", members_of(test.cluster)) as node:
        os.makedirs(node.directory)
        with open(os.path.join(node.directory, "chronik-voters.tmp"), "wb") as held:
            fcntl.fcntl(held, fcntl.F_SETSIG, signal.SIGURG)  # ignored by default
            fcntl.fcntl(held, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            node.launch()
            wait_until(lambda: fcntl.fcntl(held, fcntl.F_GETLEASE) == fcntl.F_UNLCK, 20,
                       "the node opens the file")
            node.process.terminate()
            wait_until(lambda: "stopped" in node.output(), 20, "the node stops")
            time.sleep(0.2)
        code = node.process.wait(60)
        if code != 0 or not os.path.exists(os.path.join(node.directory, "raft", "vote")):
            raise Failed("the exit code is %d, and the working directory has %r"
                         % (code, os.listdir(test.work)))


def identity(broker, key="cluster.id"):
    """What stands in the node's directory."""
    with open(os.path.join(broker.directory, "meta.properties"), encoding="ascii") as file:
        return next(line.strip() for line in file if line.startswith(key + "="))


ALL = [
    one_becomes_three_becomes_five,
    whoever_feeds_a_new_node_may_die,
    who_cannot_join_hears_why,
    a_node_without_its_flag_founds_nothing,
    a_node_stops_while_it_saves_the_voters,
]
