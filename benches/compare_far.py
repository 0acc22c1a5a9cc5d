"""Reads and transfers between two sites that are 60 ms apart. The content is at site 1."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from subprocess import DEVNULL, PIPE

from compare_report import Row
from harness.nodes import KuboPeer, Node, OwnPeer, free_port, wait_for
from harness.runner import Network
from harness.sites import Link, Sites, address
from remote_nodes import MIB, REMOTE, URL, Member, assert_same
from remote_servers import BUCKET, REGION, Garage

LINK = Link(round_trip_seconds=0.06)
SECONDS_MAX = 900


def seconds(node: Node, *arguments: object) -> float:
    """Runs a command, and discards its output."""
    command, started = [*node.command, *map(str, arguments)], time.monotonic()
    done = subprocess.run(command, stdout=DEVNULL, stderr=PIPE, env=node.environment, timeout=SECONDS_MAX, check=False)
    assert done.returncode == 0, done
    return time.monotonic() - started


def new_tree(network: Network, files: int) -> Path:
    """Files of 4 KiB, ten to a directory, three levels deep."""
    root = network.path()
    for number in range(files):
        directory = root / str(number // 100) / str(number // 10 % 10)
        directory.mkdir(parents=True, exist_ok=True)
        (directory / str(number)).write_bytes(os.urandom(4096))
    return root


def get_seconds(network: Network, node: Node, cid: str, expected: Path) -> float:
    took = seconds(node, "get", cid, "-o", copy := network.path())
    assert_same(copy, expected)
    return took


def members_far(network: Network) -> Iterator[Row]:
    sites, size, count = Sites(network, 2, LINK), 256 * MIB, 5000
    master = sites.member(1, "m", "--role", "master")
    holder = sites.member(1, "near", *master.join_options("worker"))
    reader = sites.member(2, "reader", *master.join_options("leecher"), IPFS_KIT_GATEWAY_LISTEN="127.0.0.1:0")
    paths = [network.file(size), network.file(size), new_tree(network, count), new_tree(network, count)]
    file, other_file, tree, other_tree = (holder.add(path, "--replicas", 1) for path in paths)
    curl, port = sites.place(2, Node(["curl", "--silent", "--fail"], network.path())), free_port()
    plain, gateway = f"http://{address(1)}:{port}", f"http://127.0.0.1:{reader.port_of('gateway')}/ipfs"
    server = network.keep(Node([sys.executable, "-m", "http.server", "-b", address(1), str(port)], network.path()))
    server.start(["-d", str(paths[0].parent)], {}, lambda: curl.run(plain, check=False))
    os.sync()
    http = seconds(curl, f"{plain}/{paths[0].name}")
    large = {"`cat`": seconds(reader, "cat", file), "Gateway": seconds(curl, f"{gateway}/{other_file}")}
    small = {
        "`get`": get_seconds(network, reader, tree, paths[2]),
        "Gateway CAR": seconds(curl, f"{gateway}/{other_tree}?format=car"),
    }
    sites.member(2, "far", *master.join_options("worker"))
    replicate = partial(seconds, master, "pin", "add", "--replicas", 2, "--wait=max")
    large["Replication"], replication = replicate(file), replicate(tree)
    for what, took in large.items():
        yield Row(f"{what}, 256 MiB", "MB/s", size / 1e6 / took, "One HTTP connection", size / 1e6 / http)
    for what, took in small.items():
        yield Row(f"{what}, 5,000 small files", "files/s", count / took, "Replication", count / replication)


def peers_far(network: Network) -> Iterator[Row]:
    sites, size, count = Sites(network, 2, LINK), 32 * MIB, 300

    def new_kubo(site: int) -> KuboPeer:
        # Without a DHT, the two readers cannot find each other.
        settings = {"Addresses.Swarm": [f"/ip4/{address(site)}/tcp/0"], "Import.UnixFSChunker": f"size-{MIB}"}
        return sites.place(site, KuboPeer(network.options.kubo, network.path())).up(routing="none", settings=settings)

    def new_own(site: int) -> OwnPeer:
        node = sites.place(site, OwnPeer(network.options.program, network.path()))
        return node.up(listen=f"/ip4/{address(site)}/tcp/0")

    source = new_kubo(1)
    paths = [network.file(size), network.file(size), new_tree(network, count), new_tree(network, count)]
    file, other_file, tree, other_tree = map(source.add, paths)
    rates = []
    for start in new_own, new_kubo:
        reader = start(2)
        reader.connect(source)
        large = seconds(reader, "cat", file), seconds(reader, "pin", "add", other_file)
        small = get_seconds(network, reader, tree, paths[2]), seconds(reader, "pin", "add", other_tree)
        rates.append([size / 1e6 / took for took in large] + [count / took for took in small])
        reader.stop()
    labels = "`cat` of 32 MiB", "pin of 32 MiB", "`get` of 300 small files", "pin of 300 small files"
    for what, ours, theirs in zip(labels, *rates, strict=True):
        yield Row(f"Bitswap at 60 ms, {what}", "MB/s" if "MiB" in what else "files/s", ours, "Kubo", theirs)


def archive(network: Network) -> Iterator[Row]:
    sites, size = Sites(network, 2, LINK), 512 * MIB
    server = network.keep(Garage(network.options.garage, network.path(), address="0.0.0.0"))
    server.up()
    endpoint, file = f"http://{address(1)}:{server.port}", network.file(size)
    node, name = Member(network, "m", "--role", "master", "--replicas", "1"), f"server:{BUCKET}/rclone"
    node.set_credentials({REMOTE: server.key})
    node.up().run("remote", "add", REMOTE, URL, "--endpoint", endpoint, "--region", REGION)
    node.wait_until_stored(cid := node.add(file, "--remote", REMOTE))
    node.run("pin", "archive", cid)
    wait_for("the replica is deleted", lambda: node.is_empty(size // 100), pause=1)
    rclone = server.rclone(network.options.rclone, network.path(), endpoint)
    rclone.run("copyto", file, name)
    for site, where in (1, "on loopback"), (2, "at 60 ms"):
        node.stop()
        sites.place(site, node).up().call("cache.evict", all=True)
        node.pin(cid)
        os.sync()
        theirs, ours = seconds(sites.place(site, rclone), "cat", name), seconds(node, "cat", cid)
        assert node.run("cat", cid) == file.read_bytes()
        yield Row(f"Reading 512 MiB from S3 {where}", "MB/s", size / 1e6 / ours, "rclone", size / 1e6 / theirs)
