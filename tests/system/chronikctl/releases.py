"""Scenarios with the programs of earlier releases."""

from __future__ import annotations

import os
import subprocess

from broker import Failed, Skipped, wait_until
from cluster import Cluster
from shell import DONE, FAILED, Operator, commit

BUILD_RELEASE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../upgrade/build_release")


def build_release(commit_id: str, folder: str, program: str) -> str:
    done = subprocess.run([BUILD_RELEASE, commit_id, folder, program], text=True,
                          capture_output=True, check=False)
    if done.returncode != 0:
        raise (Skipped if done.returncode == 77 else Failed)(done.stderr)
    return done.stdout.strip()


def do_daily_work(operator: Operator, cluster: Cluster) -> None:
    operator.run("topic", "create", "orders", "-p", "2", "retention=7d")
    operator.type(("produce", "orders", "-P", "0"), DONE, "a\nb\n")
    commit(cluster, "billing", "orders", 0)
    operator.run("group", "seek", "billing", "--to", "1", "--yes")
    topic, = operator.read("topic", "list")
    group, = operator.read("group", "list")
    if (topic["records"], group["lag"]) != (2, 1) or operator.read("queue", "list") or \
            operator.run("consume", "orders", "--until", "latest") != "a\nb\n":
        raise Failed("%s\n%s" % (topic, group))
    for line in ("status", "node list", "cluster quorum", "topic describe orders", "bundle",
                 "group describe billing", "config list --topic orders", "top --once"):
        operator.run(*line.split())
    if "cannot list its" not in operator.fail("client", "list", code=FAILED):
        raise Failed("it is not explained why there are no clients")


def the_first_release_is_administered(operator: Operator, cluster: Cluster) -> None:
    do_daily_work(operator, cluster)


def level_4_is_administered_and_raised(operator: Operator, cluster: Cluster) -> None:
    """`operator.chronikd` replaces the nodes one by one, as the manual describes."""
    def levels() -> dict[int, str]:
        return {row["level"]: row["state"] for row in operator.read("upgrade")}

    do_daily_work(operator, cluster)
    for node in cluster.nodes:
        if node > 1:
            operator.fail("upgrade", "--yes")
        cluster[node].stop()
        cluster[node].binary = operator.chronikd
        cluster[node].start()
        operator.run("status", "--wait")
    wait_until(lambda: levels()[5] == "ready", 60, "every node supports level 5")
    newest = max(levels())
    operator.run("upgrade", "--yes")
    wait_until(lambda: levels() == {newest: "in use"}, 60, "the level is raised")
    if operator.read("group", "list")[0]["lag"] != 1:
        raise Failed("the group has lost its offset")


BROKERS = {the_first_release_is_administered: "dfc9ad6",
           level_4_is_administered_and_raised: "e0501c6d"}
