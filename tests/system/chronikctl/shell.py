"""Runs chronikctl against a cluster of a test."""

from __future__ import annotations

import json
import os
import re
import subprocess

import groups
from broker import Failed
from cluster import Cluster

DONE, FAILED, MISUSED, NO, UNREACHED = 0, 1, 2, 3, 69


def without_waits(said: str) -> str:
    """On a busy machine any command may say that it is waiting."""
    return re.sub(r"(?m)^waiting for .*\n", "", said)


class Operator:
    """Types commands at the cluster's nodes. `chronikd` is the release to upgrade to."""

    def __init__(self, program: str, cluster: Cluster, chronikd: str = "") -> None:
        self.program, self.chronikd = program, chronikd
        brokers = ",".join(node.bootstrap for node in cluster.nodes.values())
        self.home = cluster.nodes[1].work
        self.environment = {**os.environ, "CHRONIK_BROKERS": brokers, "HOME": self.home}

    def type(self, words: tuple[str, ...], code: int,
             lines: str = "") -> subprocess.CompletedProcess[str]:
        done = subprocess.run([self.program, *words], env=self.environment, text=True, check=False,
                              input=lines, capture_output=True, timeout=300, cwd=self.home)
        if done.returncode != code:
            raise Failed("chronikctl %s ended with %d instead of %d:\n%s%s" % (
                " ".join(words), done.returncode, code, done.stdout, done.stderr))
        done.stderr = without_waits(done.stderr)
        return done

    def run(self, *words: str, code: int = DONE) -> str:
        """What the command prints; it has to end with that code."""
        return self.type(words, code).stdout

    def fail(self, *words: str, code: int = FAILED) -> str:
        """What it says when it ends with that code."""
        return self.type(words, code).stderr

    def read(self, *words: str, code: int = DONE) -> list[dict]:
        """The same with --json."""
        return [json.loads(line) for line in self.run(*words, "--json", code=code).splitlines()]

    def checks(self, code: int = DONE) -> dict[str, dict]:
        return {row["check"]: row for row in self.read("status", code=code)}


def commit(cluster: Cluster, group: str, topic: str, offset: int) -> None:
    """Makes the group as well."""
    coordinator = groups.Coordinator(cluster, group)
    error = coordinator.ask(groups.commit, topic, 0, offset)
    coordinator.close()
    if error != groups.NONE:
        raise Failed("group %s cannot commit: error %d" % (group, error))
