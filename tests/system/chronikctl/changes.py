"""Scenarios with changes of topics, settings and rights: their previews, warnings and remedies."""

from __future__ import annotations

from collections import Counter

from broker import Failed, wait_until
from cluster import Cluster
from queues import expect
from shell import DONE, MISUSED, Operator, commit


def expect_in(wanted: str, message: str) -> None:
    if wanted not in message:
        raise Failed("'%s' is missing from: %s" % (wanted, message))


def the_replication_factor_is_changed(operator: Operator, cluster: Cluster) -> None:
    def resize(topic: str, factor: int) -> list[list[int]]:
        def replicas(node: int) -> list[list[int]]:
            rows = operator.read("topic", "describe", topic, "-b", cluster[node].bootstrap)
            return [row["replicas"] for row in rows]

        operator.run("topic", "alter", topic, "--replicas", str(factor), "--yes")
        wait_until(lambda: all(len(nodes) == factor for node in cluster.running()
                               for nodes in replicas(node)), 60, "all nodes know the replicas", 0.1)
        cluster.wait_for_isr(topic, factor, 60)
        return replicas(1)

    for topic in ("orders", "solo"):
        cluster.make_topic(topic, 6, 1)
    operator.type(("produce", "orders", "-P", "0"), DONE, "a\nb\n")
    commit(cluster, "billing", "orders", 1)
    operator.fail("topic", "alter", "orders", "-r", "3", code=MISUSED)
    operator.fail("topic", "alter", "orders", "-r", "3", "retention=1d", "--yes", code=MISUSED)
    expect_in("too few nodes", operator.fail("topic", "alter", "orders", "-r", "4", "--yes"))
    expect_in("--replicas 3 avoids that",
              operator.fail("topic", "alter", "orders", "-r", "2", "--plan", code=DONE))
    load = Counter(node for nodes in resize("orders", 2) for node in nodes)
    expect("each node has about its share", max(load.values()) - min(load.values()) <= 2, True)
    resize("orders", 3)
    expect("a repetition", operator.read("topic", "alter", "orders", "-r", "3", "--yes"), [])
    resize("__consumer_offsets", 1)
    resize("__consumer_offsets", 3)
    expect("the offset", operator.read("group", "describe", "billing")[0]["committed"], 1)

    cluster[3].stop()
    cluster.wait_for([1, 2])
    cluster.wait_for_isr("orders", 2, 60)
    expect("the replicas in sync stay", [sorted(nodes) for nodes in resize("orders", 2)],
           [[1, 2]] * 6)
    expect_in("has no leader", operator.fail("topic", "alter", "solo", "-r", "2", "--yes"))
    expect("the records", operator.run("consume", "orders", "--until", "latest"), "a\nb\n")


ON_THREE_NODES = [the_replication_factor_is_changed]
