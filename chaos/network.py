"""A network of our own: each node in a network namespace, all at one bridge, and cables to cut.

A cut has a direction: the sender gets a neighbour entry with an address that does not exist, so its
packets go nowhere, silently, as on a network that fails. Clients live outside, at the bridge, and
reach every node all the time; but for those near some nodes, which are cut off with them. Needs
iproute2, and root.
"""

from __future__ import annotations

import ctypes
import os
import subprocess
from collections.abc import Iterable

import runner
from broker import Failed, Skipped
from disk import own_mounts
from packets import CLONE_NEWNET

NOBODY = "02:00:00:00:00:ff"
NEAR = 200  # the place of clients that can be cut off


def ip(*arguments: str, check: bool = True) -> str:
    done = subprocess.run(["ip", *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True)
    if check and done.returncode != 0:
        raise Failed("ip %s: %s" % (" ".join(arguments), done.stdout.strip()))
    return done.stdout


def leave_host_network() -> None:
    """Moves this process into an empty network namespace, with a private /run/netns. Parallel runs
    then cannot meet, and a run that is killed leaves no device or namespace name behind."""
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.unshare(CLONE_NEWNET) != 0:
        raise Skipped("no network namespaces here, run as root: " + os.strerror(ctypes.get_errno()))
    own_mounts()
    os.makedirs("/run/netns", exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run/netns"], check=True)
    ip("link", "set", "lo", "up")


class Network:
    """Use as a context: made inside, removed behind."""

    def __init__(self, nodes: Iterable[int]) -> None:
        self.nodes = list(nodes) + [NEAR]
        self.tag = "chaos%d" % os.getpid()
        self.bridge = "cb%d" % os.getpid()
        self.cuts: set[tuple[int, int]] = set()  # (sender, receiver)

    def __enter__(self) -> Network:
        runner.require_programs("ip")
        try:
            self._make()
        except Failed as reason:
            self.__exit__()
            raise Skipped("no network namespaces here, run as root: %s" % reason) from None
        except BaseException:
            self.__exit__()
            raise
        return self

    def _make(self) -> None:
        # 198.18.0.0/15 is kept for tests of networks (RFC 2544).
        taken = ip("-brief", "-4", "address")
        self.subnet = next("198.18.%d" % n for n in range(256) if "198.18.%d." % n not in taken)
        ip("link", "add", self.bridge, "type", "bridge")
        ip("address", "add", self.subnet + ".254/24", "dev", self.bridge)
        ip("link", "set", self.bridge, "up")
        for node in self.nodes:
            space, outside = self.space(node), self.port(node)
            ip("netns", "add", space)
            ip("link", "add", outside, "type", "veth", "peer", "name", "eth0", "netns", space)
            ip("link", "set", outside, "master", self.bridge, "up")
            ip("-n", space, "address", "add", self.address(node) + "/24", "dev", "eth0")
            ip("-n", space, "link", "set", "eth0", "up")
            ip("-n", space, "link", "set", "lo", "up")

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            ip("netns", "delete", self.space(node), check=False)
        ip("link", "delete", self.bridge, check=False)

    def space(self, node: int) -> str:
        return "%sn%d" % (self.tag, node)

    def port(self, node: int) -> str:
        """The device at the bridge's end of the node's cable."""
        return "cv%dn%d" % (os.getpid() % 100000, node)

    def address(self, node: int) -> str:
        return "%s.%d" % (self.subnet, node)

    def inside(self, node: int) -> list[str]:
        """What a command is started with, to run in a node's namespace with the same process id.
        (`ip netns exec` would give it mounts of its own, which keep unmounted disks alive.)"""
        return ["nsenter", "--net=/run/netns/" + self.space(node)]

    def cut(self, sender: int, receiver: int) -> None:
        ip("-n", self.space(sender), "neighbour", "replace", self.address(receiver), "lladdr",
           NOBODY, "dev", "eth0", "nud", "permanent")
        self.cuts.add((sender, receiver))

    def isolate(self, group: Iterable[int], others: Iterable[int]) -> None:
        for a in group:
            for b in others:
                self.cut(a, b)
                self.cut(b, a)

    def heal(self) -> None:
        for sender, receiver in self.cuts:
            ip("-n", self.space(sender), "neighbour", "delete", self.address(receiver), "dev",
               "eth0", check=False)
        self.cuts.clear()

    def check_cut(self, port: int) -> None:
        """No connection gets through what is cut."""
        for sender, receiver in self.cuts:
            connect = "timeout 0.2 bash -c ': </dev/tcp/%s/%d'" % (self.address(receiver), port)
            tried = subprocess.run(self.inside(sender) + ["bash", "-c", connect],
                                   stderr=subprocess.DEVNULL)
            if tried.returncode == 0:
                raise Failed("node %d still reaches node %d" % (sender, receiver))
