"""Large metadata: the cost of a small change, the heirs of a dead broker, a million partitions."""
import collections
import concurrent.futures
import statistics
import time

import brokers
import wire
from broker import Failed, wait_until
from joiner import Joiner
from scale_rig import SMALLER, Row, at_most

SMALL_JOURNAL = {"chronik.journal.bytes": 16 << 20, "chronik.journal.chunk.bytes": 2 << 20}
PATIENCE_S = 120


def start_nodes(rig, n, settings):
    """Three voters, and nodes that join them."""
    cluster = rig.cluster(settings=settings)
    cluster.start()
    members = [peer.split("@")[1] for peer in cluster[1].peers.split(",")]
    for node in range(4, n + 1):
        cluster.clocks[node] = brokers.TurnClock(rig.tools, rig.folder / f"turn.{node}")
        cluster.nodes[node] = Joiner(str(rig.folder), f"node.{node}", members, str(rig.program),
                                     settings, node_id=node)
        cluster[node].inside = cluster.clocks[node].prefix
        cluster[node].launch()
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
        return sum(brokers.loop_cpu_s(cluster[node].pid()) for node in cluster.running())

    def is_idle():
        before = loops_s()
        time.sleep(0.5)
        return loops_s() - before < 0.01 * len(cluster.nodes)
    wait_until(is_idle, PATIENCE_S, "the nodes are idle")


def small_change(rig, partitions):
    cluster = start_nodes(rig, 3, {})
    fill(cluster, partitions, min(1000, partitions))
    wait_until_idle(cluster)
    node = cluster.wait_for_controller()
    n_topics, scrapes_ms = 20 if rig.small else 300, []
    with cluster.connect(node) as connection:
        for i in range(9):
            create(connection, [f"before-scrape-{i}"], 1)
            time.sleep(0.02)
            cluster.clocks[node].take_ms()
            cluster[node].get("/metrics")
            scrapes_ms.append(cluster.clocks[node].take_ms())
        before_s = brokers.loop_cpu_s(cluster[node].pid())
        for i in range(n_topics):
            create(connection, [f"one.more.{i}"], 1)
        topic_ms = (brokers.loop_cpu_s(cluster[node].pid()) - before_s) * 1000 / n_topics
    return {"topic_ms": topic_ms, "scrape_ms": statistics.median(scrapes_ms)}


def largest_share(heirs):
    return 100 * max(collections.Counter(heirs).values()) / len(heirs)


def successors(rig, n):
    def partitions():
        return {(topic, index): p for topic, of in cluster.metadata(1)["topics"].items()
                for index, p in of.items()}

    cluster = start_nodes(rig, n, SMALL_JOURNAL)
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


def million(rig, partitions):
    def of_controller(name):
        return cluster[controller].metrics().get(name)

    def leaders_are_back():
        time.sleep(1)
        name = "kafka_controller_kafkacontroller_preferredreplicaimbalancecount"
        return 0 in (cluster[node].metrics().get(name) for node in (controller, *voters))

    cluster = start_nodes(rig, 4 if rig.small else 10, {"chronik.partitions.max": partitions})
    began = time.monotonic()
    topics = fill(cluster, partitions, min(1000, partitions // 100))
    wait_until_idle(cluster)
    found = {"create_s": time.monotonic() - began}
    write_to(cluster, topics[::100])
    wait_until_idle(cluster)

    controller, voters = cluster.wait_for_controller(), cluster.voters()
    victim = next(node for node in voters if node != controller)
    term = of_controller("chronikd_raft_term")
    cluster.longest_turn_ms()
    began = time.monotonic()
    cluster[victim].kill()
    wait_until_fenced(cluster, voters)
    found["fenced_s"] = time.monotonic() - began
    write_to(cluster, topics[::100])
    found["death_ms"] = cluster.longest_turn_ms()

    began = time.monotonic()
    cluster[victim].launch()
    cluster.wait_for([victim], PATIENCE_S)
    found["ready_s"] = time.monotonic() - began
    wait_until(leaders_are_back, PATIENCE_S, "it leads its partitions again")
    found["own_ms"] = cluster.clocks[victim].take_ms()
    found["return_ms"] = cluster.longest_turn_ms()
    found["elections"] = of_controller("chronikd_raft_term") - term
    for key, kind in ("memory_mb", "RssAnon"), ("peak_mb", "VmHWM"):
        found[key] = max(brokers.memory_mb(node.pid(), kind) for node in cluster.nodes.values())
    return found


ROWS = [
    Row("change", "a small change of large metadata, on the controller", small_change,
        unit="partitions", sizes=(10000, 100000), small_sizes=(100, 1000),
        figures=[("topic_ms", "a new topic, CPU ms", at_most(1.5, of=SMALLER)),
                 ("scrape_ms", "the next scrape, longest turn, ms", at_most(1.5, of=SMALLER))]),
    Row("successors", "the largest share of a dead broker's leaderships", successors,
        unit="brokers", sizes=(5, 50), small_sizes=(3, 4),
        figures=[("killed", "of one that is killed, %", at_most(10)),
                 ("worst", "of any, by the order of replicas, %", at_most(10))]),
    Row("million", "ten nodes, 1 % of the partitions written to: a voter dies and returns", million,
        unit="partitions", sizes=(100000, 1000000), small_sizes=(100, 1000),
        figures=[("create_s", "created in, s"),
                 ("fenced_s", "fenced after, s"),
                 ("ready_s", "ready after, s"),
                 ("death_ms", "death: longest turn, ms", at_most(50)),
                 ("return_ms", "return: longest turn of the others, ms", at_most(50)),
                 ("own_ms", "return: its own longest turn, ms", at_most(50)),
                 ("elections", "elections", at_most(0)),
                 ("memory_mb", "memory of a node, MB", at_most(1024)),
                 ("peak_mb", "its peak, MB")]),
]
