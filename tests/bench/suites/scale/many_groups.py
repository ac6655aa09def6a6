"""One node coordinates many groups with one offset each; then another node takes them over."""
import struct

import groups
import wire
from broker import wait_until
from comparison.declarations import at_most
from suites.scale.sizes import sized

OFFSETS = "__consumer_offsets"
OFFSET_COMMIT, LIST_GROUPS, DELETE_TOPICS = 8, 16, 20
CONNECTIONS = 250  # each has one commit under way


def count_groups(cluster, node):
    """By ListGroups v0; None while the node loads."""
    with cluster.connect(node) as connection:
        error, n = wire.Reader(wire.request(connection, LIST_GROUPS, 0, b"")).take("hi")
    return None if error else n


def wait_for_groups(cluster, node, n):
    wait_until(lambda: count_groups(cluster, node) == n, 60, f"node {node} has {n} groups", 0.3)


def move_coordinators(cluster, connection, replicas):
    def have_moved():
        wire.elect_preferred(connection)
        return all(p["leader"] == replicas[0] and p["replicas"] == replicas
                   for node in replicas for p in cluster.partitions(OFFSETS, node).values())

    wire.reassign(connection, OFFSETS, dict.fromkeys(cluster.partitions(OFFSETS), replicas))
    wait_until(have_moved, 60, "the coordinators move", 0.1)


def commit_offsets(connections, n):
    """By OffsetCommit v2."""
    head = struct.pack(">hhih", OFFSET_COMMIT, 2, 7, 0)
    tail = struct.pack(">ihqi", -1, 0, -1, 1) + wire.string("t") + struct.pack(">iiqh", 1, 0, 0, 0)
    reply_bytes = 25  # the last two are the error

    def commit_all(numbers):
        for i, connection in zip(numbers, connections):
            connection.sendall(groups.data(head + wire.string(f"group-{i}") + tail))
        replies = [wire.read_exactly(c, reply_bytes) for c in connections[:len(numbers)]]
        return all(reply.endswith(b"\0\0") for reply in replies)

    for first in range(0, n, len(connections)):
        wait_until(lambda: commit_all(range(first, n)[:len(connections)]), 30, "commits succeed")


def many_groups(bench, n):
    cluster = bench.cluster({"offsets.topic.replication.factor": 2}, clocked=True)
    cluster.make_topic("t", 1, 2)
    connection = bench.enter_context(cluster.connect(1))
    wait_until(lambda: groups.find_coordinator(connection, "g")[0] == 0, 30, "a coordinator")
    cluster.wait_for_isr(OFFSETS, 2)
    move_coordinators(cluster, connection, [1, 2])
    wait_for_groups(cluster, 1, 0)
    connections = [bench.enter_context(cluster.connect(1)) for _ in range(CONNECTIONS)]
    bench.longest_turn_ms()

    commit_offsets(connections, n)
    turns = {"commit": bench.longest_turn_ms()}
    wait_for_groups(cluster, 1, n)
    turns["list"] = bench.longest_turn_ms()
    wait_until(lambda: cluster[1].get("/metrics")[1].count("\nkafka_consumergroup_members{") == n,
               30, "a scrape has all groups")
    wait_for_groups(cluster, 2, 0)  # the page is freed meanwhile
    turns["scrape"] = bench.longest_turn_ms()

    move_coordinators(cluster, connection, [2, 1])
    wait_for_groups(cluster, 2, n)
    turns["unload"], turns["load"] = (bench.longest_turn_ms(cluster[node]) for node in (1, 2))

    # The pass that expires offsets also deletes those of a deleted topic, and then their groups.
    wire.request(connection, DELETE_TOPICS, 1,
                 struct.pack(">i", 1) + wire.string("t") + struct.pack(">i", 10000))
    wait_for_groups(cluster, 2, 0)
    return {**turns, "expiry": bench.longest_turn_ms()}


WORKLOADS = {
    "groups": sized(
        "the longest turn of a coordinator with many groups", many_groups, "groups",
        (10000, 100000), (100, 1000), [(key, title, "ms", at_most(10)) for key, title in (
            ("commit", "first commits"), ("list", "ListGroups"), ("scrape", "a scrape"),
            ("unload", "unloading"), ("load", "loading"), ("expiry", "expiry"))]),
}
