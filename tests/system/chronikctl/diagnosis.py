"""Scenarios for finding out what happened: events, bundles, rebalances, clients and profiles."""

from __future__ import annotations

import json
import pathlib
import re
import struct
import tarfile
import time

import groups
import wire
from broker import Chronikd, Failed, wait_until
from checks import has as contains
from cluster import Cluster
from remedies import follows
from shell import DONE, MISUSED, UNREACHED, Operator, commit
from tiered import same
from usability import compact, heartbeat


def bundle_file(operator: Operator, name: str) -> str:
    operator.run("bundle", "bundle.tar")
    with tarfile.open(operator.home + "/bundle.tar") as tar:
        file = tar.extractfile("chronikctl-bundle/" + name)
        return file.read().decode() if file else ""


def a_bundle_needs_no_http_listener(operator: Operator, cluster: Cluster) -> None:
    cluster[1].stop()
    cluster[1].overrides["chronik.admin.listener"] = ""
    cluster[1].launch()
    wait_until(lambda: "] serving " in cluster[1].output(), 60, "the node serves")
    operator.run("topic", "create", "orders")
    operator.type(("produce", "orders"), DONE, "a\n")
    contains(bundle_file(operator, "node-1/metrics.txt"), 'topic="orders"')
    wait_until(lambda: "serving" in bundle_file(operator, "node-1/readyz.txt"), 60,
               "the bundle has the node's readiness")


def events_are_searched_and_exported(operator: Operator, _: Cluster) -> None:
    def found(*words: str) -> list[str]:
        return [row["resource"] for row in operator.read("events", *words)]

    name = "evil\x1b[2J\x9b0m\x7f\n£"
    operator.run("topic", "create", "orders")
    operator.run("topic", "delete", "orders", "--yes")
    operator.run("acl", "allow", "alice", "read", "group", name)
    many = ["g%03d" % i for i in range(600)]  # more than one page
    for at in range(0, len(many), 50):
        operator.run("acl", "allow", "--user", "alice", "--operation", "read",
                     *("--group=" + group for group in many[at:at + 50]))
    same(found("--action", "create_acls", "--all")[1:], many)
    same(found("--action", "create_acls"), many[-100:])
    contains(operator.fail("events", code=DONE), "Only the newest 100 events")
    same(found("--action", "create_acls", "-n", "2"), many[-2:])
    same(found("--action", "delete_*"), ["orders"])
    same(len(found("evil")), 1)
    same(found("--filter", "action=delete_topics"), ["orders"])
    event, = operator.read("events", "ORDERS", "delete")
    same((event["principal"], event["address"]), ("User:ANONYMOUS", "127.0.0.1"))
    for flag, matching, other in (
            ("--user", "ANON*", "U*"), ("--user", "User:ANONYMOUS", "alice"),
            ("--resource", "topic:ord*", "group:orders"), ("--resource", "orders", "t*"),
            ("--outcome", "ok", "refusal"), ("--outcome", "change", "DENIED"),
            ("--since", event["time"], str(event["timestamp"] + 1)),
            ("--until", str(event["timestamp"] + 1), event["time"]),
            ("--since", "2h", "2200-01-01"), ("--until", "2200-01-01", "2h")):
        same([found("delete_topics", flag, value) for value in (matching, other)],
             [["orders"], []], flag)
    contains(operator.fail("events", "--since", "soon", code=MISUSED), "takes an age")
    for layout in ("--wide", "--json", "--yaml"):
        for words in (("events", "evil"), ("acl", "list")):
            printed = operator.run(*words, layout)
            contains(printed, "£")
            same(re.findall("[\x1b\x9b\x7f]|\n£", printed), [], layout)
    same(any(name in row.values() for row in operator.read("acl", "list")), True)
    same(event in map(json.loads, bundle_file(operator, "events.json").splitlines()), True)


@follows("CORRECT_ACL")
def an_acl_that_cannot_match_is_reported(operator: Operator, _: Cluster) -> None:
    rule = ("all", "topic", "payroll")
    warning = ('the ACL "user:carl deny all topic payroll" denies nothing, because a principal '
               "begins with User: or Group:, as in User:carl")
    contains(operator.fail("acl", "deny", "user:carl", *rule, code=DONE), "warning: " + warning)
    with open(operator.home + "/acls.yaml", "w", encoding="ascii") as file:
        file.write("acls:\n- {principal: 'user:carl', deny: all, topic: payroll}\n"
                   "- {principal: 'system:serviceaccount:shop:api', allow: read, topic: t}\n")
    warnings = operator.fail("apply", "-f", "acls.yaml", "--yes", code=DONE)
    contains(warnings, "acls.yaml:2: warning: " + warning)
    contains(warnings, "as in User:system:serviceaccount:shop:api")
    contains(operator.fail("kafka-acls.sh", "--bootstrap-server",
                           operator.environment["CHRONIK_BROKERS"], "--add", "--allow-principal",
                           "User:a", "--operation", "Read", "--topic", "pay*", code=DONE),
             "allows nothing")
    found = wait_until(lambda: operator.checks().get("acls"), 60, "status has the check")
    same((found["state"], found["what"]), ("note", warning))
    same(operator.fail("acl", "deny", "User:carl", *rule, code=DONE), "")
    operator.run("acl", "delete", "user:carl", *rule, "--yes")
    wait_until(lambda: "acls" not in operator.checks(), 60, "the warning ends")


def a_name_cannot_begin_a_line_of_a_message(operator: Operator, cluster: Cluster) -> None:
    operator.run("topic", "create", "orders")
    commit(cluster, "a\nforged", "orders", 0)
    groups.Coordinator(cluster, "a\nforged").become_member()
    for message in (operator.fail("group", "describe", "a*", code=DONE),
                    operator.fail("group", "delete", "a*", "--yes")):
        contains(message, "a?forged")
        same("\nforged" in message, False, message)
    contains(operator.fail("topic", "create", code=MISUSED), "\nusage: ")


def rebalances_are_explained(operator: Operator, cluster: Cluster) -> None:
    def reason(group: str) -> str:
        return operator.read("group", "describe", group)[0]["rebalance_reason"]

    operator.run("topic", "create", "orders")
    for group in ("classic", "newer"):
        commit(cluster, group, "orders", 0)
    same(reason("classic"), None)
    client = " client=test host=/127.0.0.1 member="
    member = groups.Coordinator(cluster, "classic").become_member()["member"]
    same(reason("classic"), "a member joined" + client + member)
    with cluster.connect(1) as connection:
        same(groups.leave(connection, "classic", {"member": member}, "too slow\x1b"), 0)
    left = "a member left" + client + member + ' reason="too slow?"'
    contains(operator.fail("group", "describe", "classic", code=DONE), " ago: " + left)
    wait_until(lambda: left + " group=classic" in cluster[1].output(), 30, "the leave is logged")

    heartbeat(cluster, 68, "newer",
              b"\0\0" + struct.pack(">i", 60000) + b"\2" + compact("orders") + b"\0\1")
    same(reason("newer"), "a member joined" + client + "member-1")
    wait_until(lambda: operator.read("group", "list", "newer")[0]["state"] != "Assigning", 30,
               "the group has an assignment")
    with cluster.connect(1) as connection:
        wire.request(connection, 68, 0, b"\0" + compact("newer") + compact("member-1") +
                     struct.pack(">ihii", -1, 0, -1, 0))
    same(reason("newer"), "a member left" + client + "member-1")


def joins_are_logged_at_a_bounded_rate(_: Operator, cluster: Cluster) -> None:
    def join_and_leave() -> list[str]:
        nonlocal changes
        member = coordinator.ask(groups.join, "", 300000, "instance")["member"]
        same(groups.leave(connection, "busy", {"member": member}), 0)
        changes += 2
        return re.findall(r"a member (?:joined|left) .* others=(\d+)", cluster[1].output())

    began, changes = time.monotonic(), 0
    coordinator = groups.Coordinator(cluster, "busy")
    with cluster.connect(1) as connection:
        wait_until(lambda: any(map(int, join_and_leave())), 200, "lines are omitted", pause=0.002)
        lines = join_and_leave()
    if not 100 <= len(lines) <= min(101 + time.monotonic() - began, changes):
        raise Failed("%d lines for %d changes" % (len(lines), changes))


def clients_show_latency_errors_and_throttling(operator: Operator, cluster: Cluster) -> None:
    def row() -> dict:
        address = "%s:%d" % connection.getsockname()
        return operator.read("client", "list", "--all", "--filter", "address=" + address)[0]

    def produce() -> dict:
        wire.produce(connection, "orders", 0, wire.batch(bytes(20000)))
        return row()

    cluster.make_topic("orders", 1, 1)
    with cluster.connect(1) as connection:
        wire.try_fetch(connection, "missing", 0, 0)
        same([row()[field] for field in ("latency_ms", "errors", "last_error", "throttled_ms")],
             [None, 1, "UNKNOWN_TOPIC_OR_PARTITION", 0])
        wire.produce(connection, "orders", 0, wire.batch(bytes(2 << 20)))
        same([row()[field] for field in ("last_error", "error_topic")],
             ["MESSAGE_TOO_LARGE", "orders"])
        wire.try_fetch(connection, "missing", 0, 0)
        same(row()["error_topic"], None)
        wait_until(lambda: produce()["latency_ms"] is not None, 60, "Produce has a latency")
        operator.run("quota", "alter", "--client", "test", "produce=100")
        wait_until(lambda: produce()["throttled_ms"] > 0, 60, "the client is throttled")
    same(operator.run("client", "list").splitlines()[0].split()[-1], "CONNECTIONS")


def a_profile_remembers_its_brokers(operator: Operator, cluster: Cluster) -> None:
    def cluster_id() -> str:
        return operator.run("cluster", "id", "--profile", "test")

    def is_unreachable(*flags: str) -> None:
        operator.fail("cluster", "id", "--profile", "test", *flags, code=UNREACHED)

    home = pathlib.Path(operator.home)
    operator.environment.update(XDG_CONFIG_HOME=str(home / "config"),
                                XDG_CACHE_HOME=str(home / "cache"))
    profile = home / "config/chronikctl/test.properties"
    cache = home / "cache/chronikctl/test.brokers"
    operator.run("profile", "create", "test", "-b", cluster[1].bootstrap)
    settings = profile.read_text()
    key = cache.read_text().splitlines()[:3]
    profile.chmod(0o400)
    cache.write_bytes(b"\xff\0damaged")
    first = cluster_id()
    wait_until(lambda: cluster_id() and cache.read_text().splitlines()[3].count(",") == 2, 30,
               "all brokers are remembered")
    cluster[1].stop()
    same(cluster_id(), first)
    is_unreachable("-b", cluster[1].bootstrap)
    remembered = cache.read_text()
    for line in key:  # another profile, bootstrap address, or cluster
        cache.write_text(remembered.replace(line, "other", 1))
        is_unreachable()
    cache.write_text(remembered)

    with Chronikd(str(home / "other"), str(home), cluster[1].binary) as other:
        other.port = cluster[1].port
        other.start()
        wait_until(lambda: cluster_id() != first and cluster[2].bootstrap not in cache.read_text(),
                   60, "the new cluster replaces the remembered brokers")
    is_unreachable()
    same(profile.read_text(), settings)
    operator.run("profile", "delete", "test", "--yes")
    same(cache.exists(), False)

    operator.environment["XDG_CACHE_HOME"] = cluster[1].output_path  # not a directory
    operator.run("profile", "create", "test", "-b", cluster[2].bootstrap)
    same(cluster_id(), first)


ON_ONE_NODE = [a_bundle_needs_no_http_listener, events_are_searched_and_exported,
               an_acl_that_cannot_match_is_reported, a_name_cannot_begin_a_line_of_a_message,
               rebalances_are_explained, joins_are_logged_at_a_bounded_rate,
               clients_show_latency_errors_and_throttling]
ON_THREE_NODES = [a_profile_remembers_its_brokers]
