"""The network between the producers of fault_checks.py and the nodes.

Each node advertises a port of the proxy. The proxy traces Produce requests and their responses, and
can delay them or close connections. It never changes a frame, or the order within a connection."""

import collections
import contextlib
import struct
import threading
import time

import wire
from broker import free_ports
from kafka_messages import Reader
from relay import Relay, read_frame, shut, spawn

PRODUCE, METADATA, API_VERSIONS = 0, 3, 18
FLEXIBLE, TOPIC_IDS = 9, 13  # versions of Produce


class Batch(collections.namedtuple("Batch", "producer epoch sequence values")):
    def __repr__(self):
        return "producer %d/%d sequence %d records %s" % (
            *self[:3], b",".join(value or b"null" for value in self.values).decode())


class Exchange:
    """A request and its response. Only Produce has `batches` and `errors`, by partition."""

    def __init__(self, link, frame):
        self.link = link
        self.request = frame
        self.response = None
        self.batches = {}
        self.errors = {}
        self.software = ""
        data = Reader(frame)
        _, self.key, self.version, self.number = data.take("ihhi")
        self.client_id = data.string()
        if self.key == API_VERSIONS and self.version >= 3:
            data.skip_tags()
            self.software = " ".join(data.bytes(data.varint() - 1).decode() for _ in range(2))
        if self.key == PRODUCE:
            self.skip_tags(data)
            self.sized(data, "h")
            data.take("hi")
            for partition in self.partitions(data):
                batch = self.sized(data, "i")
                self.batches[partition] = Batch(*struct.unpack_from(">qhi", batch, 43),
                                                tuple(wire.batch_values(batch[61:])))

    def skip_tags(self, data):
        if self.version >= FLEXIBLE:
            data.skip_tags()

    def sized(self, data, form):
        return data.bytes(max(data.length(form, self.version >= FLEXIBLE), 0))

    def structs(self, data):
        for _ in range(data.length("i", self.version >= FLEXIBLE)):
            yield
            self.skip_tags(data)

    def partitions(self, data):
        """Yields each partition's index. The caller reads the partition's other fields."""
        for _ in self.structs(data):
            if self.version >= TOPIC_IDS:
                data.bytes(16)
            else:
                self.sized(data, "h")
            for _ in self.structs(data):
                yield data.take("i")

    def answer(self, frame):
        errors, data = {}, Reader(frame)
        assert data.take("ii")[1] == self.number, "the response belongs to another request"
        if self.key == PRODUCE:
            self.skip_tags(data)
            for partition in self.partitions(data):
                error, offset, *_ = data.take("hqqq" if self.version >= 5 else "hqq")
                errors[partition] = error
                self.trace("< partition %d error %d offset %d" % (partition, error, offset))
                if self.version >= 8:
                    for _ in self.structs(data):
                        data.take("i")
                        self.sized(data, "h")
                    self.sized(data, "h")
        self.errors, self.response = errors, frame

    def trace(self, text):
        self.link.flow.trace("%s #%d %s" % (self.link.name, self.number, text))


class Flow:
    """The traffic of one client id. While it is held, a connection stops at a Produce request."""

    def __init__(self, log_path):
        self.log_path = log_path
        self.lock = threading.RLock()
        self.links = []
        self.is_held = False
        self.produces = []  # since the last hold()
        self.before_metadata = lambda: None  # delays a Metadata request until it returns

    def trace(self, text):
        with open(self.log_path, "a") as log:
            log.write("%.3f %s\n" % (time.time(), text))

    def sent_to(self, node):
        return [exchange for exchange in self.produces if exchange.link.node == node]

    def batches(self, partition):
        return [exchange.batches[partition] for exchange in self.produces
                if partition in exchange.batches]

    def hold(self):
        with self.lock:
            self.trace("the proxy holds requests and responses")
            self.is_held, self.produces = True, []

    def forward_through(self, exchange):
        """Lets a request and its predecessors reach the node. The responses are still held."""
        with self.lock:
            while exchange in exchange.link.unsent:
                exchange.link.forward()

    def release(self):
        with self.lock:
            self.trace("the proxy releases requests and responses")
            self.is_held = False
            for link in self.links:
                link.pump()


class Link:
    """A client's connection, and the proxy's connection to the node."""

    def __init__(self, node, client, server):
        self.node = node
        self.name = "node %d port %d" % (node, server.getsockname()[1])
        self.client = client
        self.server = server
        self.flow = None
        self.is_closed = False
        self.unsent = collections.deque()
        self.unanswered = collections.deque()
        self.answered = collections.deque()

    def forward(self):
        self.unanswered.append(self.unsent.popleft())
        with contextlib.suppress(OSError):  # the reading thread closes the link
            self.server.sendall(self.unanswered[-1].request)

    def pump(self):
        def may_pass(queue):
            return queue and not (self.is_closed or (self.flow.is_held and queue[0].key == PRODUCE))

        while may_pass(self.unsent):
            self.forward()
        while may_pass(self.answered):
            with contextlib.suppress(OSError):
                self.client.sendall(self.answered.popleft().response)

    def read_requests(self, flows):
        while True:
            exchange = Exchange(self, read_frame(self.client))
            if self.flow is None:
                self.flow = flows[exchange.client_id]
                self.flow.links.append(self)
            if exchange.key == METADATA:
                self.flow.before_metadata()
            with self.flow.lock:
                exchange.trace("> API %d version %d %s" % (exchange.key, exchange.version,
                                                           exchange.batches or exchange.software))
                self.unsent.append(exchange)
                if exchange.key == PRODUCE:
                    self.flow.produces.append(exchange)
                self.pump()

    def read_responses(self):
        while True:
            frame = read_frame(self.server)
            with self.flow.lock:
                self.answered.append(self.unanswered.popleft())
                self.answered[-1].answer(frame)
                self.pump()

    def close(self, side="proxy"):
        if self.flow and not self.is_closed:
            self.flow.trace("%s is closed by the %s" % (self.name, side))
        self.is_closed = True
        shut(self.client)
        shut(self.server)


class NodeRelay(Relay):
    def __init__(self, proxy, node):
        self.proxy, self.node = proxy, node
        super().__init__((proxy.cluster[node].host, proxy.cluster[node].port), proxy.ports[node])

    def link(self, client, server):
        link = Link(self.node, client, server)
        responses = spawn(self.serve_side, link, "node", link.read_responses)
        self.serve_side(link, "client", lambda: link.read_requests(self.proxy.flows))
        responses.join()

    def serve_side(self, link, side, read):
        try:
            read()
        except OSError:
            pass
        except Exception as failure:
            self.proxy.failures.append(failure)
        link.close(side)


class Proxy:
    def __init__(self, cluster):
        self.cluster = cluster
        self.ports = dict(zip(cluster.nodes, free_ports(len(cluster.nodes))))
        self.flows = {}     # by client id
        self.failures = []  # exceptions of the proxy's own threads
        self.relays = []

    def address(self, node):
        return "127.0.0.1:%d" % self.ports[node]

    def open(self):
        self.relays = [NodeRelay(self, node) for node in self.ports]

    def close(self):
        """New connections are refused until open() is called."""
        while self.relays:
            self.relays.pop().close()
