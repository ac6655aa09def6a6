"""Scenarios with changes of topics, settings and rights: their previews, warnings and remedies."""

from __future__ import annotations

import os
import struct
from collections import Counter

import wire
from broker import Chronikd, wait_until
from checks import expect_in
from cluster import Cluster
from queues import expect
from shell import DONE, MISUSED, UNREACHED, Operator, commit

DENIED, MISCONFIGURED = 77, 78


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
    wait_until(lambda: all(3 not in cluster.metadata(node)["brokers"] for node in (1, 2)), 60,
               "node 3 is fenced", 0.1)
    cluster.wait_for_isr("orders", 2, 60)
    expect("the replicas in sync stay", [sorted(nodes) for nodes in resize("orders", 2)],
           [[1, 2]] * 6)
    expect_in("has no leader", operator.fail("topic", "alter", "solo", "-r", "2", "--yes"))
    expect("the records", operator.run("consume", "orders", "--until", "latest"), "a\nb\n")


def previews_show_consequences(operator: Operator, cluster: Cluster) -> None:
    operator.run("topic", "create", "orders", "min.insync.replicas=2", "retention=1d")
    commit(cluster, "billing", "orders", 0)
    for change in (("delete",), ("alter", "-s", "cleanup.policy=delete")):
        expect_in("loses the committed offsets of all groups",
                  operator.fail("topic", *change, "__consumer_offsets", "--plan", code=DONE))
        said = operator.fail("topic", *change, "orders", "--plan", code=DONE)
        expect("another topic", [" ".join(line.split()[:3]) for line in said.splitlines()],
               ["The records are", "No use of", "Clients are known"]
               if change == ("delete",) else [])
    for name in ("min.insync.replicas", "retention.ms"):
        preview, = operator.read("topic", "alter", "orders", "--unset", name, "--yes")
        result, = operator.read("config", "list", name, "--topic", "orders")
        expect(name, preview["then"], result["value"])


def refusals_name_the_remedy(operator: Operator, cluster: Cluster) -> None:
    expect_in("each replica needs a node of its own, and the cluster has 1",
              operator.fail("topic", "create", "orders", "-r", "3"))
    operator.run("topic", "create", "orders")
    expect_in("as in 7d or 7G", operator.fail("topic", "alter", "orders", "retention=7", "--yes"))
    expect_in("use log.retention.ms, which needs no restart",
              operator.fail("config", "alter", "log.retention.hours=24", "--yes"))
    operator.run("config", "alter", "log.retention.ms=1d", "--yes")
    expect_in("not the HTTP port",
              operator.fail("topic", "list", "-b", "127.0.0.1:%d" % cluster[1].admin_port,
                            "--timeout", "300ms", code=UNREACHED))
    with cluster.connect(1) as connection:
        header = struct.pack(">hhi", 0, 2, 1) + wire.string("producer-1")
        connection.sendall(struct.pack(">i", len(header)) + header)
        wait_until(lambda: "client_id=producer-1" in cluster[1].output(), 60, "it is logged")
    expect_in("produce v2 is too old", cluster[1].output())


def nodes_without_the_bucket_are_named(operator: Operator, cluster: Cluster) -> None:
    bucket = os.path.join(operator.home, "bucket")
    os.mkdir(bucket)
    cluster[1].stop()
    cluster[1].overrides["chronik.remote"] = "file://" + bucket
    cluster.start([1])
    wait_until(lambda: "it is missing on node 2, node 3." in
               operator.fail("topic", "create", "orders", "remote.storage.enable=true"), 60,
               "the refusal names the nodes", 0.2)


def secure(operator: Operator, cluster: Cluster) -> tuple[tuple[str, str], tuple[str, str]]:
    """Replaces the node with a secured node. Returns the flags of the users admin and app."""
    cluster[1].stop()
    node = cluster.nodes[1] = Chronikd(operator.home + "/secure", operator.home, cluster[1].binary)
    node.flags = ["--secure"]
    node.start()
    wait_until(lambda: "its first user" in node.output(), 60, "there is a user")
    del operator.environment["CHRONIK_BROKERS"]
    admin = ("--command-config", node.directory + "/admin.properties")
    app = ("--command-config", "app.properties")
    with open(operator.home + "/password", "w", encoding="ascii") as file:
        file.write("a password of the test\n")
    operator.run(*admin, "user", "create", "app", "--password-file", "password")
    operator.run(*admin, "client-config", "--user", "app", "--password-file", "password", app[1])
    return admin, app


def dead_letters_go_only_where_the_user_may_write(operator: Operator, cluster: Cluster) -> None:
    admin, app = secure(operator, cluster)
    alter = ("group", "alter", "workers", "--yes")
    name, copy = "errors.deadletterqueue.topic.name=", "errors.deadletterqueue.copy.record.enable="
    operator.run(*admin, "acl", "allow", "app", "all", "group", "workers")
    operator.run(*admin, "acl", "allow", "app", "write", "topic", "dlq.app.*")
    for topic in ("dlq.pay.jobs", " dlq.pay.jobs"):
        expect_in("pay.jobs needs Write", operator.fail(*app, *alter, name + topic, code=DENIED))
    operator.run(*app, *alter, name + "dlq.app.jobs", copy + "true")
    operator.run(*admin, *alter, name + "dlq.pay.jobs", copy + "false")
    operator.run(*app, *alter, name + "dlq.pay.jobs", copy + "false")  # what the group has
    expect_in("dlq.pay.jobs needs Write", operator.fail(*app, *alter, copy + "True", code=DENIED))
    operator.run(*app, *alter, name)
    operator.run(*admin, "config", "alter", "--yes",
                 "errors.deadletterqueue.auto.create.topics.enable=true")
    for mode in ("--yes", "--plan"):
        expect_in("dlq.app.new needs Create",
                  operator.fail(*app, *alter[:-1], mode, name + "dlq.app.new", code=DENIED))
    operator.run(*admin, "topic", "create", "dlq.app.old")
    operator.run(*app, *alter, name + "dlq.app.old")
    operator.run(*admin, "acl", "allow", "app", "create", "topic", "dlq.app.*")
    operator.run(*app, *alter, name + "dlq.app.new")


def users_and_denials_are_explained(operator: Operator, cluster: Cluster) -> None:
    admin, app = secure(operator, cluster)
    node = cluster[1]
    operator.run(*admin, "topic", "create", "orders")

    expect_in("app needs write on the topic", operator.fail(*app, "produce", "orders", code=DENIED))
    wait_until(lambda: "a producer write, which include describe" in node.output(), 60,
               "the log names the rights")
    rule = ("write", "topic", "orders")
    expect_in("there is no user ap ", operator.fail(*admin, "acl", "allow", "ap", *rule, code=DONE))
    expect("a known user", operator.fail(*admin, "acl", "allow", "app", *rule, code=DONE), "")
    operator.type((*app, "produce", "orders"), DONE, "a\n")

    consume = (*app, "consume", "orders", "-g", "billing", "-n", "1")
    operator.run(*admin, "acl", "allow", "app", "read", "topic", "orders")
    expect_in("app needs read on the group", operator.fail(*consume, code=DENIED))
    wait_until(lambda: "a member needs read, which includes describe" in node.output(), 60,
               "the log names the right on the group")
    operator.run(*admin, "acl", "allow", "app", "read", "group", "billing")
    expect("with that right", operator.run(*consume), "a\n")

    warnings = operator.fail(*admin, "user", "delete", "admin", "--plan", code=DONE)
    expect_in("you are logged in as admin", warnings)
    expect_in("no super user is left", warnings)
    warnings = operator.fail(*admin, "user", "delete", "app", "--plan", code=DONE)
    expect("another user", [line for line in warnings.splitlines() if "warning" in line],
           ["warning: the password of app has been used, by these clients:"])


def top_counts_all_partitions_but_not_itself(operator: Operator, cluster: Cluster) -> None:
    operator.run("topic", "create", "orders", "-p", "2")
    commit(cluster, "billing", "orders", 0)
    screen = operator.run("top", "--once")
    expect_in("%d partitions" % operator.read("node", "list")[0]["leaders"], screen)
    expect("top is listed", "\nchronikctl " in screen, False)


def a_read_only_profile_refuses_changes(operator: Operator, cluster: Cluster) -> None:
    path = os.path.join(operator.home, "guarded.properties")

    def profile(value: str) -> tuple[str, ...]:
        with open(path, "w", encoding="ascii") as file:
            file.write("node.id=1\ncontroller.listener.names=C\nlisteners=C://localhost:9093\n"
                       "log.dirs=%s\nchronikctl.read.only=%s\n" % (cluster[1].directory, value))
        return "--bootstrap-server", cluster[1].bootstrap, "--command-config", path

    cluster.make_topic("orders", 1, 1)
    delete = ("topic", "delete", "orders", "--yes")
    for value in ("true", "True", "TRUE \r"):
        expect_in("nothing is changed", operator.fail(*delete, *profile(value), code=DENIED))
    for value in ("yes", "1", "true # production"):
        expect_in("true or false", operator.fail(*delete, *profile(value), code=MISCONFIGURED))
    expect_in("nothing is changed",
              operator.fail("kafka-metadata-quorum", *profile("true"), "add-controller"))
    operator.run("topic", "create", "planned", "--plan", *profile("true"))
    operator.fail("topic", "describe", "planned")
    operator.run(*delete, *profile("False"))


ON_ONE_NODE = [a_read_only_profile_refuses_changes, dead_letters_go_only_where_the_user_may_write,
               previews_show_consequences, refusals_name_the_remedy,
               users_and_denials_are_explained, top_counts_all_partitions_but_not_itself]
ON_THREE_NODES = [the_replication_factor_is_changed, nodes_without_the_bucket_are_named]
