"""Scenarios with the words of other tools, a terminal, a stalled cluster, and newer groups."""

from __future__ import annotations

import fcntl
import functools
import os
import pty
import re
import select
import shlex
import signal
import socket
import struct
import subprocess
import termios
import time

import wire
from broker import Failed, Skipped, wait_until
from cluster import Cluster
from shell import DONE, MISUSED, UNREACHED, Operator, commit

FOREIGN = os.path.join(os.path.dirname(os.path.abspath(__file__)),
                       "../../unit/chronikctl/foreign_commands.txt")
LONG = "com.example.platform.payments.settlement-events.v2"


class Terminal:
    """chronikctl on a pseudo terminal of 24 lines."""

    def __init__(self, operator: Operator, *words: str, pager: str = "", width: int = 80,
                 has_colour: bool = False) -> None:
        self.fd, other = pty.openpty()
        fcntl.ioctl(other, termios.TIOCSWINSZ, struct.pack("HHHH", 24, width, 0, 0))
        environment = {"TERM": "xterm", "PAGER": pager, "NO_COLOR": "" if has_colour else "1"}
        self.process = operator.begin(*words, env=environment, stdin=other, stdout=other,
                                      stderr=other)
        os.close(other)
        self.seen = b""

    def read(self) -> bytes:
        try:
            return os.read(self.fd, 65536) if select.select([self.fd], [], [], 60)[0] else b""
        except OSError:  # the program has ended
            return b""

    def expect(self, pattern: str) -> None:
        while not re.search(pattern, self.seen.decode(errors="replace")):
            more = self.read()
            if not more:
                self.process.kill()
                raise Failed("'%s' is not in %r" % (pattern, self.seen[-3000:]))
            self.seen += more
        self.seen = b""

    def finish(self) -> str:
        self.seen += b"".join(iter(self.read, b""))
        self.process.wait(60)
        os.close(self.fd)
        return self.seen.decode().replace("\r", "")


def commands_of_other_tools_work(operator: Operator, cluster: Cluster) -> None:
    """On a real cluster, changes as dry runs. The unit test checks what they resolve to."""
    operator.run("topic", "create", "orders", "payments", "-p", "2")
    operator.type(("produce", "orders", "-P", "0"), DONE, "a\nb\n")
    commit(cluster, "billing", "orders", 0)
    operator.run("user", "create", "app")
    operator.run("profile", "create", "test")
    with open(os.path.join(operator.home, "offsets.txt"), "w", encoding="ascii") as file:
        file.write("orders 0 1\n")
    with open(FOREIGN, encoding="utf-8") as file:
        lines = [line.split("|") for line in file.read().split("# A second sample")[0].splitlines()
                 if "|" in line]
    for typed, meant in lines:
        words = shlex.split(typed.replace("localhost:9092", cluster[1].bootstrap))
        if re.search(r"--watch|never|^ token |^ voter exclude|^ drain", meant):
            continue  # endless; only with a login; three nodes cannot spare one
        if meant.startswith(" !"):
            operator.fail(*words, code=MISUSED)
            continue
        if "profile describe" in meant:
            operator.run("profile", "use", "test")
        has_plan = "--plan" in operator.run(*words, "--help").split("\nFlags:")[-1]
        if not has_plan:
            words += ["--until", "end"] if meant.startswith(" consume") else []
        operator.type((*words, "--plan") if has_plan else tuple(words), DONE, "a\n")


def a_change_affects_what_was_named(operator: Operator, cluster: Cluster) -> None:
    """With lists of partitions and hosts, filters of rules, and times in seconds."""
    operator.run("topic", "create", "orders", "-p", "3")
    for partition in "012":
        operator.type(("produce", "orders", "-P", partition), DONE, partition + "\n")
    if sorted(operator.run(*"topic consume orders -p 0,2 -o :end".split()).split()) != ["0", "2"]:
        raise Failed("other partitions are read")
    soon = "@%d" % (time.time() + 60)
    warning = operator.type(("topic", "trim", "orders", "--before", soon, "-y"), DONE).stderr
    operator.run(*"topic trim-prefix orders -o end -p 1,2 --no-confirm".split())
    starts = operator.run(*"get-offsets --topic orders --time -2".split())
    if soon + "000" not in warning or starts.split() != ["orders:0:0", "orders:1:1", "orders:2:1"]:
        raise Failed(warning + starts)
    if operator.run(*"topic describe orders --partition 0,2 --columns start".split()) != "0\n1\n":
        raise Failed("a filter with alternatives selects other rows")
    for group in ("audit", "billing"):
        commit(cluster, group, "orders", 1)
    if "2 groups" not in operator.fail("group", "seek", "*", "--to", "0", "-y", code=MISUSED):
        raise Failed("one of several groups is reset")
    for user in ("a", "b"):
        operator.run("acl", "allow", user, "read", "topic", "orders", "--host", "192.0.2.1",
                     "--host", "192.0.2.2")
    operator.run(*"acl delete --allow-principal a --no-confirm".split())
    rules = sorted((rule["user"], rule["host"]) for rule in operator.read("acl", "list"))
    if rules != [("User:b", "192.0.2.1"), ("User:b", "192.0.2.2")]:
        raise Failed(str(rules))


def lists_fit_the_terminal(operator: Operator, _: Cluster) -> None:
    operator.run("topic", "create", LONG, *("t%02d" % n for n in range(30)), "-p", "1")
    operator.type(("produce", "t07"), DONE, "a\n")
    if operator.run("topic", "list", "--sort", "size", "--limit", "1", "-q") != "t07\n":
        raise Failed("the largest topic is not the first")
    lines = Terminal(operator, "topic", "list").finish().splitlines()
    rows = [line for line in lines if not line.startswith("waiting")]
    if len(rows) != 32 or max(map(len, rows)) > 80 or "…" not in rows[1]:
        raise Failed("\n".join(lines))
    if LONG not in operator.run("topic", "list"):
        raise Failed("a name is shortened in a pipe")
    if LONG not in Terminal(operator, "topic", "delete", LONG, "--plan").finish():
        raise Failed("the name of a topic that is to be deleted is shortened")
    if "paged t29" not in Terminal(operator, "topics", pager="sed 's/^/paged /'").finish():
        raise Failed("a long list does not go to the pager")


def top_and_client_list_show_a_writer(operator: Operator, cluster: Cluster) -> None:
    operator.run("topic", "create", "a-quiet-one")
    commit(cluster, "billing", "a-quiet-one", 0)
    with operator.begin("bench", "produce", "busy", "--rate", "200", stdout=subprocess.DEVNULL,
                        stderr=None) as writer:
        try:
            client, = wait_until(lambda: operator.read("client", "list", "--topic", "busy"), 60,
                                 "the writer is listed")
            if (client["client"], client["writes"], client["nodes"]) != ("chronikctl", "busy", [1]):
                raise Failed(str(client))
            top = Terminal(operator, "top")
            top.expect(r"(?s)Topics: 2, by WRITTEN/S[^\n]*PARTITIONS\S+busy .*billing")
            os.write(top.fd, b"tss")
            top.expect("Topics: 2, by SIZE")
            os.write(top.fd, b"q")
            if "\033[?1049l" not in top.finish() or top.process.returncode != DONE:
                raise Failed("top does not restore the screen")
        finally:
            writer.terminate()


def a_wait_is_explained_and_can_be_interrupted(operator: Operator, cluster: Cluster) -> None:
    """Without the limit on Ctrl-C, the producer would retry for 30 s, and the member for longer."""
    operator.type(("produce", "orders"), DONE, "first\n")
    producer = Terminal(operator, "produce", "orders")
    producer.expect("Each line is a record")
    consumer = Terminal(operator, "consume", "orders", "-g", "billing")
    consumer.expect("first")
    cluster.pause(1)
    os.write(producer.fd, b"second\n")
    for terminal in (producer, consumer, Terminal(operator, "topic", "list", "--timeout", "60s")):
        terminal.expect("waiting for .*" + re.escape(cluster[1].bootstrap))
        began = time.monotonic()
        terminal.process.send_signal(signal.SIGINT)
        terminal.finish()
        if time.monotonic() - began > 8:  # 1.5 s, and room for a busy machine
            raise Failed("Ctrl-C took %.1f s" % (time.monotonic() - began))


def a_node_without_a_majority_is_explained(operator: Operator, cluster: Cluster) -> None:
    if not {"clocks", "cluster-size", "disk-growth", "copies"} <= set(operator.checks()):
        raise Failed("the nodes' own checks are missing")
    operator.run("topic", "create", "single", "-r", "1")
    wait_until(lambda: "chronikctl" in (operator.checks()["copies"]["next"] or ""), 60,
               "a topic with one copy is noted, with the cure")
    cluster.kill_all()
    cluster[1].launch()
    wait_until(lambda: re.search("waits for a majority.*start node", operator.fail(
        "status", code=UNREACHED)), 60, "status names the nodes to start")


def compact(text: str) -> bytes:
    return bytes([len(text) + 1]) + text.encode()


def heartbeat(cluster: Cluster, key: int, group: str, body: bytes) -> None:
    """Joins by a request of version 0, which is flexible: it begins and ends with no tags."""
    def is_accepted() -> bool:
        with cluster.connect(1) as connection:
            request = b"\0" + compact(group) + compact("member-1") + bytes(4) + body + b"\0"
            return wire.request(connection, key, 0, request)[5:7] == b"\0\0"

    wait_until(is_accepted, 30, "the member joins", pause=0.2)


def newer_groups_are_shown_like_classic_ones(operator: Operator, cluster: Cluster) -> None:
    operator.run("topic", "create", "orders", "-p", "3")
    operator.type(("produce", "orders", "-P", "0"), DONE, "a\nb\n")
    operator.run("group", "alter", "streaming", "streams.initial.rebalance.delay.ms=0",
                 "streams.session.timeout.ms=1m", "--yes")
    for group in ("consuming", "streaming"):
        commit(cluster, group, "orders", 1)
    timeout, topics = struct.pack(">i", 60000), b"\2" + compact("orders")
    topology = b"\1" + bytes(4) + b"\2" + compact("0") + topics + b"\1" * 5 + b"\0\0"
    joins = {"consuming": (68, b"\0\0" + timeout + topics + b"\0\1"),
             "streaming": (88, bytes(4) + b"\0\0" + timeout + topology + b"\1\1\1" +
                           compact("process") + b"\xff\1\0\0\0")}

    def owns_all(group: str) -> bool:
        heartbeat(cluster, joins[group][0], group, joins[group][1])
        return bool(operator.read("group", "members", group)[0]["assignment"] == "orders:0-2")

    for group, kind in (("consuming", "consumer"), ("streaming", "streams")):
        wait_until(functools.partial(owns_all, group), 30, "the member owns the topic", pause=0.2)
        member, = operator.read("group", "members", group)
        row, = operator.read("group", "list", group)
        offset, *others = operator.read("group", "describe", group)
        if [(one["verdict"], one["waiting"]) for one in others] != [("never-committed", 0)] * 2:
            raise Failed("the assigned partitions without commits: %s" % others)
        if (member["protocol"], member["lag"], row["type"], row["lag"], offset["member"]) != \
                (kind, 1, kind, 1, "member-1") or member["epoch"] < 1 or row["epoch"] < 1:
            raise Failed("%s\n%s\n%s" % (member, row, offset))
        if "stop its members" not in operator.fail("group", "delete", group, "--yes"):
            raise Failed("a group with a member is deleted")
    at = ("--bootstrap-server", cluster[1].bootstrap)
    members = operator.run("kafka-consumer-groups.sh", *at, "--describe", "--group", "consuming",
                           "--members", "--verbose")
    settings = operator.run("kafka-configs.sh", *at, "--entity-type", "groups", "--entity-name",
                            "streaming", "--describe")
    if "orders:0,1,2" not in members or "streams.session.timeout.ms=60000" not in settings or \
            "60000" not in operator.run("group", "describe", "streaming", "--settings"):
        raise Failed(members + settings)


def an_ipv6_address_needs_no_brackets(operator: Operator, cluster: Cluster) -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError as reason:
        raise Skipped("no IPv6 on loopback: %s" % reason) from None
    operator.run("topic", "create", "orders")
    operator.type(("produce", "orders"), DONE, "a\n")
    node = cluster[1]
    node.stop()
    node.host = "[::1]"
    node.start()
    for address in ("::1:%d" % node.port, node.bootstrap):
        values = operator.run("-b", address, "consume", "orders", "--until", "latest")
        if values != "a\n":
            raise Failed("%s has %r" % (address, values))


ON_ONE_NODE = [newer_groups_are_shown_like_classic_ones, a_change_affects_what_was_named,
               lists_fit_the_terminal, top_and_client_list_show_a_writer,
               a_wait_is_explained_and_can_be_interrupted, an_ipv6_address_needs_no_brackets]
ON_THREE_NODES = [commands_of_other_tools_work, a_node_without_a_majority_is_explained]
