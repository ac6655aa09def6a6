"""Measures the schema registry. The workload reads requires wrk, and only idle runs on --old."""
import concurrent.futures
import itertools
import json
import re
import shutil
import subprocess
import time
import urllib.error
import urllib.request

import registry
import wire
from broker import Failed, free_ports
from comparison.declarations import Suite, Workload, at_least, at_most
from instruments import memory_mb

TURN = at_most(5)
SERIAL = itertools.count(1)  # makes schemas and subjects differ


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def avro(n_fields, doc=""):
    fields = [{"name": f"field{i:04}", "type": "long", "doc": doc} for i in range(n_fields)]
    return {"schema": compact({"type": "record", "name": "R", "doc": "SERIAL", "fields": fields})}


def nested_avro(depth):
    schema = "long"
    for i in range(depth):
        schema = {"type": "record", "name": f"R{i}", "doc": "SERIAL",
                  "fields": [{"name": "f", "type": schema}]}
    return {"schema": compact(schema)}


def nested_one_of(depth):
    """Each level refers to the one below twice."""
    levels = {"0": {"const": "SERIAL"}}
    for i in range(depth):
        below = {"$ref": f"#/definitions/{i}"}
        levels[str(i + 1)] = {"oneOf": [below, {"type": "array", "items": below}]}
    return {"schemaType": "JSON",
            "schema": compact({"definitions": levels, "allOf": [levels[str(depth)]]})}


def protobuf(n_messages):
    fields = "".join(f"  int64 field{i:02} = {i};\n" for i in range(1, 46))
    messages = "".join(f"message M{i} {{\n{fields}}}\n" for i in range(n_messages))
    return {"schemaType": "PROTOBUF",
            "schema": f'syntax = "proto3";\noption java_package = "vSERIAL";\n{messages}'}


ORDINARY = compact(avro(114))
# The extreme schemas, each with a title.
HARD = {"avro": ("Avro of 1 MB", compact(avro(9000, "x" * 55))),
        "escapes": ("Avro of 1 MB, mostly escapes", compact(avro(1, 'é' + '"' * 250000))),
        "protobuf": ("Protobuf of 1 MB", compact(protobuf(820))),
        "nested": ("Avro with 190 levels", compact(nested_avro(190))),
        "one_of": ("JSON Schema with 30 levels of oneOf", compact(nested_one_of(30)))}


def call(url, method, path, schema=None, tolerated=None):
    """Returns the response's body."""
    body = schema and schema.replace("SERIAL", str(next(SERIAL))).encode()
    request = urllib.request.Request(url + path, body, {"Content-Type": "application/json"},
                                     method=method)
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return response.read()
    except urllib.error.HTTPError as error:
        if error.code != tolerated:
            raise Failed(f"{method} {url}{path}: {error.read().decode()}") from None
        return error.read()


def register(url, schema):
    """Returns the paths of a new subject and of its id."""
    subject = f"/subjects/bench-{next(SERIAL)}"
    answer = json.loads(call(url, "POST", subject + "/versions", schema))
    return subject, f"/schemas/ids/{answer['id']}"


def exercise(url, schema):
    subject, by_id = register(url, schema)
    call(url, "POST", subject + "/versions", schema, tolerated=409)
    for path in (by_id, by_id + "/schema", by_id + "?format=serialized"):
        call(url, "GET", path)
    for path in (subject + "/versions/1", subject + "/versions/1?permanent=true"):
        call(url, "DELETE", path)


def start_cluster(bench):
    cluster = bench.cluster(start=False, clocked=True)
    for node in cluster.nodes.values():
        registry.enable(node)
    cluster.start()
    return cluster


def leader_and_follower(cluster):
    cluster.wait_for_isr("_schemas", 3)
    leader = cluster.partitions("_schemas")[0]["leader"]
    return leader, leader % 3 + 1


def listener():
    return {"chronik.registry.listener": f"http://127.0.0.1:{free_ports(1)[0]}"}


def read_rate(url):
    out = subprocess.check_output(["wrk", "-t1", "-c32", "-d5s", url], text=True)
    if "Non-2xx" in out or " 0 requests in" in out:
        raise Failed(out)
    return float(re.search(r"Requests/sec: +([\d.]+)", out)[1])


def reads(bench):
    cluster = start_cluster(bench)
    _, path = register(cluster[1].registry_url, ORDINARY)
    leader, follower = (read_rate(cluster[node].registry_url + path)
                        for node in leader_and_follower(cluster))
    figures = {"leader": leader, "follower": follower}
    if url := bench.o.other:
        other = read_rate(url + register(url, ORDINARY)[1])
        figures.update(other=other, of_other=min(leader, follower) / other)
    return figures


def election(bench):
    cluster = start_cluster(bench)
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        *_, (_, path) = pool.map(register, [cluster[1].registry_url] * 10000, [ORDINARY] * 10000)
    leader, follower = leader_and_follower(cluster)
    bench.longest_turn_ms()
    began = time.monotonic()
    cluster[leader].kill()
    call(cluster[follower].registry_url, "GET", path)
    return {"ms": (time.monotonic() - began) * 1000, "turn_ms": bench.longest_turn_ms()}


def idle(bench):
    figures = {}
    for case, settings in [("off", {}), *[("on", listener())] * (bench.name != "old")]:
        figures[f"{case}_start_ms"] = bench.first_ack_ms(bench.node(settings, start=False))
        node = bench.node(settings)
        bench.load(node, "create", topic="first")
        time.sleep(1)
        figures[f"{case}_percent"] = bench.idle_percent(node, 2)
        figures[f"{case}_mb"] = memory_mb(node.pid(), "VmRSS")
        node.kill()
    return figures


def turns(bench):
    cluster = start_cluster(bench)
    register(cluster[1].registry_url, ORDINARY)
    leader, follower = leader_and_follower(cluster)
    bench.longest_turn_ms()
    figures = {}
    for name, (_, schema) in HARD.items():
        for node in (leader, follower):
            exercise(cluster[node].registry_url, schema)
        figures[name] = bench.longest_turn_ms()

    key = {"keytype": "SCHEMA", "subject": "foreign", "version": 1, "magic": 1}
    value = {"id": 1000000, **json.loads(HARD["avro"][1])}
    batch = wire.batch(compact(value).encode(), key=compact(key).encode())
    with cluster.connect(leader) as connection:
        wire.produce(connection, "_schemas", 0, batch)
    figures["produced"] = bench.longest_turn_ms()
    cluster[leader].kill()
    call(cluster[follower].registry_url, "GET", f"/schemas/ids/{value['id']}")
    return {**figures, "load": bench.longest_turn_ms()}


def p99_us(bench, node, url=None, schemas=()):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(bench.load, node, "produce", topic="first", rate=1000, ms=2000)
        for schema in itertools.takewhile(lambda _: not load.done(), itertools.cycle(schemas)):
            exercise(url, schema)
        return load.result()["p99_us"]


def produce(bench):
    """The same requests to a second node show what sharing the processors and the disk costs."""
    nodes = {place: bench.node(listener()) for place in ("same", "other")}
    figures = {"alone_us": p99_us(bench, nodes["same"])}
    for (kind, word), place in itertools.product((("nested", "levels"), ("large", "MB")), nodes):
        figures[f"{kind}_{place}_us"] = p99_us(
            bench, nodes["same"], nodes[place].overrides["chronik.registry.listener"],
            [schema for title, schema in HARD.values() if word in title])
    return figures


def prepare(parser, o):
    if "reads" in o.names and not shutil.which("wrk"):
        parser.error("the workload reads needs wrk: apt-get install wrk")


SUITE = Suite(__doc__, {
    "reads": Workload("a schema of 5 KB, by id, on 32 connections", reads, [
        ("leader", "on the leader", "reads/s"), ("follower", "on another node", "reads/s"),
        ("other", "on the other registry", "reads/s"),
        ("of_other", "the slower node, relative to the other registry", "times", at_least(10))]),
    "election": Workload("the leader of 10,000 schemas of 5 KB dies", election, [
        ("ms", "time until all schemas are served", "ms", at_most(1000)),
        ("turn_ms", "longest turn while the schemas load", "ms", TURN)]),
    "idle": Workload("an idle node", idle, [
        (f"{case}_{key}", f"{title} {word} the listener", unit)
        for case, word in (("off", "without"), ("on", "with"))
        for key, title, unit in (("start_ms", "time to the first acknowledgement", "ms"),
                                 ("percent", "CPU use", "% of a core"), ("mb", "memory", "MB"))]),
    "turns": Workload("the longest turn for an extreme schema", turns, [
        *((name, title, "ms", TURN) for name, (title, _) in HARD.items()),
        ("produced", "a schema of 1 MB, produced directly to `_schemas`", "ms", TURN),
        ("load", "loading all these schemas", "ms", TURN)]),
    "produce": Workload("the p99 latency of a record each millisecond", produce, [
        ("alone_us", "without schema requests", "ms"),
        *((f"{kind}_{place}_us", f"beside {kind} schemas on the {place} node", "ms")
          for kind in ("nested", "large") for place in ("same", "other"))]),
}, ("loadgen", "libturn_clock.so"), prepare=prepare,
    takes_part=lambda _, name, broker: broker != "old" or name == "idle",
    arguments=lambda p: p.add_argument("--other", metavar="URL",
                                       help="a running registry, which gets subjects bench-N"))
