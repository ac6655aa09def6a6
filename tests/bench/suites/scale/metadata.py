"""Large metadata: the cost of a small change, the heirs of a dead broker, a million partitions."""
import collections
import concurrent.futures
import statistics
import time

import wire
from broker import Failed, wait_until
from comparison.declarations import at_most
from instruments import loop_cpu_s, memory_mb
from joiner import Joiner
from suites.scale.sizes import sized

SMALL_JOURNAL = {"chronik.journal.bytes": 16 << 20, "chronik.journal.chunk.bytes": 2 << 20}
PATIENCE_S = 120


def start_nodes(bench, n, settings):
    """Three voters, and nodes that join them."""
    cluster = bench.cluster(settings, clocked=True)
    members = [peer.split("@")[1] for peer in cluster[1].peers.split(",")]
    for node in range(4, n + 1):
        cluster.nodes[node] = Joiner(str(bench.work), f"node.{node}", members, bench.program,
                                     cluster[1].overrides, node_id=node)
        bench.adopt(cluster[node], clocked=True).launch()
    cluster.wait_for(cluster.nodes)
    return cluster


def create(connection, names, partitions):
    errors = wire.create_topics(connection, names, partitions, 3, timeout_ms=25000)
    if any(errors):
        raise Failed(f"creating {names[0]}: error {max(errors)}")


def fill(cluster, total, each):
    """Creates `total` partitions in topics of `each`, and returns their names."""
    names = [f"topic-{i:05}" for i in range(total // each)]
    step = max(1, 5000 // each)
    for at in range(0, len(names), step):
        with cluster.connect(1 + at // step % len(cluster.nodes)) as connection:
            create(connection, names[at:at + step], each)
    return names


def wait_until_idle(cluster):
    def loops_s():
        return sum(loop_cpu_s(cluster[node].pid()) for node in cluster.running())

    def is_idle():
        before = loops_s()
        time.sleep(0.5)
        return loops_s() - before < 0.01 * len(cluster.nodes)
    wait_until(is_idle, PATIENCE_S, "the nodes are idle")


def small_change(bench, partitions):
    cluster = start_nodes(bench, 3, {})
    fill(cluster, partitions, min(1000, partitions))
    wait_until_idle(cluster)
    node = cluster.wait_for_controller()
    n_topics, scrapes_ms = 20 if bench.o.quick else 300, []
    with cluster.connect(node) as connection:
        for i in range(9):
            create(connection, [f"before-scrape-{i}"], 1)
            time.sleep(0.02)
            bench.longest_turn_ms(cluster[node])
            cluster[node].get("/metrics")
            scrapes_ms.append(bench.longest_turn_ms(cluster[node]))
        before_s = loop_cpu_s(cluster[node].pid())
        for i in range(n_topics):
            create(connection, [f"one.more.{i}"], 1)
        topic_ms = (loop_cpu_s(cluster[node].pid()) - before_s) * 1000 / n_topics
    return {"topic_ms": topic_ms, "scrape_ms": statistics.median(scrapes_ms)}


def largest_share(heirs):
    return 100 * max(collections.Counter(heirs).values()) / len(heirs)


def successors(bench, n):
    def partitions():
        return {(topic, index): p for topic, of in cluster.metadata(1)["topics"].items()
                for index, p in of.items()}

    cluster = start_nodes(bench, n, SMALL_JOURNAL)
    fill(cluster, 200 * n, 20)
    wait_until(lambda: len(partitions()) == 200 * n, PATIENCE_S, "node 1 knows all topics")
    before = partitions()
    worst = max(largest_share([p["replicas"][1] for p in before.values()
                               if p["replicas"][0] == node]) for node in cluster.nodes)
    cluster[n].kill()
    wait_until(lambda: all(p["leader"] != n for p in partitions().values()), PATIENCE_S,
               "others lead")
    heirs = [p["leader"] for key, p in partitions().items() if before[key]["leader"] == n]
    return {"killed": largest_share(heirs), "worst": worst}


def write_to(cluster, topics):
    """One record to each partition of the topics."""
    def write(node):
        with cluster.connect(node) as connection:
            for topic, index in led[node]:
                if wire.produce(connection, topic, index, batch)[0] != 0:
                    cluster.produce(topic, index, b"record")

    batch, led = wire.batch(b"record"), collections.defaultdict(list)
    for topic, partitions in cluster.metadata(None, topics)["topics"].items():
        for index, p in partitions.items():
            led[p["leader"]].append((topic, index))
    with concurrent.futures.ThreadPoolExecutor(len(led)) as pool:
        list(pool.map(write, led))


def wait_until_fenced(cluster, voters):
    def is_fenced():
        time.sleep(0.3)
        name = "kafka_controller_kafkacontroller_fencedbrokercount"
        return any(cluster[node].metrics().get(name) for node in voters)
    wait_until(is_fenced, PATIENCE_S, "a broker is fenced")


def million(bench, partitions):
    def of_controller(name):
        return cluster[controller].metrics().get(name)

    def leaders_are_back():
        time.sleep(1)
        name = "kafka_controller_kafkacontroller_preferredreplicaimbalancecount"
        return 0 in (cluster[node].metrics().get(name) for node in (controller, *voters))

    cluster = start_nodes(bench, 4 if bench.o.quick else 10, {"chronik.partitions.max": partitions})
    began = time.monotonic()
    topics = fill(cluster, partitions, min(1000, partitions // 100))
    wait_until_idle(cluster)
    found = {"create_s": time.monotonic() - began}
    write_to(cluster, topics[::100])
    wait_until_idle(cluster)

    controller, voters = cluster.wait_for_controller(), cluster.voters()
    victim = next(node for node in voters if node != controller)
    term = of_controller("chronikd_raft_term")
    bench.longest_turn_ms()
    began = time.monotonic()
    cluster[victim].kill()
    wait_until_fenced(cluster, voters)
    found["fenced_s"] = time.monotonic() - began
    write_to(cluster, topics[::100])
    found["death_ms"] = bench.longest_turn_ms()

    began = time.monotonic()
    cluster[victim].launch()
    cluster.wait_for([victim], PATIENCE_S)
    found["ready_s"] = time.monotonic() - began
    wait_until(leaders_are_back, PATIENCE_S, "it leads its partitions again")
    found["own_ms"] = bench.longest_turn_ms(cluster[victim])
    found["return_ms"] = bench.longest_turn_ms()
    found["elections"] = of_controller("chronikd_raft_term") - term
    for key, kind in ("memory_mb", "RssAnon"), ("peak_mb", "VmHWM"):
        found[key] = max(memory_mb(node.pid(), kind) for node in cluster.nodes.values())
    return found


WORKLOADS = {
    "change": sized(
        "a small change of large metadata, on the controller", small_change, "partitions",
        (10000, 100000), (100, 1000),
        [("topic_ms", "CPU time for a new topic", "ms", at_most(1.5, of="smaller")),
         ("scrape_ms", "longest turn of the next scrape", "ms", at_most(1.5, of="smaller"))]),
    "successors": sized(
        "the largest share of a dead broker's leaderships", successors, "brokers", (5, 50), (3, 4),
        [("killed", "of a broker that is killed", "%", at_most(10)),
         ("worst", "of any broker, by the order of the replicas", "%", at_most(10))]),
    "million": sized(
        "a voter among ten nodes dies and returns; 1 % of the partitions have records", million,
        "partitions", (100000, 1000000), (100, 1000),
        [("create_s", "time to create the partitions", "s"),
         ("fenced_s", "time until the node is fenced", "s"),
         ("ready_s", "time until the node is ready", "s"),
         ("death_ms", "longest turn at its death", "ms", at_most(50)),
         ("return_ms", "longest turn of the other nodes at its return", "ms", at_most(50)),
         ("own_ms", "longest turn of the returning node", "ms", at_most(50)),
         ("elections", "changes of the controller", "elections", at_most(0)),
         ("memory_mb", "memory per node", "MB", at_most(1024)),
         ("peak_mb", "peak memory per node", "MB")]),
}
