"""Measures what one team notices while another team uses up a shared limit.

Each workload starts a node with the memory of a container of 256 MiB. The user pay runs an
idempotent librdkafka producer with 1,000 records a second, whose p99 is measured in slices. The
first and the last slice are quiet. In the slices between them, eight programs of the user shop use
up the limit, and then retry every 100 ms. While they retry, pay also starts a new transactional
producer, a new group, and a request for the limit itself. Any error of pay fails the workload.
Connections and sessions give way only when they are idle, so pay first waits for that.

The workload `segments` instead sends 20,000 batches to a topic with segment.ms=1."""
import concurrent.futures
import contextlib
import functools
import statistics
import struct
import threading
import time

import greedy
import groups
import registry
import wire
from broker import Failed, wait_until
from comparison.bench import finish
from comparison.declarations import Suite, Workload, at_most
from greedy import LIMITS, Team
from instruments import parse

BATCHES, IN_FLIGHT = 20_000, 20
RETRY_S = 0.1


def start_node(bench):
    node = bench.node({**greedy.SETTINGS, "chronik.memory.bytes": 64 << 20, "max.connections": 100},
                      start=False)
    greedy.add_logins(node)
    registry.enable(node)
    node.start()
    (bench.work / "payloads").write_bytes((b"x" * 1024 + b"\n") * 4096)
    with wire.connect(node.bootstrap) as connection:
        wire.create_topics(connection, ["shop", "pay"], greedy.PARTITIONS, 1)
        wire.create_topic(connection, "pay.running", 1, 1)
        wire.create_topic(connection, "shop.segments", 1, 1, {"segment.ms": "1"})
    pay = bench.enter_context(Team(node, "pay"))
    pay.run_new_clients()  # creates the internal topics
    return bench.enter_context(Team(node, "shop")), pay


def measure_slice(bench, pay):
    return parse(finish(bench.spawn(
        bench.tools.path("rdload"), "produce", "pay.running", bench.work / "payloads", str(1 << 40),
        str(bench.o.slice_ms), "1000", "enable.idempotence=true", *pay.properties)))


def compare(bench, pay, press, check):
    """`press` gets two events: it sets the first at the limit, and returns after the second."""
    is_full, ends = threading.Event(), threading.Event()
    quiet, pressed = [measure_slice(bench, pay)], []
    with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        stack.callback(ends.set)
        presser = pool.submit(press, is_full, ends)
        while not pressed or not (is_full.is_set() or presser.done()):
            pressed.append(measure_slice(bench, pay))
        check()
    presser.result()
    quiet.append(measure_slice(bench, pay))
    quiet_us, pressed_us = (statistics.mean(line["p99_us"] for line in lines)
                            for lines in (quiet, pressed))
    return {"quiet_us": quiet_us, "pressed_us": pressed_us, "ratio": pressed_us / quiet_us,
            "longest_us": max(line["max_us"] for line in pressed)}


def use_up(limit, bench):
    shop, pay = start_node(bench)
    request, sizes, words = LIMITS[limit]

    def press(is_full, ends):
        time.sleep(1)  # the producer's first second is not measured
        connections = shop.exhaust(request, sizes)
        is_full.set()
        while not ends.wait(RETRY_S):
            for connection in connections:
                request(shop, connection, next(shop.numbers), sizes[-1])

    def is_named():
        status = bench.ctl(shop.node, "status --json").communicate()[0]
        return words in status and "the user shop holds" in status

    def check():
        if limit in ("fetch-sessions", "share-sessions", "connections"):
            time.sleep(greedy.IDLE_S + 1)
        if not pay.ask(request):
            raise Failed("pay is refused")
        pay.run_new_clients()
        wait_until(lambda: not words or is_named(), 10, "status names shop", 0.2)
    return compare(bench, pay, press, check)


def segments(bench):
    shop, pay = start_node(bench)
    head = struct.pack(">hhih", 0, 7, 0, 0) + struct.pack(">hhii", -1, -1, 60000, 1)
    head += wire.string("shop.segments") + struct.pack(">ii", 1, 0)
    began_ms = int(time.time() * 1000) - 2 * BATCHES
    frames = [groups.data(head + groups.data(wire.batch_of([(None, b"x", ())], began_ms + 2 * i)))
              for i in range(BATCHES)]

    def press(is_full, _):
        time.sleep(1)
        connection = shop.connect()
        for first in range(0, BATCHES, IN_FLIGHT):
            connection.sendall(b"".join(frames[first:first + IN_FLIGHT]))
            for _ in range(IN_FLIGHT):
                length, = struct.unpack(">i", wire.read_exactly(connection, 4))
                wire.read_exactly(connection, length)
        time.sleep(30)  # A backlog of segments delays pay only when its records fill the cache.
        is_full.set()
    figures = compare(bench, pay, press, pay.run_new_clients)
    return {**figures, "rolls": shop.node.metrics()["chronikd_segment_rolls_total"]}


FIGURES = [("quiet_us", "quiet p99", "ms"), ("pressed_us", "p99 beside shop", "ms"),
           ("ratio", "relative to the quiet p99", "times", at_most(3)),
           ("longest_us", "longest write beside shop", "ms")]

SUITE = Suite(__doc__, {
    **{limit: Workload(f"another team uses up the limit on {limit.replace('-', ' ')}",
                       functools.partial(use_up, limit), FIGURES, with_kafka=False)
       for limit in LIMITS},
    "segments": Workload("another team uses segment.ms=1", segments,
                         [*FIGURES, ("rolls", "rolls", "segments")], with_kafka=False),
}, ("chronikctl", "rdload"), parameters={"slice_ms": (2000, "that a slice is measured")})
