"""Brokers with a schema registry, and its REST API by hand."""

import base64
import contextlib
import http.client
import json
import tempfile

import wire
from broker import Chronikd, free_ports
from cluster import Cluster


def enable(broker, scheme="http"):
    """Before the broker's start."""
    broker.registry_port = free_ports(1)[0]
    broker.registry_url = f"{scheme}://{broker.host}:{broker.registry_port}"
    broker.overrides["chronik.registry.listener"] = broker.registry_url


def restart(broker, listens):
    broker.stop()
    broker.overrides.pop("chronik.registry.listener", None)
    if listens:
        enable(broker)
    broker.start()


class Site(contextlib.ExitStack):
    """Nodes with the listener, which end with the test."""

    def __init__(self, options):
        super().__init__()
        self.binary, self.work = options.binary, options.work

    def node(self, scheme="http", settings=None):
        """Not started."""
        work = tempfile.mkdtemp(dir=self.work)
        broker = Chronikd(work + "/data", work, self.binary, settings)
        if scheme:
            enable(broker, scheme)
        self.callback(broker.kill)
        return broker

    def cluster(self, ids=(1, 2, 3), listening=None, settings=None):
        cluster = Cluster(tempfile.mkdtemp(dir=self.work), self.binary, ids, settings)
        for node in listening or ids:
            enable(cluster[node])
        self.callback(cluster.kill_all)
        cluster.start()
        return cluster


def ask(broker, function, *arguments):
    with wire.connect(broker.bootstrap) as connection:
        return function(connection, *arguments)


def write_version(broker, subject, schema_id, name):
    """Produces a first version, as another registry does. The error code."""
    key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}
    value = {"subject": subject, "version": 1, "id": schema_id, "deleted": False} | record(name)
    batch = wire.batch(json.dumps(value).encode(), key=json.dumps(key).encode())
    return ask(broker, wire.produce, "_schemas", 0, batch)[0]


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def call(broker, method, path, body=None, headers=None, tls=None):
    """The status and the decoded body."""
    address = (broker.host, broker.registry_port)
    connection = (http.client.HTTPSConnection(*address, timeout=60, context=tls) if tls
                  else http.client.HTTPConnection(*address, timeout=60))
    try:
        connection.request(method, path, None if body is None else json.dumps(body),
                           {"Content-Type": "application/json", **(headers or {})})
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    finally:
        connection.close()


def record(name, doc=""):
    """The body that registers an Avro record without fields."""
    schema = {"type": "record", "name": name, "doc": doc, "fields": []}
    return {"schema": json.dumps(schema, separators=(",", ":"))}


def register(broker, subject, body, **more):
    """The id."""
    status, answer = call(broker, "POST", f"/subjects/{subject}/versions", body, **more)
    assert status == 200, answer
    return answer["id"]
