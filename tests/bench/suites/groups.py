"""Measures how long consumer groups need to recover.

share    One group has a member for each partition. All members join at once, one leaves, and one
         vanishes, so that its session of 6 s must expire. Then the members commit in a closed loop.
survive  Groups of two members commit, and each run kills the next of three nodes.
aged     The groups commit 100 partitions each, as fast as three nodes allow. Then a coordinator is
         killed, and finally all nodes restart.

Classic members learn of changes from a heartbeat every 500 ms. With --consumer, the broker tells
the members how often to send heartbeats."""
import statistics
import time

import groups
import wire
from broker import Failed
from comparison.bench import finish
from comparison.declarations import Suite, Workload
from instruments import parse

TOPIC = "groups"


def settings(bench):
    return {"group.initial.rebalance.delay.ms": bench.o.delay_ms,
            "group.consumer.session.timeout.ms": 6000,
            "group.consumer.min.session.timeout.ms": 6000}


def start_members(bench, mode, nodes, *numbers):
    return bench.spawn(bench.tools.path("groups"), *["--consumer"] * bench.o.consumer, mode,
                       nodes.bootstrap, TOPIC, *map(str, numbers))


def figures_of(members):
    line = parse(finish(members, timeout=300))
    if line["lost"]:
        raise Failed(f"commits were lost: {line}")
    return line


def share(bench, nodes):
    """The first of two rounds warms the broker up."""
    o = bench.o
    return [figures_of(start_members(bench, "share", nodes, o.members, o.members, o.ms))
            for _ in range(1 if o.quick else 2)][-1]


def share_on_one_node(bench):
    node = bench.node(settings(bench))
    with wire.connect(node.bootstrap) as connection:
        if error := wire.create_topic(connection, TOPIC, bench.o.members, 1):
            raise Failed(f"creating the topic failed with error {error}")
    time.sleep(1)
    return share(bench, node)


def cluster_with_topic(bench, partitions=4):
    cluster = bench.cluster(settings(bench))
    cluster.make_topic(TOPIC, partitions)
    return cluster


def share_on_three_nodes(bench):
    return share(bench, cluster_with_topic(bench, bench.o.members))


def survive(bench, cluster):
    victim = 1 + (bench.run - 1) % 3
    members = start_members(bench, "survive", cluster, 4, 2, bench.o.groups)
    if members.stdout.readline() != "ready\n":
        raise Failed("the groups did not become ready")
    cluster[victim].kill()
    time.sleep(3)
    members.terminate()
    line = figures_of(members)
    cluster.start([victim])
    for topic in TOPIC, "__consumer_offsets":
        cluster.wait_for_isr(topic, 3)
    gaps = [float(gap) for gap in line["gaps_ms"].split(",") if gap]
    return {**line, "moved": len(gaps),
            **({"gap_ms": statistics.median(gaps), "gap_max_ms": max(gaps)} if gaps else {})}


def commit_all(coordinators, n_commits):
    """Returns the offset that each group has committed last."""
    partitions, depth = 100, 100
    rounds = max(1, n_commits // (partitions * depth * len(coordinators)))
    for offset in range(1, rounds + 1):
        for coordinator in coordinators:
            if error := coordinator.ask(groups.commit_often, TOPIC, partitions, offset, depth):
                raise Failed(f"a commit failed with error {error}")
    return rounds


def aged(bench):
    def recovery(event):
        began = time.monotonic()
        for coordinator in coordinators:
            found = coordinator.ask(groups.committed, TOPIC, 0, seconds=300)
            if found != (groups.NONE, offset):
                raise Failed(f"{coordinator.group} committed {offset}, and found {found}")
        return {f"{event}_ms": (time.monotonic() - began) * 1000, f"{event}_records": sum(
            cluster[node].metrics()["chronikd_coordinator_loaded_records_total"]
            for node in cluster.running())}

    cluster = bench.cluster()
    cluster.make_topic(TOPIC, 100)
    coordinators = [groups.Coordinator(cluster, f"group-{i}") for i in range(bench.o.groups)]
    began = time.monotonic()
    offset = commit_all(coordinators, bench.o.commits)
    commits_s = bench.o.commits / (time.monotonic() - began)
    cluster[coordinators[0].node].kill()
    failover = recovery("failover")
    cluster.kill_all()
    cluster.start()
    return {"commits_s": commits_s, **failover, **recovery("restart")}


COMMITS = ("commits_s", "throughput", "commits/s")
SHARING = [("join_ms", "rebalance when all join", "ms"),
           ("leave_ms", "rebalance when one leaves", "ms"),
           ("vanish_ms", "rebalance when one vanishes", "ms"), COMMITS,
           *((f"commit_{name}_us", f"commit latency, {name}", "ms") for name in ("p50", "p99"))]
SUITE = Suite(__doc__, {
    "share-1": Workload("one group on one node", share_on_one_node, SHARING, runs=3),
    "share-3": Workload("one group on three nodes", share_on_three_nodes, SHARING, runs=3,
                        with_kafka=False),
    "survive": Workload("the longest gap between commits when a node is killed", survive, [
        ("gap_ms", "median of the groups whose coordinator moved", "ms"),
        ("gap_max_ms", "maximum of those groups", "ms"),
        ("others_ms", "maximum of the other groups", "ms"), ("moved", "moved", "groups"),
    ], with_kafka=False, setup=cluster_with_topic, runs=6),
    "aged": Workload("the time until all groups know their offsets, after many commits", aged, [
        ("failover_ms", "failover", "ms"), ("failover_records", "replayed in it", "records"),
        ("restart_ms", "restart", "ms"), ("restart_records", "replayed in it", "records"), COMMITS,
    ], with_kafka=False, runs=1),
}, ("groups",), runs=None, sets={"share": "share-1 share-3"}, parameters={
    "consumer": (False, "the members use the protocol of KIP-848"),
    "members": (100, "and partitions, of share"),
    "groups": (50, "of survive and aged"),
    "commits": (15_000_000, "of aged"),
    "ms": (5000, "the duration of the commits of share"),
    "delay_ms": (0, "group.initial.rebalance.delay.ms of the brokers"),
}, quick={"runs": 1, "members": 5, "groups": 5, "ms": 200, "commits": 50000}, with_kafka=True,
    takes_part=lambda o, name, _: not (o.quick and name == "share-3"))
