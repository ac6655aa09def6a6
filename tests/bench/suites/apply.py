"""Times chronikctl apply and export with 1,000 and 10,000 topics, each on an empty node.

It fails if an export differs from the applied file, or if ten times the topics take more than
twelve times as long."""
import time

from broker import Failed
from comparison.bench import finish
from comparison.declarations import Suite, Workload, at_most

TOPIC = "- name: topic-%05d\n  partitions: 1\n  replicas: 1\n  settings:\n    retention.ms: '3d'\n"
STEPS = {"apply": "apply - --yes", "check": "apply - --check", "export": "export --only topics"}


def time_steps(bench, n_topics):
    text = "topics:\n" + "".join(TOPIC % i for i in range(n_topics))
    node, seconds = bench.node(), {}
    for step, line in STEPS.items():
        began = time.monotonic()
        output = finish(bench.ctl(node, line), text)
        seconds[f"{step}_{n_topics}_s"] = time.monotonic() - began
    if output != text:
        raise Failed("the export differs from the applied file")
    node.kill()
    return seconds


def topics(bench):
    line = {**time_steps(bench, 1000), **time_steps(bench, 10_000)}
    return {**line, **{f"{step}_ratio": line[f"{step}_10000_s"] / line[f"{step}_1000_s"]
                       for step in STEPS}}


SUITE = Suite(__doc__, {
    "topics": Workload("a resource file, applied to an empty node", topics, [
        figure for step in STEPS for figure in (
            (f"{step}_1000_s", f"{step}, 1,000 topics", "s"),
            (f"{step}_10000_s", f"{step}, 10,000 topics", "s"),
            (f"{step}_ratio", f"{step}, 10,000 relative to 1,000 topics", "times", at_most(12)))]),
}, ("chronikctl",), runs=5)
