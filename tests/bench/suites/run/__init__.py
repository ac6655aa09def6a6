"""Measures chronikd with the load generator, against its ceilings and against Apache Kafka.

It runs the workloads of one node, or with --nodes 3 those of three nodes. With --kafka, it runs
both. The null sink is a server that only responds. A "!" marks figures during which other programs
used more than 5 % of the machine. A missed mark does not change the exit code.

chronikd always syncs, and Kafka has its defaults. The synced Kafka has
log.flush.interval.messages=1; --kafka runs it only for single-record."""
from comparison.declarations import Suite
from suites.run import one, three

WORKLOADS = {**one.WORKLOADS, **three.WORKLOADS}
# The command line also accepts these numbers.
NUMBERS = {
    1: "small-batches", 2: "synchronous", 5: "small-records", 6: "large-batches", 7: "pipelined",
    8: "single-record", 9: "replicated-record", 10: "replicated-steady",
    11: "replicated-small-records replicated-batches", 12: "end-to-end", 13: "wide-write",
    14: "hot-fetch", 16: "many-partitions", 18: "connections", 19: "first-start", 20: "idle",
    21: "killed-node", 22: "paused-node", 23: "killed-controller", 24: "transactions-1",
    25: "transactions-50", 26: "group-50", 27: "group-1000", 28: "replaced-consumer",
    29: "share-group", 30: "fetch-50", 31: "produce-50", 32: "fetch-200",
}


def arguments(p):
    p.add_argument("--nodes", type=int, choices=(1, 3), default=1)
    for flag, text in (("--tls", "also measure the brokers with TLS"),
                       ("--offload", "also move all connections to network threads"),
                       ("--kafka-synced", "also measure a Kafka that syncs each append"),
                       ("--no-broker", "measure only Kafka and the ceilings")):
        p.add_argument(flag, action="store_true", help=text)


def prepare(parser, o):
    """Unless the workloads are arguments, the number of nodes selects among them."""
    if o.nodes == 3 and (o.kafka_synced or o.pin):
        parser.error("--nodes 3 excludes --kafka-synced and --pin")
    if not o.workloads:
        wanted = {*o.names, *(f"replicated-{name}" for name in o.names)}
        o.names = [name for name, workload in WORKLOADS.items()
                   if name in wanted and workload.nodes in (o.nodes, 3 * o.kafka)]


def brokers(o):
    variants = {"tls": o.tls, "offload": o.offload, "offload-tls": o.offload and o.tls}
    others = {"kafka": o.kafka, "synced": o.kafka or o.kafka_synced,
              "kafka-tls": o.kafka and o.tls, "null": True}
    return [name for name, wanted in {**dict.fromkeys(o.builds, True), **variants, **others}.items()
            if wanted and not (o.no_broker and name in ("chronikd", *variants))]


def takes_part(o, name, broker):
    if WORKLOADS[name].nodes == 3:
        return broker in (*o.builds, "kafka")
    if broker == "null" or name in one.DISK_WORKLOADS:
        return broker == "null" and name in one.WITH_SINK
    if broker == "synced":
        return o.kafka_synced or name == "single-record"
    return not (broker.endswith("tls") and name in one.PLAINTEXT_ONLY)


SUITE = Suite(
    __doc__, WORKLOADS, ("loadgen", "nullsink", "diskloop", "groups", "pulse", "libturn_clock.so"),
    parameters={
        "ms": (3000, "the duration of a measurement"),
        "warmup_ms": (500, "before each measurement"),
        "kafka_warmup_s": (15.0, "the load before Kafka is measured"),
        "idle_s": (5.0, "how long the CPU time of an idle node is measured"),
        "idle_connections": (10_000, "of the workload connections"),
        "pin": (False, "run the brokers on CPU 0, and the generator on CPU 1"),
        "pretouch": (False, "write and delete 4 GB first; a virtual machine's new memory is slow"),
        "limit": (0, "give each broker a disk that accepts so many MB/s; requires root"),
    },
    quick={"runs": 1, "ms": 500, "warmup_ms": 200, "idle_s": 1.0, "kafka_warmup_s": 3.0,
           "idle_connections": 1000},
    sets={str(number): names for number, names in NUMBERS.items()}, with_kafka=True,
    enforces_marks=False, arguments=arguments, prepare=prepare, brokers=brokers,
    takes_part=takes_part)
