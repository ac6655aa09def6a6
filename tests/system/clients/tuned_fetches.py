"""A proxy that records the Fetch requests of tuned_test, and finds those that have waited.

A response that takes as long as the request's timeout may only be late because the machine is
busy. So the request is sent again with a timeout of PATIENCE_MS, while the log is unchanged. It
counts as a wait only if that request takes its whole timeout too.
"""

import collections
import contextlib
import copy
import socket
import struct
import threading
import time

import wire
from broker import free_ports

FETCH = 1
PATIENCE_MS = 10000
TIMER_ERROR_MS = 2  # Kafka's timers count whole milliseconds


class Message:
    """A Fetch request or response of version 11 or later."""

    def __init__(self, data, version, at):
        self.data, self.version, self.at = data, version, at

    def take(self, layout):
        return struct.unpack(">" + layout, self.skip(struct.calcsize(">" + layout)))

    def varint(self):
        number = shift = 0
        while True:
            byte = self.data[self.at]
            self.at += 1
            number, shift = number | (byte & 127) << shift, shift + 7
            if byte < 128:
                return number

    def length(self, kind="i"):
        return max(0, self.varint() - 1 if self.version >= 12 else self.take(kind)[0])

    def skip(self, n):
        self.at += n
        return self.data[self.at - n:self.at]

    def skip_tags(self):
        for _ in range(self.varint() if self.version >= 12 else 0):
            self.varint()
            self.skip(self.varint())

    def partitions(self):
        """Stops at each partition of a list of topics. A draw has only one topic."""
        for _ in range(self.length()):
            self.skip(16 if self.version >= 13 else self.length("h"))
            yield from range(self.length())
            self.skip_tags()


class Fetch:
    """A request with its response. `asked` has the offset and the limit of each partition."""

    def __init__(self, request, session):
        self.version, _, length = struct.unpack_from(">hih", request, 2)
        self.topic = request[10:10 + length].decode()  # the client id
        body = Message(request, self.version, 10 + length)
        body.skip_tags()
        body.skip(4 if self.version < 15 else 0)
        self.wait_ms, self.min_bytes, self.max_bytes, self.isolation, _, epoch = body.take("iiibii")
        if epoch <= 0:
            session.clear()
        for _ in body.partitions():
            index, offset, limit = body.take("i4xq12xi" if self.version >= 12 else "i4xq8xi")
            session[index] = offset, limit
            body.skip_tags()
        for _ in body.partitions():
            session.pop(body.take("i")[0], None)
        self.asked = dict(session)
        self.next, self.errors, self.bytes = {}, set(), 0
        self.sent, self.took_ms = time.monotonic(), None

    def __str__(self):
        return "a fetch of %s with %d bytes after %d ms" % (self.asked, self.bytes, self.took_ms)

    def take_response(self, response):
        """`response` begins after the correlation id."""
        self.took_ms = (time.monotonic() - self.sent) * 1000
        self.next, self.bytes = {index: offset for index, (offset, _) in self.asked.items()}, 0
        body = Message(response, self.version, 0)
        body.skip_tags()
        self.errors.add(body.take("4xh4x")[0])
        for _ in body.partitions():
            index, error = body.take("ih24x")
            self.errors.add(error)
            for _ in range(body.length()):  # aborted transactions
                body.skip(16)
                body.skip_tags()
            body.skip(4)
            batches = body.skip(body.length())
            self.bytes += len(batches)
            while len(batches) >= 27:
                base, length, last = struct.unpack_from(">qi11xi", batches)
                if 12 + length <= len(batches):  # Kafka's last batch may be incomplete
                    self.next[index] = base + last + 1
                batches = batches[12 + length:]
            body.skip_tags()
        self.errors.discard(0)

    def is_short(self):
        """Returns true if the response is smaller than the size for which the request waits."""
        return self.wait_ms > 0 and self.bytes < min(self.min_bytes, self.max_bytes)

    def is_early(self):
        return self.took_ms < self.wait_ms - TIMER_ERROR_MS

    def leaves_records(self, ends):
        return any(offset < ends[index] for index, offset in self.next.items())

    def repeat(self, bootstrap):
        """Returns the repeated fetch, whose response may have records that a slow disk or bucket
        has kept out of the first response."""
        again = copy.copy(self)
        again.version, again.wait_ms = 11, PATIENCE_MS
        body = struct.pack(">iiiibiii", -1, PATIENCE_MS, self.min_bytes, self.max_bytes,
                           self.isolation, 0, -1, 1)
        body += wire.string(self.topic) + struct.pack(">i", len(self.asked))
        for index, (offset, limit) in self.asked.items():
            body += struct.pack(">iiqqi", index, -1, offset, -1, limit)
        with wire.connect(bootstrap) as connection:
            again.sent = time.monotonic()
            again.take_response(memoryview(wire.request(connection, FETCH, 11, body + bytes(6))))
        return again


def read_frame(stream):
    head = stream.read(4)
    if len(head) < 4:
        raise EOFError
    length, = struct.unpack(">i", head)
    frame = stream.read(length)
    if len(frame) < length:
        raise EOFError
    return frame


class Proxy:
    """The broker has to advertise `bootstrap`. `fetches` has the answered requests by topic."""

    def __init__(self, broker):
        self.broker = broker
        self.listener = socket.create_server(("127.0.0.1", free_ports(1)[0]))
        self.bootstrap = "%s:%d" % self.listener.getsockname()
        self.fetches = collections.defaultdict(list)
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            threading.Thread(target=self._serve, args=self.listener.accept()[:1],
                             daemon=True).start()

    def _serve(self, client):
        pending, session = {}, {}

        def note_request(frame):
            if struct.unpack_from(">h", frame)[0] == FETCH:
                pending[frame[4:8]] = Fetch(frame, session)

        def note_response(frame):
            if fetch := pending.pop(frame[:4], None):
                fetch.take_response(memoryview(frame)[4:])
                self.fetches[fetch.topic].append(fetch)

        with client, contextlib.suppress(OSError), wire.connect(self.broker.bootstrap) as server:
            server.settimeout(None)
            responses = threading.Thread(target=forward, args=(server, client, note_response),
                                         daemon=True)
            responses.start()
            forward(client, server, note_request)
            responses.join()


def forward(source, target, note):
    with contextlib.suppress(OSError, EOFError), source.makefile("rb") as stream:
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while True:
            frame = read_frame(stream)
            note(frame)
            target.sendall(struct.pack(">i", len(frame)) + frame)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)
