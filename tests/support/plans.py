"""Reads and applies the plans of chronikctl recover."""

import json
import re

import remedies
from broker import Failed, wait_until
from sites import Chronikctl

STALE = 3


def fields(rows, *names):
    return [tuple(row[name] for name in names) for row in rows]


def losses(plan):
    """Returns the losses of records."""
    return fields([loss for loss in plan["loses"] if loss["topic"]],
                  "topic", "partition", "first", "last")


class Recover:
    """`subject` is a Cluster or a Chronikd, or the directory or properties file of a node."""

    def __init__(self, program, subject, *flags):
        self.tool, self.subject, self.flags = Chronikctl(program), subject, flags
        self.is_cluster = hasattr(subject, "bootstrap")

    def run(self, *words, code=None, command=None, **more):
        at = self.subject if self.is_cluster else None
        if hasattr(at, "running"):
            at = at[at.running()[-1]]
        where = ["-b", at.bootstrap] if at else [] if command else [self.subject]
        return self.tool.run(at, *(command or ["recover"]), *where, *self.flags, *words, code=code,
                             **more)

    def examine(self):
        """Returns a report without plans if the subject cannot be examined."""
        report = json.loads(self.run("--json").stdout or '{"plans": []}')
        order = [plan["gives_up"] for plan in report["plans"]]
        if order != sorted(order):
            raise Failed("giving up comes first: %s" % report)
        if "problems" in report:
            remedies.observe(self, [row["id"] for row in report["problems"]])
        return report

    def problem(self, problem):
        """Waits for the problem, and returns its first row."""
        def find():
            return [row for row in self.examine().get("problems", ()) if row["id"] == problem]
        return wait_until(find, 20, "recover reports " + problem, pause=0.2)[0]

    def actions(self):
        return [plan["action"] for plan in self.examine()["plans"]]

    def plan(self, action, problem=None):
        """Waits for the plan."""
        report = {}

        def find():
            report.update(self.examine())
            return [plan for plan in report["plans"] if plan["action"] == action and
                    problem in (None, *(step["problem"] for step in plan["steps"]))]
        try:
            return wait_until(find, 20, "a plan " + action, pause=0.2)[0]
        except Failed as reason:
            raise Failed("%s: %s" % (reason, report)) from None

    def apply(self, plan):
        command, = remedies.commands(plan)
        applied = json.loads(self.run("--json", command=command, code=0).stdout)
        if {**applied, "commands": plan["commands"]} != plan:  # the flags may be repeated
            raise Failed("%s was applied instead of %s" % (applied, plan))
        return plan

    def follow(self, action, problem=None):
        return self.apply(self.plan(action, problem))

    def follow_advice(self, text):
        """Applies the plan that a remedy of status names. Returns None if it names no plan."""
        named = re.search(r"apply the plan (\S+) of chronikctl recover", " ".join(text.split()))

        def apply_current():
            plan = self.plan(named[1])
            done = self.run("--apply", plan["id"])
            if done.returncode not in (0, STALE):
                raise Failed(str(done))
            return done.returncode == 0 and plan
        return named and wait_until(apply_current, 60, "the facts of the plan settle")

    def expect_stale(self, plan):
        refusal = self.run("--apply", plan["id"], code=STALE).stderr
        if "nothing was changed" not in refusal:
            raise Failed(refusal)

    def wait_for_cure(self):
        wait_until(lambda: self.run().returncode == 0, 20, "no fault is left", pause=0.2)
