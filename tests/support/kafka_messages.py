"""Requests and answers as dictionaries, by the message definitions that Apache Kafka publishes
inside its client library: for tests that must not depend on our own schemas and codec."""

import json
import re
import struct
import zipfile

import wire
from broker import wait_until

FOR_NOW = (14, 15, 16, 51, 88)  # loading, nobody there, not here; a transaction is ending
LAST_VERSION = 0x7FFF
NUMBERS = {"int8": "b", "int16": "h", "int32": "i", "int64": "q", "uint16": "H", "uint32": "I",
           "float64": "d"}


def versions(text):
    """The first and the last version of "3+", "1-4", "2"; of "none" a range without any."""
    if text in (None, "none"):
        return range(0)
    if text.endswith("+"):
        return range(int(text[:-1]), LAST_VERSION)
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


class Field:
    def __init__(self, definition, structs):
        self.name = definition["name"]
        self.is_array = definition["type"].startswith("[]")
        self.type = definition["type"].removeprefix("[]")
        self.versions = versions(definition["versions"])
        self.nullable = versions(definition.get("nullableVersions"))
        self.tag = definition.get("tag")
        self.tagged = versions(definition.get("taggedVersions"))
        self.word = definition.get("default")
        fields = definition.get("fields") or structs.get(self.type)
        self.fields = fields and [Field(f, structs) for f in fields]

    def default(self):
        if self.word == "null":
            return None
        if self.is_array:
            return []
        if self.fields:
            return {}
        if self.type == "bool":
            return str(self.word).lower() == "true"
        if self.type in NUMBERS:
            return int(str(self.word or 0), 0)
        return {"string": self.word or "", "uuid": "0" * 32}.get(self.type, b"")


class Message:
    def __init__(self, definition):
        self.key = definition["apiKey"]
        self.versions = versions(definition["validVersions"])
        self.flexible = versions(definition.get("flexibleVersions"))
        structs = {s["name"]: s["fields"] for s in definition.get("commonStructs", [])}
        self.fields = [Field(f, structs) for f in definition["fields"]]


def load(classpath):
    """API name -> (request, response), from the kafka-clients jar of a class path."""
    jar = next(path for path in classpath.split(":") if "/kafka-clients-" in path)
    found = {}
    with zipfile.ZipFile(jar) as files:
        for name in files.namelist():
            match = re.fullmatch(r"common/message/(\w+)(Request|Response)\.json", name)
            if match:
                text = re.sub(r"^\s*//.*$", "", files.read(name).decode(), flags=re.M)
                definition = json.loads(text)
                if definition["validVersions"] != "none":
                    found.setdefault(match[1], {})[match[2]] = Message(definition)
    return {api: (m["Request"], m["Response"]) for api, m in found.items() if len(m) == 2}


# ---- writing ------------------------------------------------------------------------------------


def varint(n):
    out = b""
    while n > 127:
        out += bytes([n & 127 | 128])
        n >>= 7
    return out + bytes([n])


def put_length(value, form, flexible):
    n = -1 if value is None else len(value)
    return varint(n + 1) if flexible else struct.pack(">" + form, n)


def put_one(field, version, flexible, value):
    if field.fields:
        optional = version in field.nullable and not field.is_array
        if optional and value is None:
            return b"\xff"
        return (b"\1" if optional else b"") + put_fields(field.fields, version, flexible, value)
    if field.type == "bool":
        return bytes([value])
    if field.type in NUMBERS:
        return struct.pack(">" + NUMBERS[field.type], value)
    if field.type == "uuid":
        return bytes.fromhex(value)
    if field.type == "string" and value is not None:
        value = value.encode()
    form = "h" if field.type == "string" else "i"
    return put_length(value, form, flexible) + (value or b"")


def put_value(field, version, flexible, value):
    if field.is_array:
        return put_length(value, "i", flexible) + b"".join(
            put_one(field, version, flexible, item) for item in value or [])
    return put_one(field, version, flexible, value)


def put_fields(fields, version, flexible, values):
    """Leaves out what the version does not have; a field without a value has its default."""
    unknown = set(values) - {field.name for field in fields}
    assert not unknown, "no such fields: %s" % unknown
    out, tags = b"", b""
    n_tags = 0
    for field in fields:
        if version not in field.versions:
            continue
        value = values.get(field.name, field.default())
        if version not in field.tagged:
            out += put_value(field, version, flexible, value)
        elif field.name in values:
            content = put_value(field, version, flexible, value)
            tags += varint(field.tag) + varint(len(content)) + content
            n_tags += 1
    return out + (varint(n_tags) + tags if flexible else b"")


# ---- reading ------------------------------------------------------------------------------------


class Reader(wire.Reader):
    def varint(self):
        value = shift = 0
        while True:
            byte = self.take("B")
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value

    def bytes(self, n):
        self.at += n
        assert self.at <= len(self.data), "the answer ends too early"
        return self.data[self.at - n:self.at]

    def length(self, form, flexible):
        return self.varint() - 1 if flexible else self.take(form)

    def skip_tags(self):
        for _ in range(self.varint()):
            self.varint()
            self.bytes(self.varint())


def take_one(field, version, flexible, data):
    if field.fields:
        if version in field.nullable and not field.is_array and data.take("b") < 0:
            return None
        return take_fields(field.fields, version, flexible, data)
    if field.type == "bool":
        return data.take("b") != 0
    if field.type in NUMBERS:
        return data.take(NUMBERS[field.type])
    if field.type == "uuid":
        return data.bytes(16).hex()
    n = data.length("h" if field.type == "string" else "i", flexible)
    if n < 0:
        return None
    return data.bytes(n).decode() if field.type == "string" else data.bytes(n)


def take_value(field, version, flexible, data):
    if field.is_array:
        n = data.length("i", flexible)
        return None if n < 0 else [take_one(field, version, flexible, data) for _ in range(n)]
    return take_one(field, version, flexible, data)


def take_fields(fields, version, flexible, data):
    out = {field.name: take_value(field, version, flexible, data) for field in fields
           if version in field.versions and version not in field.tagged}
    for _ in range(data.varint() if flexible else 0):
        tag, n = data.varint(), data.varint()
        end = data.at + n
        field = next(f for f in fields if f.tag == tag and version in f.tagged)
        out[field.name] = take_value(field, version, flexible, data)
        assert data.at == end, "tag %d has another length" % tag
    return out


# ---- talking ------------------------------------------------------------------------------------


def call(connection, message, version, body):
    """Sends one request, and gives the answer, which must be read to its last byte."""
    send(connection, message, version, body)
    return receive(connection, message, version)


def send(connection, message, version, body, client_id="test"):
    request = message[0]
    flexible = version in request.flexible
    frame = struct.pack(">hhi", request.key, version, 7) + wire.string(client_id)
    frame += b"\0" * flexible + put_fields(request.fields, version, flexible, body)
    connection.sendall(struct.pack(">i", len(frame)) + frame)


def receive(connection, message, version):
    request, response = message
    size = struct.unpack(">i", wire.read_exactly(connection, 4))[0]
    data = Reader(wire.read_exactly(connection, size))
    assert data.take("i") == 7, "the answer to another request"
    if version in request.flexible:
        data.skip_tags()
    answer = take_fields(response.fields, version, version in response.flexible, data)
    assert data.at == size, "%d bytes too many" % (size - data.at)
    return answer


def settled(ask, api, version, body):
    """What `ask` answers, once that is no error for the moment."""
    def answer():
        found = ask(api, version, body)
        errors = re.findall(r"ErrorCode': (\d+)", str(found))
        return not any(int(error) in FOR_NOW for error in errors) and found
    return wait_until(answer, 20, "%s is answered" % api)
