"""A few requests by hand, for what no client shows: which codec the stored batches have, what each
node of a cluster says by itself, when exactly the first record is acknowledged again."""

import functools
import socket
import struct
import time

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
LATEST, EARLIEST = -1, -2


def connect(bootstrap):
    host, port = bootstrap.rsplit(":", 1)
    return socket.create_connection((host, int(port)), 30)


def read_exactly(connection, n):
    data = b""
    while len(data) < n:
        part = connection.recv(n - len(data))
        if not part:
            raise OSError("the broker closed the connection")
        data += part
    return data


def request(connection, key, version, body):
    """Sends one request with an old-style header; the body of the answer."""
    message = struct.pack(">hhih4s", key, version, 7, 4, b"test") + body
    connection.sendall(struct.pack(">i", len(message)) + message)
    answer = read_exactly(connection, struct.unpack(">i", read_exactly(connection, 4))[0])
    assert struct.unpack(">i", answer[:4])[0] == 7
    return answer[4:]


def string(text):
    return struct.pack(">h", len(text)) + text.encode()


def fetch(connection, topic, partition, offset, max_bytes=64 << 20):
    """Fetch v4 of one partition: the bytes of its batches."""
    error, data = try_fetch(connection, topic, partition, offset, max_bytes)
    assert error == 0, "fetch: error %d" % error
    return data


def try_fetch(connection, topic, partition, offset, max_bytes=64 << 20, wait_ms=100):
    """Fetch v4 of one partition: the error code and the bytes of its batches."""
    body = struct.pack(">iiiib", -1, wait_ms, 1, max_bytes, 0) + struct.pack(">i", 1)
    body += string(topic) + struct.pack(">iiqi", 1, partition, offset, max_bytes)
    answer = request(connection, 1, 4, body)
    at = 4 + 4 + 2 + len(topic) + 4 + 4  # throttle, topics, name, partitions, partition
    error, _, _, aborted = struct.unpack(">hqqi", answer[at:at + 22])
    at += 22 + 16 * max(aborted, 0)
    length = struct.unpack(">i", answer[at:at + 4])[0]
    return error, answer[at + 4:at + 4 + max(length, 0)]


def list_offset(connection, topic, partition, time_ms=LATEST):
    """ListOffsets v1."""
    body = struct.pack(">ii", -1, 1) + string(topic) + struct.pack(">iiq", 1, partition, time_ms)
    error, _, offset = struct.unpack(">hqq", request(connection, 2, 1, body)[-18:])
    assert error == 0, "list offsets: error %d" % error
    return offset


def raw_batches(connection, topic, partition, offset=0):
    """Every batch of a partition: first offset, and bytes."""
    while data := fetch(connection, topic, partition, offset):
        while len(data) >= 61:
            base, length = struct.unpack(">qi", data[:12])
            if len(data) < 12 + length:
                break
            yield base, data[:12 + length]
            offset = base + struct.unpack(">i", data[23:27])[0] + 1
            data = data[12 + length:]


def batches(bootstrap, topic, partition=0):
    """Every batch of a partition: (first offset, codec, records)."""
    with connect(bootstrap) as connection:
        return [(base, CODECS[batch[22] & 7], struct.unpack(">i", batch[57:61])[0])
                for base, batch in raw_batches(connection, topic, partition)]


class Reader:
    """Takes an answer apart."""

    def __init__(self, data):
        self.data = data
        self.at = 0

    def take(self, form):
        values = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return values[0] if len(values) == 1 else values

    def string(self):
        length = self.take("h")
        if length < 0:
            return None
        self.at += length
        return self.data[self.at - length:self.at].decode()

    def skip_compact(self):
        length = self.take("b") - 1
        self.at += max(length, 0)

    def array(self, item):
        return [item() for _ in range(self.take("i"))]

    def ids(self):
        return self.array(lambda: self.take("i"))


def metadata(connection, topics=None):
    """Metadata v7: {"brokers": {id: port}, "controller": id, "topics": {name: {partition: {...}}}}.
    `topics` None: all."""
    names = -1 if topics is None else len(topics)
    body = struct.pack(">i", names) + b"".join(map(string, topics or [])) + b"\0"
    answer = Reader(request(connection, 3, 7, body))

    def broker():
        node, _, port, _ = answer.take("i"), answer.string(), answer.take("i"), answer.string()
        return node, port

    def partition():
        error, index, leader, epoch = answer.take("hiii")
        return index, {"error": error, "leader": leader, "epoch": epoch,
                       "replicas": answer.ids(), "isr": answer.ids(), "offline": answer.ids()}

    def topic():
        _, name, _ = answer.take("h"), answer.string(), answer.take("b")
        return name, dict(answer.array(partition))

    answer.take("i")
    brokers = dict(answer.array(broker))
    _, controller = answer.string(), answer.take("i")
    return {"brokers": brokers, "controller": controller, "topics": dict(answer.array(topic))}


def create_topics(connection, names, partitions, replication, configs=None, timeout_ms=10000):
    """CreateTopics v4: the error codes. `partitions`: how many, or the replicas of each."""
    placed = partitions if isinstance(partitions, list) else []
    count = (-1, -1) if placed else (partitions, replication)
    pairs = configs if isinstance(configs, list) else (configs or {}).items()
    body = struct.pack(">i", len(names))
    for name in names:
        body += string(name) + struct.pack(">ihi", *count, len(placed))
        for index, replicas in enumerate(placed):
            body += struct.pack(">ii%di" % len(replicas), index, len(replicas), *replicas)
        body += struct.pack(">i", len(pairs))
        for key, value in pairs:
            body += string(key) + string(value)
    answer = Reader(request(connection, 19, 4, body + struct.pack(">ib", timeout_ms, 0)))
    answer.take("i")

    def topic():
        answer.string()
        error = answer.take("h")
        answer.string()
        return error
    return answer.array(topic)


def create_topic(connection, name, partitions, replication=-1, configs=None, timeout_ms=10000):
    return create_topics(connection, [name], partitions, replication, configs, timeout_ms)[0]


def delete_topic(connection, name):
    """DeleteTopics v1: the error."""
    body = struct.pack(">i", 1) + string(name) + struct.pack(">i", 5000)
    answer = Reader(request(connection, 20, 1, body))
    answer.take("ii")
    answer.string()
    return answer.take("h")


def delete_records(connection, topic, partition, offset):
    """DeleteRecords v0: error and log start."""
    body = struct.pack(">i", 1) + string(topic)
    body += struct.pack(">iiqi", 1, partition, offset, 5000)
    answer = Reader(request(connection, 21, 0, body))
    answer.take("ii")
    answer.string()
    _, _, start, error = answer.take("iiqh")
    return error, start


def reassign(connection, topic, moves):
    """AlterPartitionReassignments v0 of {partition: replicas or None}: error codes by partition."""
    def compact(items):
        return bytes([len(items) + 1]) + b"".join(items)

    def partition(index, replicas):
        ids = b"\0" if replicas is None else compact([struct.pack(">i", r) for r in replicas])
        return struct.pack(">i", index) + ids + b"\0"

    name = topic.encode()
    parts = compact([partition(*move) for move in moves.items()])
    body = struct.pack(">i", 10000) + compact([bytes([len(name) + 1]) + name + parts + b"\0"])
    answer = Reader(request(connection, 45, 0, b"\0" + body + b"\0"))  # tags of the head, too
    answer.take("bih")
    assert answer.take("bb")[0] == 0, "it has a message"
    answer.skip_compact()  # the name
    errors = {}
    for _ in range(answer.take("b") - 1):
        index, error = answer.take("ih")
        answer.skip_compact()  # the message
        answer.take("b")
        errors[index] = error
    return errors


def move_to_dir(connection, topic, partition, path):
    """AlterReplicaLogDirs v1 of one replica: the error."""
    body = struct.pack(">i", 1) + string(path)
    body += struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, partition)
    return struct.unpack(">h", request(connection, 34, 1, body)[-2:])[0]


def elect_preferred(connection, unclean=False):
    """ElectLeaders v1 of the preferred leaders of all partitions, or of any: the error code."""
    answer = Reader(request(connection, 43, 1, struct.pack(">bii", unclean, -1, 10000)))
    return answer.take("ih")[1]


def set_feature(connection, name, level):
    """UpdateFeatures v1, an upgrade: the error code."""
    name = name.encode()
    update = bytes([len(name) + 1]) + name + struct.pack(">hb", level, 1) + b"\0"
    body = struct.pack(">i", 10000) + b"\2" + update + b"\0\0"
    return Reader(request(connection, 57, 1, b"\0" + body)).take("bih")[2]  # tags of the head


def unregister(connection, node):
    """UnregisterBroker v0: error code and message."""
    answer = Reader(request(connection, 64, 0, b"\0" + struct.pack(">i", node) + b"\0"))
    error, length = answer.take("bihB")[2:]
    if length > 127:  # a varint of two bytes
        length += (answer.take("B") - 1) * 128
    return error, answer.data[answer.at:answer.at + max(length - 1, 0)].decode()


BROKER, CLIENT_METRICS = 4, 16  # types of resources that have settings


def set_broker_config(connection, node, name, value, validate_only=False):
    """Of one broker, or of all ("")."""
    return set_config(connection, BROKER, node, name, value, validate_only)


def set_config(connection, kind, resource, name, value, validate_only=False):
    """IncrementalAlterConfigs v0: error code and message."""
    body = struct.pack(">ib", 1, kind) + string(resource) + struct.pack(">i", 1)
    body += string(name) + b"\0" + string(value) + bytes([validate_only])
    answer = Reader(request(connection, 44, 0, body))
    return answer.take("iih")[2], answer.string()


def quorum(connection):
    """DescribeQuorum v0: (leader, voters, observers); of each node the end of its log."""
    name = b"__cluster_metadata"
    body = b"\0\2" + bytes([len(name) + 1]) + name + b"\2" + struct.pack(">i", 0) + b"\0\0\0"
    answer = Reader(request(connection, 55, 0, body))
    answer.take("bhb")
    answer.skip_compact()
    leader = answer.take("bihiiq")[3]

    def replicas():
        found = (answer.take("iqb") for _ in range(answer.take("b") - 1))
        return {node: end for node, end, _ in found}
    return leader, replicas(), replicas()


def make_crc32c_table():
    table = []
    for byte in range(256):
        for _ in range(8):
            byte = (byte >> 1) ^ (0x82F63B78 if byte & 1 else 0)
        table.append(byte)
    return table


CRC32C = make_crc32c_table()


@functools.cache
def load_isal_crc():
    """Returns the function of a library that brokers need too, or None on another machine."""
    import ctypes
    try:
        function = ctypes.CDLL("libisal.so.2").crc32_iscsi
    except OSError:
        return None
    function.argtypes = ctypes.c_char_p, ctypes.c_int, ctypes.c_uint32
    function.restype = ctypes.c_uint32
    return function


def crc32c(data):
    """The loop is independent of the broker's library, but too slow for long data."""
    crc = 0xFFFFFFFF
    if len(data) > 512 and (function := load_isal_crc()):
        return function(bytes(data), len(data), crc) ^ 0xFFFFFFFF
    for byte in data:
        crc = (crc >> 8) ^ CRC32C[(crc ^ byte) & 0xFF]
    return crc ^ 0xFFFFFFFF


def varint(value):
    """A small positive number, zigzag-encoded."""
    value <<= 1
    out = b""
    while value > 0x7F:
        out += bytes([value & 0x7F | 0x80])
        value >>= 7
    return out + bytes([value])


def batch_of(records, time_ms=None, producer=(-1, -1, -1), in_txn=False):
    """A batch of (key, value, headers); `producer`: id, epoch, and the first sequence."""
    def sized(data):
        return b"\1" if data is None else varint(len(data)) + data

    parts = []
    for i, (key, value, headers) in enumerate(records):
        record = b"\0\0" + varint(i) + sized(key) + sized(value) + varint(len(headers))
        parts.append(sized(record + b"".join(sized(name) + sized(text) for name, text in headers)))
    at_ms = int(time.time() * 1000) if time_ms is None else time_ms
    rest = struct.pack(">hiqqqhii", 16 * in_txn, len(parts) - 1, at_ms, at_ms, *producer,
                       len(parts)) + b"".join(parts)
    return struct.pack(">qiibI", 0, 9 + len(rest), -1, 2, crc32c(rest)) + rest


def batch(value, n=1, producer=(-1, -1, -1), in_txn=False, key=None, ahead_ms=0):
    """A batch of `n` equal records."""
    return batch_of([(key, value, ())] * n, int(time.time() * 1000) + ahead_ms, producer, in_txn)


def stamped(records, time_ms):
    """The batch as it is read from a topic with log-append time."""
    rest = struct.pack(">h", 8) + records[23:35] + struct.pack(">q", time_ms) + records[43:]
    return records[:17] + struct.pack(">I", crc32c(rest)) + rest


def produce(connection, topic, partition, records, acks=-1, timeout_ms=5000, txn=None):
    """Produce v7 of one batch: the error code and the base offset."""
    body = struct.pack(">h", -1) if txn is None else string(txn)
    body += struct.pack(">hi", acks, timeout_ms) + struct.pack(">i", 1) + string(topic)
    body += struct.pack(">iii", 1, partition, len(records)) + records
    answer = Reader(request(connection, 0, 7, body))
    answer.take("i")
    answer.string()
    _, _, error, offset = answer.take("iihq")
    return error, offset


def values(connection, topic, partition):
    """The values of all records of a partition whose batches are not compressed."""
    return [value for _, batch in raw_batches(connection, topic, partition)
            for value in batch_values(batch[61:])]


def batch_values(records):
    at, found = 0, []

    def number():
        nonlocal at
        value = shift = 0
        while True:
            byte = records[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return (value >> 1) ^ -(value & 1)

    while at < len(records):
        end = number() + at
        at += 1  # attributes
        number(), number()  # deltas of time stamp and offset
        key = number()
        at += max(key, 0)
        length = number()
        found.append(records[at:at + length] if length >= 0 else None)
        at = end
    return found
