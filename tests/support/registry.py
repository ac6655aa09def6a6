"""Brokers with a schema registry, and its REST API by hand."""

import base64
import http.client
import json

from broker import free_ports


def enable(broker, scheme="http"):
    """Before the broker's start."""
    broker.registry_port = free_ports(1)[0]
    broker.registry_url = f"{scheme}://{broker.host}:{broker.registry_port}"
    broker.overrides["chronik.registry.listener"] = broker.registry_url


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
