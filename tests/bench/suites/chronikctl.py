"""Measures chronikctl with 10,000 topics, 100,000 partitions and 10,000 clients."""
import resource
import struct
import time
from functools import partial

import wire
from broker import Failed
from comparison.bench import finish
from comparison.declarations import Suite, Workload

TOPICS, PARTITIONS, CLIENTS = 10_000, 10, 10_000
# Each command has the least number of lines that it must print.
COMMANDS = {"topics": ("topic list", TOPICS), "largest": ("topic list --sort size --limit 10", 10),
            "clients": ("client list", CLIENTS), "top": ("top --once", 20),
            "status": ("status", 10)}


def crowded_node(bench):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    node = bench.node()
    for first in range(0, TOPICS, 1000):
        finish(bench.ctl(node, f"topic create -p {PARTITIONS} --timeout 60s",
                         *(f"topic-{i:05}" for i in range(first, first + 1000))))
    clients = [bench.enter_context(wire.connect(node.bootstrap)) for _ in range(CLIENTS)]
    for i, client in enumerate(clients):
        request = struct.pack(">hhi", 18, 0, 7) + wire.string(f"client-{i:05}")
        client.sendall(struct.pack(">i", len(request)) + request)
    for client in clients:
        client.recv(1)
    return node


def measure(line, n_lines, bench, node):
    usage, began = bench.work / "usage", time.monotonic()
    output = finish(bench.spawn("/usr/bin/time", "-o", usage, "-f", "%U %S %M",
                                bench.tools.path("chronikctl"), "-b", node.bootstrap,
                                *line.split()))
    if output.count("\n") < n_lines:
        raise Failed(f"{line} printed too few lines: {output[-1000:]}")
    user, system, kib = map(float, usage.read_text("ascii").split())
    return {"seconds": time.monotonic() - began, "cpu_s": user + system, "mib": kib / 1024}


FIGURES = [("cpu_s", "CPU time", "s"), ("seconds", "elapsed time", "s"), ("mib", "memory", "MiB")]
SUITE = Suite(__doc__, {
    name: Workload(f"chronikctl {line}", partial(measure, line, n), FIGURES, setup=crowded_node)
    for name, (line, n) in COMMANDS.items()
}, ("chronikctl",))
