"""Network namespaces that are joined by links with delay, loss and a limited rate.

A process forwards the packets between TUN devices, because many kernels lack netem. The caller's own namespace is site
1, and must be one that the test has made.
"""

import fcntl
import heapq
import itertools
import multiprocessing
import os
import random
import select
import struct
import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass

from harness.nodes import IpfsKit, Node, free_port, wait_for
from harness.runner import Network

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
SUBNET = bytes([10, 77, 0])


@dataclass(frozen=True)
class Link:
    """Each direction between each pair of sites. Its queue holds what it carries in one round trip."""

    round_trip_seconds: float
    loss: float = 0
    bytes_per_second: float = float("inf")
    # Large packets save the forwarder's CPU time.
    mtu: int = 9000


def address(site: int) -> str:
    return ".".join(map(str, [*SUBNET, site]))


def forward(devices: dict[bytes, int], link: Link) -> None:
    """`devices` are descriptors by IPv4 address. It never returns."""
    in_flight: list[tuple[float, int, int, bytes]] = []
    busy_until: dict[tuple[int, int], float] = {}
    order = itertools.count()
    while True:
        wait = max(in_flight[0][0] - time.monotonic(), 0) if in_flight else None
        for source in select.select(list(devices.values()), [], [], wait)[0]:
            now = time.monotonic()
            with suppress(BlockingIOError):
                for _ in range(64):
                    packet = os.read(source, link.mtu)
                    target = devices.get(packet[16:20], -1)
                    start = max(now, busy_until.get((source, target), 0))
                    if target >= 0 and start - now <= link.round_trip_seconds and random.random() >= link.loss:
                        sent = busy_until[source, target] = start + len(packet) / link.bytes_per_second
                        heapq.heappush(in_flight, (sent + link.round_trip_seconds / 2, next(order), target, packet))
        now = time.monotonic()
        while in_flight and in_flight[0][0] <= now:
            os.write(*heapq.heappop(in_flight)[2:])


class Sites:
    """Sites 1 to `count`, until `network` is left."""

    def __init__(self, network: Network, count: int, link: Link) -> None:
        self.network = network
        self.pids = {1: os.getpid()} | {site: self.new_namespace() for site in range(2, count + 1)}
        devices = {SUBNET + bytes([site]): self.new_device(site, link.mtu) for site in self.pids}
        forwarder = multiprocessing.get_context("fork").Process(target=forward, args=(devices, link), daemon=True)
        forwarder.start()
        network.callback(forwarder.join)
        network.callback(forwarder.kill)

    def new_namespace(self) -> int:
        process = self.network.enter_context(subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE))
        self.network.callback(process.kill)
        own = os.readlink("/proc/self/ns/net")
        wait_for("a new namespace", lambda: os.readlink(f"/proc/{process.pid}/ns/net") != own)
        return process.pid

    def new_device(self, site: int, mtu: int) -> int:
        device, name = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK), f"site{site}"
        self.network.callback(os.close, device)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
        subprocess.run(["ip", "link", "set", name, "netns", str(self.pids[site])], check=True)
        script = f"link set lo up\naddr add {address(site)}/24 dev {name}\nlink set {name} mtu {mtu} txqlen 10000 up\n"
        subprocess.run([*self.prefix(site), "ip", "-batch", "-"], input=script.encode(), check=True)
        return device

    def prefix(self, site: int) -> list[str]:
        return [] if site == 1 else ["nsenter", "--target", str(self.pids[site]), "--net"]

    def place[AnyNode: Node](self, site: int, node: AnyNode) -> AnyNode:
        """Makes the daemon and the commands of a node run at a site."""
        node.command = [*self.prefix(site), *node.command]
        return self.network.keep(node)

    def member(self, site: int, name: str, *init: str, **environment: str) -> IpfsKit:
        listen = f"{address(site)}:{free_port()}"
        options = ["--name", name, "--listen", listen, "--advertise", listen, *init]
        node = self.place(site, IpfsKit(self.network.options.program, self.network.path(), *options))
        wait_for(f"{name} joins", node.up(**environment).has_joined)
        return node

    def received_bytes(self, site: int) -> int:
        with open(f"/proc/{self.pids[site]}/net/dev") as devices:
            return next(int(line.split(":")[1].split()[0]) for line in devices if f"site{site}:" in line)
