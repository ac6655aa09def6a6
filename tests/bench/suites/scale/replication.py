"""Replication among three nodes: with very many partitions, and far apart."""
import time

import wire
from broker import Failed, free_ports, wait_until
from comparison.declarations import at_least, at_most
from instruments import memory_mb
from suites.scale.relay import Relay
from suites.scale.sizes import sized

TERM = "kafka_server_raftmetrics_current_epoch"
REPLICAS = "kafka_server_replicamanager_"
TOPIC_PARTITIONS = 1000


def term(cluster):
    return max(cluster[node].metrics()[TERM] for node in cluster.running())


def wait_for_sum(cluster, nodes, gauge, n):
    wait_until(lambda: sum(cluster[node].metrics()[REPLICAS + gauge] for node in nodes) >= n,
               30, f"{gauge} reaches {n}", pause=0.5)


def seconds_until_ready(cluster, node):
    began = time.monotonic()
    cluster.start([node])
    return time.monotonic() - began


def create(cluster, topic, partitions):
    with cluster.connect(1) as connection:
        if error := wire.create_topic(connection, topic, partitions, 3):
            raise Failed(f"topic {topic}: error {error}")


def death_and_return(bench, partitions):
    """The node is not the controller. Its return ends when it has its leaderships back."""
    cluster = bench.cluster(clocked=True)
    for i in range(partitions // TOPIC_PARTITIONS):
        create(cluster, f"t{i}", TOPIC_PARTITIONS)
    wait_for_sum(cluster, cluster.nodes, "leadercount", partitions)
    victim = cluster.wait_for_controller() % 3 + 1
    others = set(cluster.nodes) - {victim}
    led, first_term = cluster[victim].metrics()[REPLICAS + "leadercount"], term(cluster)
    line = {"kb": memory_mb(cluster[victim].pid()) * 1024 / partitions}
    bench.longest_turn_ms()

    cluster[victim].kill()
    wait_for_sum(cluster, others, "underreplicatedpartitions", partitions)
    wait_for_sum(cluster, others, "leadercount", partitions)
    line["death_ms"] = bench.longest_turn_ms()

    line["ready_s"] = seconds_until_ready(cluster, victim)
    line["start_ms"] = bench.longest_turn_ms(cluster[victim])
    wait_for_sum(cluster, [victim], "leadercount", led)
    line["return_ms"] = bench.longest_turn_ms()
    return {**line, "elections": term(cluster) - first_term}


def distant_cluster(bench, round_trip_ms):
    """The nodes reach each other through relays; clients reach them directly."""
    cluster = bench.cluster(start=False)
    for voter, port in zip(cluster[1].peers.split(","), free_ports(3)):
        node = cluster[int(voter.partition("@")[0])]
        node.overrides.update({
            "listeners": f"PLAINTEXT://{node.bootstrap},CONTROLLER://127.0.0.1:{port}",
            "controller.listener.names": "CONTROLLER"})
        bench.enter_context(Relay(int(voter.rpartition(":")[2]), port, round_trip_ms / 2000))
    cluster.start()
    return cluster


def catching_up(bench, round_trip_ms):
    """Producers have five batches of 1 MB in flight, as Kafka's have at most."""
    def produce(topic, partitions, **flags):
        return bench.load(cluster[leader], "produce", topic=topic, partitions=partitions,
                          connections=partitions, size=1000, records=1000, inflight=5,
                          ms=500 if bench.o.quick else 3000, **flags)

    def copied_bytes():
        name = "kafka_server_brokertopicmetrics_replicationbytesin_total"
        return cluster[victim].metrics().get(name, 0)

    cluster = distant_cluster(bench, round_trip_ms)
    leader = cluster.wait_for_controller()
    victim, third = set(cluster.nodes) - {leader}
    create(cluster, "one", [[leader, third, victim]])
    create(cluster, "eight", [[leader, victim]] * 8)
    cluster.wait_for_isr("one", 3)
    in_sync = produce("one", 1, acks=-1)["mb_s"]

    cluster[victim].stop()
    with cluster.connect(leader) as connection:
        wire.set_config(connection, 2, "eight", "min.insync.replicas", "1")
    cluster.wait_for_isr("eight", 1)
    behind = produce("eight", 8, rate=200)["acked_records"] * 1000
    cluster[victim].launch()
    wait_until(copied_bytes, 30, "the follower begins to copy", pause=0.05)
    began = time.monotonic()
    wait_until(lambda: copied_bytes() >= behind, 60, "the follower has caught up", pause=0.05)
    rate = behind / 1e6 / (time.monotonic() - began)
    return {"in_sync": in_sync, "catching_up": rate, "ratio": rate / in_sync}


def election(bench, round_trip_ms):
    cluster = distant_cluster(bench, round_trip_ms)
    terms, pauses = [], []
    for _ in range(1 if bench.o.quick else 5):
        victim, first_term = cluster.wait_for_controller(), term(cluster)
        began = time.monotonic()
        cluster[victim].kill()
        wait_until(lambda: cluster.controller() in cluster.running(), 20, "a new controller")
        pauses.append((time.monotonic() - began) * 1000)
        cluster.start([victim])
        terms.append(term(cluster) - first_term)
    return {"terms": max(terms), "pause_ms": max(pauses)}


WORKLOADS = {
    "return": sized(
        "one of three nodes dies and returns", death_and_return, "empty partitions",
        (10_000, 100_000), (1000, 5000),
        [("death_ms", "longest turn at its death", "ms", at_most(25)),
         ("return_ms", "longest turn at its return", "ms", at_most(25)),
         ("start_ms", "its own longest turn until it is ready", "ms"),
         ("elections", "changes of the controller", "elections", at_most(0)),
         ("ready_s", "time until the node is ready", "s", at_most(2)),
         ("kb", "a node's memory for each replica", "KB")]),
    "catch-up": sized(
        "a distant follower catches up", catching_up, "ms of round trip", (8, 80), (8, 80),
        [("in_sync", "one partition in sync", "MB/s"),
         ("catching_up", "catching up with one leader", "MB/s"),
         ("ratio", "the second rate, relative to the first", "times", at_least(1.5))]),
    "election": sized(
        "the controller of distant nodes dies five times", election, "ms of round trip", (8, 80),
        (8, 80), [("terms", "most Raft terms for an election", "terms", at_most(2)),
                  ("pause_ms", "longest time without a controller", "ms")]),
}
