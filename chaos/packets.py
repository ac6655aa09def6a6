"""Packets that are held, and come late: the kernel's NFQUEUE hands them over, and this thread lets
them go one by one, each after its own delay, so some may follow others that were sent later. In one
connection TCP puts them in order again; what is sent on several connections arrives in any order.

The netlink messages are those of linux/netfilter/nfnetlink_queue.h: a header of 16 bytes, 4 bytes
with the queue's number, and attributes of length, type and value."""

import ctypes
import heapq
import os
import select
import socket
import struct
import threading
import time
from collections.abc import Callable, Iterable, Iterator

from broker import Failed

NETLINK_NETFILTER = 12
CLONE_NEWNET = 0x40000000
QUEUE = 3 << 8  # the subsystem, in the upper byte of each message's type
PACKET, VERDICT, CONFIG = QUEUE | 0, QUEUE | 1, QUEUE | 2
BIND, ACCEPT, ONLY_HEAD = 1, 1, 1
IPV4 = 2
SOL_NETLINK, NO_ENOBUFS, SO_RCVBUFFORCE = 270, 5, 33
QUEUE_PACKETS = 1 << 16

_libc = ctypes.CDLL(None, use_errno=True)


def socket_in(space: str) -> socket.socket:
    """A netlink socket of another network namespace."""
    here, there = (os.open(path, os.O_RDONLY) for path in ("/proc/thread-self/ns/net",
                                                           "/run/netns/" + space))
    try:
        if _libc.setns(there, CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "setns")
        return socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)
    finally:
        _libc.setns(here, CLONE_NEWNET)
        os.close(here)
        os.close(there)


def message(kind: int, attribute: int, value: bytes) -> bytes:
    """To queue 0, with one attribute."""
    value += bytes(-len(value) % 4)
    body = struct.pack("=BBHHH", 0, 0, 0, 4 + len(value), attribute) + value
    return struct.pack("=IHHII", 16 + len(body), kind, 1, 0, 0) + body


def packet_ids(data: bytes) -> Iterator[int]:
    """Of the packets that these messages hand over: their first attribute."""
    at = 0
    while at < len(data):
        length, kind = struct.unpack_from("=IH", data, at)
        if kind == PACKET:
            yield struct.unpack_from(">I", data, at + 24)[0]
        at += -(-length // 4) * 4


class Holder:
    """Holds packets that reach these namespaces, until it is closed. `delay` returns the seconds
    for the next packet."""

    def __init__(self, spaces: Iterable[str], delay: Callable[[], float]) -> None:
        self.delay = delay
        self.held = 0
        # When to let it go, its socket's number, its id.
        self.late: list[tuple[float, int, int]] = []
        self.sockets: dict[int, socket.socket] = {}
        for space in spaces:
            queue = socket_in(space)
            queue.send(message(CONFIG, 1, struct.pack(">BBH", BIND, 0, IPV4)))
            queue.send(message(CONFIG, 2, struct.pack(">IB", 0, ONLY_HEAD)))
            queue.send(message(CONFIG, 3, struct.pack(">I", QUEUE_PACKETS)))
            queue.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
            queue.setsockopt(SOL_NETLINK, NO_ENOBUFS, 1)  # an overflow only loses packets
            self.sockets[queue.fileno()] = queue
        self.over = threading.Event()
        self.thread = threading.Thread(target=self._work, daemon=True)
        self.thread.start()

    def _work(self) -> None:
        while not self.over.is_set():
            for number in select.select(list(self.sockets), [], [], self._patience())[0]:
                for packet in packet_ids(self.sockets[number].recv(1 << 16)):
                    self._take(number, packet)
            self._release(time.monotonic())
        self._release(float("inf"))

    def _patience(self) -> float:
        return max(0, min(0.05, self.late[0][0] - time.monotonic())) if self.late else 0.05

    def _take(self, number: int, packet: int) -> None:
        seconds = self.delay()
        if seconds == 0:
            self._accept(number, packet)
        else:
            heapq.heappush(self.late, (time.monotonic() + seconds, number, packet))
            self.held += 1

    def _accept(self, number: int, packet: int) -> None:
        self.sockets[number].send(message(VERDICT, 2, struct.pack(">II", ACCEPT, packet)))

    def _release(self, now: float) -> None:
        while self.late and self.late[0][0] <= now:
            self._accept(*heapq.heappop(self.late)[1:])

    def close(self) -> None:
        self.over.set()
        self.thread.join()
        for queue in self.sockets.values():
            queue.close()
        if self.held == 0:
            raise Failed("no packet was held")
