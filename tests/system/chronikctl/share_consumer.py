"""Scenarios with chronikctl's share consumer: acknowledgements, losses, and unfit queues."""

from __future__ import annotations

from broker import wait_until
from changes import expect_in
from cluster import Cluster
from queues import add_dead_letters, add_dlq, expect
from remedies import commands, follows, offered
from shell import DONE, MISUSED, Operator

JOBS = ["job-%d" % n for n in range(1200)]


def produce(operator: Operator, values: list[str], *flags: str) -> None:
    operator.type(("produce", "jobs", *flags), DONE, "".join(value + "\n" for value in values))


def take(operator: Operator, n: int, *flags: str) -> list[str]:
    return operator.run("queue", "consume", "jobs", "-g", "workers", "-n", str(n), "--idle", "60s",
                        *flags).split()


def letters(operator: Operator, n: int) -> list[str | None]:
    """The values of the dead letters, once there are so many."""
    wait_until(lambda: len(operator.read("queue", "dead-letters", "workers")) >= n, 60,
               "%d dead letters are written" % n, 0.1)
    return [row["value"] for row in operator.read("queue", "dead-letters", "workers")]


def wait_for_line(cluster: Cluster, line: str) -> None:
    wait_until(lambda: any(line in node.output() for node in cluster.nodes.values()), 60,
               "a node logs: " + line, 0.1)


def a_queue_is_consumed(operator: Operator, cluster: Cluster) -> None:
    def script(*flags: str) -> str:
        return operator.run("kafka-console-share-consumer.sh", "--bootstrap-server",
                            cluster[1].bootstrap, "--topic", "jobs", "--group", "workers",
                            "--max-messages", "1", "--property", "print.delivery=true", *flags)

    operator.run("topic", "create", "jobs", "-p", "3")
    add_dlq(operator, "workers")
    for partition in range(3):
        produce(operator, JOBS[partition::3], "-P", str(partition), "-z", "lz4")
    expect("each record once", sorted(take(operator, 7) + take(operator, 1193)), sorted(JOBS))
    produce(operator, ["bad"])
    expect("released", script("--release"), "Delivery:1\tbad\n")
    expect("rejected", script("--reject"), "Delivery:2\tbad\n")
    expect("the dead letter", letters(operator, 1), ["bad"])
    expect("left", operator.run("queue", "consume", "jobs", "-g", "workers", "--idle", "300ms"), "")
    expect("members", operator.read("group", "members", "workers"), [])
    operator.fail("queue", "consume", "jobs", code=MISUSED)
    operator.fail("queue", "consume", "jobs", "-g", "workers", "--acknowledge", "x", code=MISUSED)
    expect_in("chronikctl queue consume jobs -g workers",
              operator.fail("consume", "jobs", "-g", "workers"))


def a_lost_share_state_is_initialised_again(operator: Operator, cluster: Cluster) -> None:
    operator.run("topic", "create", "jobs", "-p", "1")
    add_dlq(operator, "workers")
    produce(operator, JOBS[:5])
    expect("before", take(operator, 3), JOBS[:3])
    operator.run("group", "alter", "workers", "share.auto.offset.reset=latest", "--yes")
    operator.run("topic", "trim", "jobs", "--before", "1", "--yes")
    operator.run("topic", "delete", "__share_group_state", "--yes")
    cluster[1].stop()
    cluster.start()
    expect("afterwards", take(operator, 4), JOBS[1:5])
    wait_for_line(cluster, "the state of a share partition was lost")


def records_that_replace_a_lost_tail_are_delivered(operator: Operator, cluster: Cluster) -> None:
    """The log grows past the group's start before the next fetch."""
    cluster.make_topic("jobs", 1, 2, {"min.insync.replicas": "1",
                                      "unclean.leader.election.enable": "true"})
    add_dlq(operator, "workers")
    produce(operator, JOBS[:10])
    expect("on both replicas", take(operator, 10), JOBS[:10])
    for topic in ("jobs", "dlq.jobs", "__consumer_offsets", "__share_group_state"):
        cluster.wait_for_isr(topic, 2 if topic == "jobs" else 3, 60)
    survivor, other = cluster.partitions("jobs")[0]["isr"]
    cluster[survivor].stop()
    cluster.wait_for_isr("jobs", 1, 60)
    produce(operator, JOBS[10:30])
    expect("on one replica", take(operator, 19), JOBS[10:29])
    take(operator, 1, "--acknowledge", "reject")
    wait_until(lambda: cluster.values("dlq.jobs", 0), 60, "the dead letter is written", 0.1)
    cluster[other].kill()
    cluster.start([survivor])
    wait_until(lambda: all(cluster.partitions("jobs", node)[0]["leader"] == survivor
                           for node in cluster.running()), 90, "an unclean election", 0.1)
    produce(operator, JOBS[100:150])
    expect("the new records", take(operator, 50), JOBS[100:150])
    wait_for_line(cluster, "a share group was ahead of the new leader's log")
    cluster.start([other])
    for topic in ("dlq.jobs", "__consumer_offsets"):
        cluster.wait_for_isr(topic, 3, 60)
    expect("the original of the dead letter", set(letters(operator, 1)), {None})


def only_the_rejected_record_is_replayed(operator: Operator, _: Cluster) -> None:
    """The second letter has only the headers that Apache Kafka writes."""
    operator.run("topic", "create", "jobs", "-p", "1")
    add_dlq(operator, "workers")
    produce(operator, ["failed"])
    take(operator, 1, "--acknowledge", "reject")
    add_dead_letters(operator, "workers", "jobs", [(0, None)])
    expect("the originals", letters(operator, 2), ["failed", "failed"])
    operator.run("topic", "delete", "jobs", "--yes")
    operator.run("topic", "create", "jobs", "-p", "1")
    produce(operator, ["pay"])
    expect_in("2 were skipped because their originals are deleted",
              operator.fail("queue", "replay", "workers", "--yes"))
    expect("the topic", operator.run("consume", "jobs", "--until", "latest"), "pay\n")


def a_compacted_queue_counts_only_what_it_keeps(operator: Operator, cluster: Cluster) -> None:
    def reject(n: int) -> int:
        take(operator, n, "--acknowledge", "reject")
        wait_until(lambda: operator.read("queue", "list")[0]["lag"] == 0, 60, "no lag", 0.1)
        return int(operator.read("queue", "list")[0]["dlq"])

    operator.run("topic", "create", "jobs", "-p", "1")
    add_dlq(operator, "workers")
    operator.run("topic", "alter", "dlq.jobs", "cleanup.policy=compact", "--yes")
    produce(operator, ["a", "b"])
    expect("letters without a copy", reject(2), 0)
    wait_for_line(cluster, "a compacted queue keeps no letter without key and value")
    operator.run("group", "alter", "workers", "errors.deadletterqueue.copy.record.enable=true",
                 "--yes")
    produce(operator, ['{"value":"c"}', '{"key":"k","value":"d"}', '{"key":"k"}'], "--json")
    expect("copies", (reject(3), letters(operator, 1)), (1, ["d"]))


@follows("CREATE_QUEUE", "ENABLE_QUEUE", "KEEP_LETTERS")
def remedies_mend_a_dead_letter_queue(operator: Operator, _: Cluster) -> None:
    def name_queue() -> str:
        return operator.fail("group", "alter", "workers", "errors.deadletterqueue.topic.name=dlq.a",
                             "--yes", "--json", code=DONE)

    def status() -> list[list[str]]:
        return commands(operator.checks().get("dead-letters", {"commands": []}))

    def warning() -> list[list[str]]:
        return offered(name_queue())

    def refusal() -> list[list[str]]:
        return offered(operator.fail("queue", "dead-letters", "workers", "--json"))

    operator.run(*warning()[0])
    for damage, advisers in (
            (("delete",), (status, refusal)),
            (("alter", "--unset", "errors.deadletterqueue.group.enable"), (status, warning)),
            (("alter", "-s", "cleanup.policy=compact"), (status,))):
        for adviser in advisers:
            operator.run("topic", *damage, "dlq.a", "--yes")
            expect_in("warning: dlq.a", name_queue())
            operator.run(*adviser()[0])
            expect("after the remedy", (status(), name_queue()), ([], ""))


ON_ONE_NODE = [a_lost_share_state_is_initialised_again, only_the_rejected_record_is_replayed,
               a_compacted_queue_counts_only_what_it_keeps, remedies_mend_a_dead_letter_queue]
ON_THREE_NODES = [a_queue_is_consumed, records_that_replace_a_lost_tail_are_delivered]
