"""Draws a sequence for two clusters with mirrors, and runs one. In a step, `node=1` is the cluster
that the applications use, and `node=2` the other one."""

import json
import os
import random
import re
import shutil
import time
from argparse import Namespace
from collections.abc import Callable

import groups
from broker import Failed

from .judge import Violation
from .mirror_pair import RESTORED, Pair, Side
from .sequence import Layout, Sequence, Step, format_step
from .site import attempts

REFRESH_S = 0.3


def side_of(pair: Pair, step: Step) -> Side:
    return pair.home if step.node == 1 else pair.home.other


def create_topics(side: Side) -> None:
    side.ctl("topic create orders -p 2")
    side.ctl("topic create clicks -p 1")


# ---- disks and topics ----------------------------------------------------------------------------

def restart(pair: Pair, step: Step) -> None:
    side = side_of(pair, step)
    with side.down():
        side.other.use()


def back_up(pair: Pair, _: Step) -> None:
    for side in pair.sides:
        with side.down():
            shutil.rmtree(side.data + ".old", ignore_errors=True)
            shutil.copytree(side.data, side.data + ".old")


def lose_disks(pair: Pair, step: Step) -> None:
    side = side_of(pair, step)
    with side.down():
        shutil.rmtree(side.data)
        if step.name == "older-copy" and os.path.isdir(side.data + ".old"):
            shutil.copytree(side.data + ".old", side.data)
        pair.note_loss(side)
    if step.name == "start-empty" and step.variant % 2:
        create_topics(side)


def swap(pair: Pair, step: Step) -> None:
    side = pair.home
    with side.down():
        os.rename(side.data, side.data + ".own")
    written = dict(pair.written)
    create_topics(side)
    for _ in range(4):
        side.use()
        time.sleep(REFRESH_S)
    pair.written = written
    side.other.mirror("recover", "--discard")
    if step.variant % 2:
        fail_over(pair, Step("failover"))
    with side.down():
        shutil.rmtree(side.data)
        os.rename(side.data + ".own", side.data)


def recreate(pair: Pair, step: Step) -> None:
    side = side_of(pair, step)
    if side.ctl("topic delete orders --yes").returncode == 0:
        pair.note_loss(side, "orders")
        side.deleted.add("orders")
        side.ctl("topic create orders -p %d" % (1 + step.variant))


def grow(pair: Pair, step: Step) -> None:
    side = side_of(pair, step)
    side.ctl("topic grow orders --yes --partitions %d" % len(side.partitions()))


def new_topic(pair: Pair, step: Step) -> None:
    name = "new%d" % next(pair.numbers)
    for side in [pair.home.other] * (step.variant % 2) + [pair.home]:
        side.ctl("topic create %s -p 1" % name)


# ---- orders --------------------------------------------------------------------------------------

def start_mirror(side: Side) -> None:
    side.mirror("start", "--yes --from %s refresh.interval.ms=%d" % (
        side.other.bootstrap, 1000 * REFRESH_S))


def promote(pair: Pair, step: Step) -> None:
    side = pair.home.other
    line = "mirror promote %s --all" % pair.home.name
    topics = {name for name, row in side.status().items() if not row["state"].startswith("stop")}
    offsets = {key: pair.home.ask_group(groups.committed, *key) for key in pair.home.partitions()
               if key[0] in topics}
    if step.variant >= 2:
        side.finish(side.begin(line), 1)
        if step.variant == 3:
            side.ctl(line + " --undo")
        return
    processes = [side.begin(line) for _ in range(1 + step.variant)]
    if 0 in [side.finish(process).returncode for process in processes]:
        pair.check_copy(side, "promote", topics)
        for key, there in offsets.items():
            if there[1] >= 0 and (here := side.ask_group(groups.committed, *key)) != there:
                raise Violation("rule 3, promote has moved a group",
                                "in %s-%d from %d to %d" % (*key, there[1], here[1]))
        pair.home = side
        side.use()
        side.ctl(line)


def fail_over(pair: Pair, step: Step) -> None:
    side = pair.home.other
    if step.variant % 2:
        side.cluster.kill_all()
        pair.home.use()
        pair.home.cluster.kill_all()
        side.cluster.start()
    if side.mirror("failover", "--yes " + ("--all", "orders")[step.variant // 2]).returncode == 0:
        pair.home = side
    if step.variant % 2:
        side.use()
        side.other.cluster.start()


def write_both(pair: Pair, _: Step) -> None:
    pair.home.other.use()


def order(verb: str, flags: str = "") -> Callable[[Pair, Step], object]:
    return lambda pair, step: side_of(pair, step).mirror(verb, flags)


def delete(pair: Pair, step: Step) -> None:
    """As the manual says: verify first."""
    side = side_of(pair, step)
    is_equal = side.mirror("verify").returncode == 0
    follows = {topic for topic, row in side.other.status().items() if row["state"] != "stopped"}
    done = side.mirror("delete", "--yes")
    if is_equal and done.returncode == 0 and "was not checked" not in done.stderr:
        pair.check_copy(side, "delete", {topic for topic, _ in side.other.partitions()} - follows -
                        side.deleted)


# ---- remedies ------------------------------------------------------------------------------------

def next_steps(side: Side, is_impatient: bool) -> dict[str, str | None]:
    """Returns the printed command for each topic that neither follows nor takes writes. The advice
    for a source that is gone, or does not take over, is followed only after a while."""
    steps = {}
    theirs = side.other.status()
    for topic, row in side.status().items():
        is_read_only = theirs.get(topic, {"state": "stopped"})["state"] != "stopped"
        follows = row["state"] == "mirroring" and row["lag"] == 0 and "promote" in row["next"]
        if row["state"] == "stopped" or (follows and not is_read_only):
            continue
        command = (row["commands"] or [""])[0].removeprefix("chronikctl ")
        if row["problem"] == "mirror-source-rewound":  # no step has newer disks
            command = command.replace("resume", "recopy", 1)
        is_drastic = "failover" in command and row["state"] != "failed"
        is_early = ("promote" in command and row["lag"] != 0) or "--wait" in command
        steps[topic] = None if is_early or (is_drastic and not is_impatient) else command
    return steps


def remedy(pair: Pair, _: Step) -> None:
    began = time.monotonic()
    for _attempt in attempts(3 * pair.options.patience):
        time.sleep(2 * REFRESH_S)
        left = []
        for side in (pair.home.other, pair.home):
            steps = next_steps(side, time.monotonic() - began > pair.options.patience / 3)
            left += ["%s of %s" % (topic, side.name) for topic in steps]
            for command in sorted(set(filter(None, steps.values()))):
                side.ctl(command + " --yes" * ("failover" in command or "recopy" in command))
            for command in re.findall(r"to fail back: chronikctl ([^\n]*)",
                                      side.ctl("mirror status").stderr):
                left.append(command)
                side.ctl(command + " --yes")
        if not left:
            return
    raise Violation("rule 2, a topic neither follows nor takes writes", ", ".join(left))


def restore_strays(pair: Pair, side: Side) -> None:
    for _ in attempts(pair.options.patience):
        rows = map(json.loads, side.ctl("stray list --json").stdout.splitlines())
        if not (topics := {row.get("topic") for row in rows}):
            return
        for topic in topics:
            side.ctl("stray restore %s --as %s%d" % (topic, RESTORED, next(pair.numbers)))


# The function, the weight, and the fields that it reads.
KINDS: dict[str, tuple[Callable[[Pair, Step], object], int, str]] = {
    "restart": (restart, 1, "node"),
    "back-up": (back_up, 0, ""),
    "older-copy": (lose_disks, 5, "node"),
    "start-empty": (lose_disks, 1, "node variant"),
    "swap": (swap, 2, "variant"),
    "recreate": (recreate, 2, "node variant"),
    "grow": (grow, 2, "node"),
    "new-topic": (new_topic, 1, "variant"),
    "pause": (order("pause"), 1, "node"),
    "promote": (promote, 5, "variant"),
    "failover": (fail_over, 5, "variant"),
    "write-both": (write_both, 3, ""),
    "start": (lambda pair, step: start_mirror(side_of(pair, step)), 3, "node"),
    "discard": (order("recover", "--discard"), 1, "node"),
    "delete": (delete, 2, "node"),
    "remedy": (remedy, 3, ""),
}


def draw(seed: str) -> Sequence:
    source = random.Random(seed)
    steps: list[Step] = []
    for name in source.choices(list(KINDS), [kind[1] for kind in KINDS.values()], k=5):
        node, variant, fields = source.choice((1, 2)), source.randrange(4), KINDS[name][2]
        if name == "older-copy":
            steps.insert(source.randint(0, len(steps)), Step("back-up"))
        steps.append(Step(name, node if "node" in fields else 1,
                          variant=variant if "variant" in fields else 0))
        if name in ("promote", "failover"):
            steps += [step for step in (Step("write-both"), Step("start", 2))
                      if source.random() < 0.6]
    return Sequence(Layout(source.choice((1, 1, 3)), pinned=source.choice((0, 1)), mirror=1),
                    tuple(steps))


def take(pair: Pair, step: Step) -> None:
    pair.log("step %s, with the applications at %s" % (format_step(step), pair.home.name))
    KINDS[step.name][0](pair, step)
    pair.home.use()
    time.sleep(2 * REFRESH_S)
    pair.check_records()


def finish(pair: Pair) -> None:
    take(pair, Step("remedy"))
    for side in pair.sides:
        side.use()
        with side.down():
            pass
    remedy(pair, Step("remedy"))
    for side in pair.sides:
        topics = {topic for topic, row in side.status().items() if row["state"] == "mirroring"}
        if topics and side.mirror("status", "--wait " + " ".join(topics)).returncode == 0:
            pair.check_copy(side, "status --wait", topics)
    for side in pair.sides:
        side.mirror("pause")
    for side in pair.sides:
        restore_strays(pair, side)
    pair.check_records(strays_count=False)


def run(options: Namespace, sequence: Sequence, work: str) -> tuple[Violation, int] | None:
    """Returns the first violation, and the number of steps that had begun."""
    n_begun = 0
    with Pair(options, sequence.layout, work) as pair:
        pair.log(str(sequence))
        try:
            for side in pair.sides:
                side.cluster.start()
            create_topics(pair.home)
            take(pair, Step("start", 2))
            if pair.home.other.mirror("status", "--wait").returncode != 0:
                raise Violation("rule 2, the first mirror does not copy", "see the transcript")
            for n_begun, step in enumerate(sequence.steps, 1):
                take(pair, step)
            finish(pair)
        except Failed as failure:
            return Violation("rule 2, a node does not serve", str(failure)), n_begun
        except Violation as violation:
            pair.log("FAILED: %s" % violation)
            return violation, n_begun
    return None
