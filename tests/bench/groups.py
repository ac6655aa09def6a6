#!/usr/bin/python3
"""How long consumer groups need to find themselves again.

    tests/bench/groups.py share [--kafka] [--repeats 3]
    tests/bench/groups.py survive [--rounds 6]
    tests/bench/groups.py aged [--commits 15000000] [--groups 1]

share: 100 members, 100 partitions, one group: the time to a stable assignment when all join at
once, when one leaves, when one vanishes (its session of 6 s has to run out); then commits in a
closed loop. chronikd alone and as three nodes, with --kafka beside one node of Apache Kafka 4.4.
survive: 50 groups of two members on three nodes; each node is killed in turn. Prints the longest
time without an acknowledged commit, over the groups whose coordinator moved.
aged: the groups commit 100 partitions each, as fast as three nodes allow. Prints how long the
groups get no answer after the kill of a coordinator, and after a restart of all nodes.

Classic members send a heartbeat every 500 ms, by which they learn of changes. With --consumer they
speak the consumer protocol, and the broker tells them how often."""

import argparse
import os
import re
import signal
import statistics
import subprocess
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "tests", "support"))

import groups  # noqa: E402
import wire  # noqa: E402
import runner  # noqa: E402
from broker import Chronikd, Failed, Kafka, Skipped  # noqa: E402
from cluster import Cluster  # noqa: E402

TOPIC = "groups"
COLUMNS = ["join_ms", "leave_ms", "vanish_ms", "commits_s", "commit_p50_us", "commit_p99_us"]


def settings(options):
    session = {"group.consumer.session.timeout.ms": 6000,
               "group.consumer.min.session.timeout.ms": 6000}
    return {"group.initial.rebalance.delay.ms": options.delay_ms, **session}


def program(options):
    return [options.program, "--consumer"] if options.consumer else [options.program]


def make_topic(broker, partitions, replication):
    with wire.connect(broker.bootstrap) as connection:
        error = wire.create_topic(connection, TOPIC, partitions, replication)
    if error:
        raise Failed("topic: error %d" % error)
    time.sleep(1)


def share(options, bootstrap):
    """One measurement: name -> number."""
    said = subprocess.run([*program(options), "share", bootstrap, TOPIC, str(options.members),
                           str(options.members), str(options.ms)], stdout=subprocess.PIPE,
                          text=True, timeout=300)
    found = dict(re.findall(r"(\w+)=([\d.]+)", said.stdout))
    if said.returncode != 0 or found.get("lost") != "0":
        raise Failed("groups: %d %s" % (said.returncode, said.stdout))
    return {name: float(found[name]) for name in COLUMNS}


def one_node(options, kind, work):
    broker = kind(os.path.join(work, "data"), work, overrides=settings(options))
    try:
        broker.start()
        make_topic(broker, options.members, 1)
        if not options.quick:
            share(options, broker.bootstrap)  # warm
        return share(options, broker.bootstrap)
    finally:
        broker.kill()


def three_nodes(options, work):
    cluster = Cluster(work, options.binary, overrides=settings(options))
    try:
        cluster.start()
        cluster.make_topic(TOPIC, options.members)
        share(options, bootstrap(cluster))
        return share(options, bootstrap(cluster))
    finally:
        cluster.kill_all()


def bootstrap(cluster):
    return ",".join(broker.bootstrap for broker in cluster.nodes.values())


def measure_share(options):
    def chronikd(directory, work, overrides):
        return Chronikd(directory, work, options.binary, overrides)
    runs = {"chronikd": lambda work: one_node(options, chronikd, work)}
    if not options.quick:
        runs["chronikd, three nodes"] = lambda work: three_nodes(options, work)
    if options.kafka:
        runs["Kafka"] = lambda work: one_node(options, Kafka, work)
    results = {name: [] for name in runs}
    for _ in range(options.repeats):
        for name, run in runs.items():
            with runner.subdirectory(options.dir) as work:
                results[name].append(run(work))
    print("%-22s" % "median (min-max)" + "".join("%24s" % column for column in COLUMNS))
    for name, found in results.items():
        cells = ""
        for column in COLUMNS:
            values = [one[column] for one in found]
            cells += "%24s" % ("%.1f (%.1f-%.1f)" % (statistics.median(values), min(values),
                                                     max(values)))
        print("%-22s%s" % (name, cells))


def one_round(options, cluster, victim):
    """Gaps of the groups whose coordinator moved, and the longest one of the others."""
    process = subprocess.Popen([*program(options), "survive", bootstrap(cluster), TOPIC, "4", "2",
                                str(options.groups)], stdout=subprocess.PIPE, text=True)
    try:
        if process.stdout.readline() != "ready\n":
            raise Failed("groups: not ready")
        cluster[victim].kill()
        time.sleep(3)
        process.send_signal(signal.SIGTERM)
        said = process.communicate(timeout=120)[0]
    finally:
        if process.poll() is None:
            process.kill()
            process.wait()
    match = re.search(r"lost=(\d+) gaps_ms=(\S*) others_ms=([\d.]+)", said)
    if process.returncode != 0 or not match or match.group(1) != "0":
        raise Failed("groups: %s %s" % (process.returncode, said))
    return [float(gap) for gap in match.group(2).split(",") if gap], float(match.group(3))


def measure_survive(options):
    with runner.subdirectory(options.dir) as work:
        cluster = Cluster(work, options.binary, overrides=settings(options))
        moved, others = [], []
        try:
            cluster.start()
            cluster.make_topic(TOPIC, 4)
            for n in range(options.rounds):
                victim = 1 + n % 3
                gaps, rest = one_round(options, cluster, victim)
                moved += gaps
                others.append(rest)
                cluster.start([victim])
                cluster.wait_for_isr(TOPIC, 3)
                cluster.wait_for_isr("__consumer_offsets", 3)
                print("node %d: %d groups moved, median %.0f ms, maximum %.0f ms" % (
                    victim, len(gaps), statistics.median(gaps or [0]), max(gaps or [0])),
                    flush=True)
        finally:
            cluster.kill_all()
    print("groups=%d rounds=%d moved=%d lost=0 gap_median_ms=%.0f gap_max_ms=%.0f "
          "others_max_ms=%.0f" % (options.groups, options.rounds, len(moved),
                                  statistics.median(moved or [0]), max(moved or [0]),
                                  max(others)))


def commit_all(coordinators, n_commits):
    """Returns the offset that each group has committed last."""
    partitions, depth = 100, 100
    rounds = max(1, n_commits // (partitions * depth * len(coordinators)))
    for offset in range(1, rounds + 1):
        for coordinator in coordinators:
            error = coordinator.ask(groups.commit_often, TOPIC, partitions, offset, depth)
            if error != groups.NONE:
                raise Failed("commit: error %d" % error)
    return rounds


def loaded_records(cluster):
    return sum(cluster[node].metrics()["chronikd_coordinator_loaded_records_total"]
               for node in cluster.running())


def ms_until_answered(coordinators, offset):
    began = time.monotonic()
    for coordinator in coordinators:
        found = coordinator.ask(groups.committed, TOPIC, 0, seconds=300)
        if found != (groups.NONE, offset):
            raise Failed("%s committed %d, and found %s" % (coordinator.group, offset, found))
    return (time.monotonic() - began) * 1000


def measure_aged(options):
    with runner.subdirectory(options.dir) as work:
        cluster = Cluster(work, options.binary)
        coordinators = [groups.Coordinator(cluster, "group-%d" % i) for i in range(options.groups)]
        try:
            cluster.start()
            cluster.make_topic(TOPIC, 100)
            began = time.monotonic()
            offset = commit_all(coordinators, options.commits)
            commits_s = options.commits / (time.monotonic() - began)
            cluster[coordinators[0].node].kill()
            failover_ms = ms_until_answered(coordinators, offset)
            failover_records = loaded_records(cluster)
            cluster.kill_all()
            cluster.start()
            restart_ms = ms_until_answered(coordinators, offset)
            print("groups=%d commits=%d commits_s=%.0f failover_ms=%.0f failover_records=%d "
                  "restart_ms=%.0f restart_records=%d" % (
                      options.groups, options.commits, commits_s, failover_ms, failover_records,
                      restart_ms, loaded_records(cluster)))
        finally:
            cluster.kill_all()


def main():
    build = os.path.join(ROOT, "build", "release")
    measures = {"share": measure_share, "survive": measure_survive, "aged": measure_aged}
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0],
                                     epilog="\n".join(__doc__.split("\n")[2:]),
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=measures)
    parser.add_argument("--kafka", action="store_true", help="beside Apache Kafka")
    parser.add_argument("--consumer", action="store_true", help="members of KIP-848")
    parser.add_argument("--repeats", type=int, default=3, help="of share")
    parser.add_argument("--rounds", type=int, default=6, help="of survive")
    parser.add_argument("--members", type=int, default=100, help="and partitions, of share")
    parser.add_argument("--groups", type=int, default=50, help="of survive and aged")
    parser.add_argument("--commits", type=int, default=15000000, help="of aged")
    parser.add_argument("--quick", action="store_true", help="few, once: does it work?")
    parser.add_argument("--ms", type=int, default=5000, help="so long are commits measured")
    parser.add_argument("--delay-ms", type=int, default=0,
                        help="group.initial.rebalance.delay.ms of the brokers")
    parser.add_argument("--binary", default=os.path.join(build, "src/chronikd/chronikd"))
    parser.add_argument("--program", default=os.path.join(build, "tests/bench/groups"))
    parser.add_argument("--dir", help="where data directories are made")
    options = parser.parse_args()
    if options.quick:
        options.repeats, options.rounds, options.members, options.groups = 1, 1, 5, 5
        options.ms, options.commits = 200, 50000
    try:
        measures[options.what](options)
    except (Failed, Skipped) as failure:
        print(failure)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
