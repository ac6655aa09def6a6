"""A connection with a client id and a software of the test's choice."""

import struct

import wire


def compact(text):
    return bytes([len(text) + 1]) + text.encode()


class NamedClient:
    """The methods return the response's error code. `software` is a name and a version."""

    def __init__(self, address, name, software=None):
        self.name = name if isinstance(name, bytes) else name.encode()
        self.socket, self.session, self.epoch = wire.connect(address), 0, 0
        if software:
            body = b"\0" + b"".join(map(compact, software)) + b"\0"
            assert self.request(18, 3, body).take("h") == 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def send(self, key, version, body):
        message = struct.pack(">hhih", key, version, 7, len(self.name)) + self.name + body
        self.socket.sendall(struct.pack(">i", len(message)) + message)

    def receive(self):
        size, = struct.unpack(">i", wire.read_exactly(self.socket, 4))
        return wire.Reader(wire.read_exactly(self.socket, size)[4:])

    def request(self, key, version, body):
        self.send(key, version, body)
        return self.receive()

    def log_in(self, user, password):
        message = f"\0{user}\0{password}".encode()
        return (self.request(17, 1, wire.string("PLAIN")).take("h") or
                self.request(36, 0, struct.pack(">i", len(message)) + message).take("h"))

    def produce(self, topic, batch, partition=0, acks=1):
        self.send(0, 7, struct.pack(">hhii", -1, acks, 60000, 1) + wire.string(topic) +
                  struct.pack(">iii", 1, partition, len(batch)) + batch)
        return self.partition_error(self.receive()) if acks else None

    def fetch(self, topic, offset=0, in_session=False):
        """Fetches partition 0. Without a topic, the request continues the session."""
        body = struct.pack(">iiiibii", -1, 0, 1, 1 << 20, 0, self.session,
                           self.epoch if in_session else -1) + struct.pack(">i", bool(topic))
        if topic:
            body += wire.string(topic) + struct.pack(">iiqqi", 1, 0, offset, -1, 1 << 20)
        response = self.request(1, 7, body + struct.pack(">i", 0))
        _, error, self.session = response.take("ihi")
        self.epoch += in_session
        return error or self.partition_error(response)

    @staticmethod
    def partition_error(response):
        if response.take("i") == 0:
            return 0
        response.string()
        return response.take("iih")[2]
