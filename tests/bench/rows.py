"""The rows of the benchmark: one function each, from a running broker to numbers.

A row gives {name of the number: value}; COLUMNS says which numbers are shown, in which unit,
whether more is better, and which first mark chronikd has to meet.
"""
import signal

# The batches of rows 1, 5, 6: value bytes, records of a batch, connections, requests in flight.
PRODUCE = {
    1: (1024, 15, 4, 5),
    2: (100, 1, 64, 1),
    5: (100, 1000, 1, 8),
    6: (1024, 1000, 1, 8),
    7: (100, 1, 64, 16),
    8: (100, 1, 1, 1),
}
HOT_MB = 200          # row 14: fits into the memory that holds the tail
TEN_THOUSAND = 10000  # rows 16 and 18
FIFTY_MB = ("--size", 1024, "--records", 1000, "--rate", 50, "--ms", 1000, "--warmup-ms", 0)


def produce(row):
    size, records, connections, inflight = PRODUCE[row]

    def run(broker, o):
        before = broker.written_bytes()
        line = broker.load("produce", "--topic", f"row{row}", "--size", size, "--records", records,
                           "--connections", connections, "--inflight", inflight,
                           "--ms", o.ms, "--warmup-ms", o.warmup_ms)
        produced = line["acked_records"] * size
        line["bytes_a_byte"] = (broker.written_bytes() - before) / produced
        return line
    return run


def lone_record(broker, o):
    write_us = None if o.quick else broker.durable_write_us()
    line = produce(8)(broker, o)
    return {**line, "write_us": write_us, "beyond_us": line["p50_us"] - write_us} if write_us \
        else line


def rounds(broker, o):
    result = {}
    for n in (100, 1000):
        line = broker.load("round", "--topic", f"row13-{n}", "--partitions", n, "--ms", o.ms,
                           "--warmup-ms", o.warmup_ms)
        result[f"p50_ms_{n}"] = line["p50_us"] / 1e3
        result[f"p99_ms_{n}"] = line["p99_us"] / 1e3
        result["foreign_percent"] = line["foreign_percent"]
    return result


def hot_fetch(broker, o):
    # 1 MiB batches, 200 a second for a second: then read round and round.
    broker.load("produce", "--topic", "row14", "--size", 1024, "--records", 1000, "--rate", HOT_MB,
                "--ms", 1000, "--warmup-ms", 0)
    return broker.load("fetch", "--topic", "row14", "--loop", 1, "--ids", 0, "--ms", o.ms,
                       "--warmup-ms", o.warmup_ms)


def with_loop_share(broker, *load):
    """Runs a load; adds the CPU time of the event loop's thread, which limits a node."""
    before = broker.cpu_ticks()
    line = broker.load(*load)
    loop, everything = (after - first for first, after in zip(before, broker.cpu_ticks()))
    if everything > 0:
        line["loop_s_gb"] = line["cpu_s_gb"] * loop / everything
    return line


def fifty_consumers(broker, o):
    broker.load("produce", "--topic", "row30", *FIFTY_MB)
    return with_loop_share(broker, "fetch", "--topic", "row30", "--loop", 1, "--ids", 0,
                           "--connections", 50, "--ms", o.ms, "--warmup-ms", o.warmup_ms)


def fifty_producers(broker, o):
    return with_loop_share(broker, "produce", "--topic", "row31", "--size", 1024, "--records", 256,
                           "--connections", 50, "--inflight", 2, "--partitions", 10, "--ms", o.ms,
                           "--warmup-ms", o.warmup_ms)


def connections(broker, o):
    """A broker of its own: memory that an earlier load gave back would hide what these take."""
    broker.fresh()
    broker.start()
    held = broker.load("idle", "--count", o.idle_connections, "--ms", 1000, "--warmup-ms", 500)
    storm = broker.load("storm", "--connections", 64, "--ms", o.ms, "--warmup-ms", o.warmup_ms)
    broker.stop()
    return {"connections_s": storm["connections_s"], "bytes_each": held["bytes_each"],
            "foreign_percent": storm["foreign_percent"]}


def many_partitions(broker, o):
    """A broker of its own: 10,000 partitions, started again cleanly and after kill -9."""
    broker.fresh()
    broker.start()
    broker.load("create", "--topic", "row16", "--topics", 10, "--partitions", TEN_THOUSAND // 10)
    result = {"rss_mb": broker.memory_mb(), "idle_percent": broker.cpu_percent(o.idle_s)}
    broker.stop()
    result["warm_start_ms"] = broker.start("row16-0", TEN_THOUSAND // 10)
    broker.stop(signal.SIGKILL)
    result["crash_start_ms"] = broker.start("row16-0", TEN_THOUSAND // 10)
    broker.stop()
    return result


def transactions(producers):
    def run(broker, o):
        return broker.load("txn", "--topic", f"txn{producers}", "--connections", producers,
                           "--partitions", min(producers, 10), "--ms", o.ms,
                           "--warmup-ms", o.warmup_ms)
    return run


def with_longest_turn(broker, prepare, load):
    """Runs a load on a broker of its own; adds the CPU time of the longest turn of its loop."""
    broker.fresh()
    broker.with_turn_clock = True
    broker.start()
    broker.with_turn_clock = False
    broker.load(*prepare)
    broker.longest_turn_ms()
    line = {**load(), "turn_ms": broker.longest_turn_ms()}
    broker.stop()
    return line


def rebalance(members, wanted_partitions, rounds):
    def run(broker, o):
        partitions = min(wanted_partitions, broker.partitions_max)
        if broker.tls:
            return {}  # the members speak plain text only
        return with_longest_turn(
            broker, ("create", "--topic", "shared", "--topics", 1, "--partitions", partitions),
            lambda: broker.tools.run("groups", "rebalance", broker.address, "shared", partitions,
                                     members, min(rounds, o.repeats)))
    return run


def crowd_of_consumers(broker, o):
    return with_longest_turn(
        broker, ("produce", "--topic", "row32", *FIFTY_MB),
        lambda: broker.load("fetch", "--topic", "row32", "--loop", 1, "--ids", 0,
                            "--connections", 200, "--ms", o.ms, "--warmup-ms", o.warmup_ms))


def share_group(broker, o):
    """The rate with a backlog, then the latency at 2,000 records a second."""
    def load(topic, *args):
        return broker.load("queue", "--topic", topic, "--connections", 100, "--size", 1024,
                           "--records", 10, "--ms", o.ms, *args)
    warmup_ms = int(o.kafka_warmup_s * 1000) if broker.name.startswith("Kafka") else o.warmup_ms
    line = load("row29", "--warmup-ms", warmup_ms)
    paced = load("row29-paced", "--rate", 200, "--warmup-ms", max(o.warmup_ms, 2000))
    return {**line, "p50_us": paced["p50_us"], "p99_us": paced["p99_us"]}


def start_empty(broker, o):
    broker.fresh()
    result = {"first_ack_ms": broker.start()}
    broker.stop()
    return result


def idle(broker, o):
    broker.fresh()
    broker.start()
    broker.cpu_percent(1)  # let it come to rest
    result = {"idle_percent": broker.cpu_percent(o.idle_s), "rss_mb": broker.memory_mb()}
    broker.stop()
    return result


# (row, title, function, on a broker that runs already, with the null sink too)
ROWS = [
    (1, "produce 1 KiB x 15, 4 conns x 5 in flight, acks=1", produce(1), True, True),
    (2, "produce one record, 64 conns", produce(2), True, True),
    (5, "produce 100 B x 1000, 1 conn x 8", produce(5), True, True),
    (6, "produce 1 KiB x 1000, 1 conn x 8", produce(6), True, True),
    (7, "produce one record, 64 conns x 16", produce(7), True, True),
    (8, "produce one record, 1 conn, closed loop", lone_record, True, True),
    (13, "a record to each of 100 and of 1,000 partitions", rounds, True, True),
    (14, "hot fetch of 1 MiB", hot_fetch, True, True),
    (16, "10,000 partitions", many_partitions, False, False),
    (18, "connections: a storm, and idle ones", connections, False, True),
    (19, "from an empty directory to the first ack", start_empty, False, False),
    (20, "one idle node", idle, False, False),
    (24, "transactions of one record, 1 producer", transactions(1), True, False),
    (25, "transactions of one record, 50 producers", transactions(50), True, False),
    (26, "consumer group: 50 members join, one leaves", rebalance(50, 100, 1), False, False),
    (27, "consumer group: 1,000 members, 10,000 partitions", rebalance(1000, TEN_THOUSAND, 1),
     False, False),
    (28, "consumer group: one of three is replaced", rebalance(3, 12, 3), False, False),
    (29, "share group: 100 consumers, one partition, 1 KiB", share_group, True, False),
    (30, "hot fetch of 1 MiB, 50 conns", fifty_consumers, True, False),
    (31, "produce 1 KiB x 256, 50 conns x 2", fifty_producers, True, False),
    (32, "hot fetch of 1 MiB, 200 conns", crowd_of_consumers, False, False),
]

# row: the key of an API that older builds lack (ConsumerGroupHeartbeat, ShareFetch)
APIS = {26: 68, 27: 68, 28: 68, 29: 78}

# row: (number, unit, factor, more is better, first mark or None)
COLUMNS = {
    1: [("cpu_s_gb", "CPU-s/GB", 1, False, 2.0), ("mb_s", "MB/s", 1, True, None),
        ("p99_us", "p99 us", 1, False, None)],
    2: [("cpu_s_m", "CPU-s/M", 1, False, 4.0), ("requests_s", "k requests/s", 1e-3, True, None),
        ("p50_us", "p50 us", 1, False, None), ("p99_us", "p99 us", 1, False, None)],
    5: [("records_s", "M records/s", 1e-6, True, None), ("cpu_s_gb", "CPU-s/GB", 1, False, None)],
    6: [("mb_s", "MB/s", 1, True, None), ("cpu_s_gb", "CPU-s/GB", 1, False, None),
        ("bytes_a_byte", "bytes written a byte", 1, False, 1.25)],
    7: [("requests_s", "k requests/s", 1e-3, True, 300), ("p50_us", "p50 us", 1, False, None),
        ("p99_us", "p99 us", 1, False, None)],
    8: [("p50_us", "p50 us", 1, False, None), ("write_us", "of these, a write", 1, False, None),
        ("beyond_us", "the rest", 1, False, None), ("p99_us", "p99 us", 1, False, None),
        ("p99.9_us", "p99.9 us", 1, False, None), ("cpu_s_m", "CPU-s/M", 1, False, None)],
    13: [("p50_ms_100", "ms, 100", 1, False, 1.0), ("p99_ms_100", "p99 ms", 1, False, None),
         ("p50_ms_1000", "ms, 1,000", 1, False, 6.0), ("p99_ms_1000", "p99 ms", 1, False, None)],
    14: [("mb_s", "MB/s", 1, True, 2000), ("cpu_s_gb", "CPU-s/GB", 1, False, None)],
    16: [("rss_mb", "MB resident", 1, False, None), ("idle_percent", "% CPU", 1, False, None),
         ("warm_start_ms", "ms to start", 1, False, None),
         ("crash_start_ms", "ms, after kill -9", 1, False, None)],
    18: [("connections_s", "connections/s", 1, True, None),
         ("bytes_each", "bytes, idle", 1, False, None)],
    19: [("first_ack_ms", "ms", 1, False, 50)],
    20: [("rss_mb", "MB resident", 1, False, 15), ("idle_percent", "% CPU", 1, False, 0.2)],
    **{row: [("txns_s", "transactions/s", 1, True, None),
             ("commit_p50_us", "p50 us, commit", 1, False, None),
             ("commit_p99_us", "p99 us", 1, False, None)] for row in (24, 25)},
    26: [("join_ms", "ms, all have a share", 1, False, 300),
         ("leave_ms", "ms, all owned again", 1, False, 300)],
    27: [("join_ms", "ms, all have a share", 1, False, 2000),
         ("turn_ms", "CPU-ms, longest turn", 1, False, 5)],
    28: [("moved_ms", "ms unowned, moves", 1, False, 300),
         ("kept_ms", "ms unowned, stays", 1, False, 0)],
    29: [("records_s", "k records/s", 1e-3, True, None), ("cpu_s_m", "CPU-s/M", 1, False, None),
         ("p50_us", "p50 us, at 2 k/s", 1, False, None), ("p99_us", "p99 us", 1, False, None)],
    **{row: [("mb_s", "MB/s", 1, True, None), ("cpu_s_gb", "CPU-s/GB", 1, False, None),
             ("loop_s_gb", "of these, the loop's", 1, False, None)] for row in (30, 31)},
    32: [("mb_s", "MB/s", 1, True, None), ("turn_ms", "CPU-ms, longest turn", 1, False, 5)],
}
