"""The incidents that drills_test draws from a seed."""

import dataclasses
import random

TOPICS = ("plain", "compacted", "transactional", "tiered", "mirrored")
MISTAKES = ("trim", "retention.ms", "retention.bytes", "cleanup.policy", "deletion")
REMEDIES = ("in place", "copy", "erasure")
DISKS = ("empty", "78 %", "short")
FAULTS = ("kill leader", "kill controller", "restart leader", "restart controller", "kill all",
          "move")
OUTAGES = ("leader stays down", "controller stays down", "follower stays down")
MOMENTS = ("before the mistake", "before the remedy", "during the remedy", "after the remedy")


@dataclasses.dataclass(frozen=True)
class Draw:
    seed: int
    topic: str
    mistake: str
    remedy: str        # A deleted topic is always copied.
    disk: str
    faults: dict       # by moment
    as_default: bool   # The wrong retention is the default of all brokers.
    bucket: bool
    transactions: bool
    producer: bool     # A producer writes to the topic during the incident.
    group: bool        # A consumer group reads the topic during the incident.
    partitions: int
    value_bytes: int

    def __str__(self):
        return ", ".join("%s=%s" % item for item in vars(self).items())


def draw(seed, **fixed):
    """`fixed` overrides the drawn members."""
    rng = random.Random(seed)

    def choose(name, choices, weights=None):
        return fixed.setdefault(name, rng.choices(choices, weights)[0])

    topic = choose("topic", TOPICS)
    mistake = choose("mistake", MISTAKES, (2, 1, 1, 5, 1) if topic == "compacted" else
                     (5, 4, 3, 0, 2))
    choose("remedy", REMEDIES, (0, 3, 1) if mistake == "deletion" else (6, 2, 2))
    choose("disk", DISKS, (2, 2, 1))
    faults = {moment: rng.choice(FAULTS) for moment in MOMENTS if rng.random() < 0.3}
    choose("faults", (faults, {rng.choice(MOMENTS[:3]): rng.choice(OUTAGES)}), (3, 1))
    choose("as_default", (False, True), (2, mistake.startswith("retention")))
    choose("bucket", (False, True), (topic != "tiered", 1))
    choose("transactions", (False, True), (3 * (topic != "transactional"), topic != "plain"))
    choose("producer", (False, True), (1, 2))
    choose("group", (False, True))
    choose("partitions", (1, 2, 3))
    choose("value_bytes", (200, 3000, 20000))
    return Draw(seed, **fixed)
