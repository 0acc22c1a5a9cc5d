"""The cases of swarm.sh. Each gets a `Network`, and starts the nodes that it needs."""

import argparse
import os
import re
import select
import signal
import socket
import sys
import tempfile
import time
import traceback
from contextlib import ExitStack
from pathlib import Path

from compare_nodes import TIMEOUT_SECONDS, wait_for
from swarm_nodes import KuboPeer, OwnPeer


class Network(ExitStack):
    def __init__(self, options):
        super().__init__()
        self.options, self.nodes = options, []
        self.work = Path(self.enter_context(tempfile.TemporaryDirectory()))

    def path(self):
        return Path(tempfile.mkdtemp(dir=self.work)) / "item"

    def keep(self, node):
        self.nodes.append(node)
        self.callback(node.stop)
        return node

    def kubo(self, **settings):
        return self.keep(KuboPeer(self.options.kubo, self.path())).up(**settings)

    def own(self, *init, **settings):
        return self.keep(OwnPeer(self.options.program, self.path(), *init)).up(**settings)

    def member(self, *init, **settings):
        """A node that other members can dial."""
        with socket.create_server(("127.0.0.1", 0)) as free:
            address = f"127.0.0.1:{free.getsockname()[1]}"
        return self.own("--listen", address, "--advertise", address, *init, **settings)

    def file(self, size):
        path = self.path()
        path.write_bytes(os.urandom(size))
        return path

    def directory(self, files):
        """With thousands of these names, both programs make a HAMT."""
        path = self.path()
        path.mkdir()
        for number in range(files):
            (path / f"file-with-a-long-name-{number}").write_bytes(os.urandom(100))
        return path


def copy(source, receiver, path, *options):
    """Pins what `source` has added, and reads it back while `source` can't help."""
    cid = source.add(path, *options)
    receiver.run("pin", "add", cid)
    before = [node.json("bitswap", "stat") for node in (source, receiver) if isinstance(node, OwnPeer)]
    assert all(stat["wrong_blocks"] == 0 for stat in before), before
    exported = source.run("dag", "export", cid)
    offline = ["--offline"] if isinstance(receiver, KuboPeer) else []
    copied = receiver.run(*offline, "dag", "export", cid)
    assert len(copied) == len(exported), f"{len(copied)} of {len(exported)} bytes of {cid}"
    if path.is_file():
        assert receiver.run(*offline, "cat", cid) == path.read_bytes()
    else:
        last = max(path.iterdir())
        assert receiver.run(*offline, "cat", f"{cid}/{last.name}") == last.read_bytes()
    if not offline:
        assert receiver.json("bitswap", "stat")["blocks_received"] == before[-1]["blocks_received"]


def blocks_over_tcp(network):
    own, kubo = network.own(), network.kubo()
    own.connect(kubo)
    for source, receiver in [(kubo, own), (own, kubo)]:
        for path in [network.file(10), network.file(100_000_000), network.directory(10_000)]:
            copy(source, receiver, path)
    assert [peer["peer"] for peer in own.json("swarm", "peers")] == [kubo.id]
    own.run("swarm", "disconnect", kubo.id)


def blocks_over_quic(network):
    own, kubo = network.own(listen="/ip4/127.0.0.1/udp/0/quic-v1"), network.kubo()
    for dialler, listener in [(own, kubo), (kubo, own)]:
        dialler.connect(listener, "/quic-v1")
        wait_for("a QUIC connection", lambda: [peer for peer in own.json("swarm", "peers") if "quic" in peer["addr"]])
        copy(listener, dialler, network.file(5_000_000))
        own.run("swarm", "disconnect", kubo.id)
        wait_for("no connection", lambda: not kubo.text("swarm", "peers") and not own.json("swarm", "peers"))


def reads_without_pinning(network):
    own, kubo = network.own(timeout="2s"), network.kubo()
    kubo.connect(own)
    file = network.file(3_000_000)
    cid = kubo.text("add", "-Q", "--cid-version=0", file)
    assert own.run("cat", cid) == file.read_bytes()
    assert own.json("pin", "ls") == []
    absent = kubo.add(network.file(10), "--only-hash")
    for command in [("cat", absent), ("pin", "add", absent)]:
        error = own.error(*command)
        assert "E_UNAVAILABLE" in error and "no IPFS peer sent it in 2 s" in error, error


def denied_and_unserved_blocks(network):
    own, client, kubo = network.own(), network.own(serve="false"), network.kubo()
    kubo.connect(own)
    kubo.connect(client)
    allowed, denied, unserved = own.add(network.file(10)), own.add(network.file(10)), client.add(network.file(10))
    own.run("deny", "add", denied)
    kubo.run("block", "get", allowed)
    for cid in [denied, unserved]:
        assert "deadline" in kubo.error("--timeout=2s", "block", "get", cid)
    copy(kubo, client, network.file(10))


def pubsub(network):
    own, kubo = network.own(), network.kubo()
    own.connect(kubo)
    for sender, receiver in [(own, kubo), (kubo, own)]:
        topic, message = f"topic {sender.id}", f"{os.urandom(8).hex()}\n".encode()
        with receiver.background("pubsub", "sub", topic) as subscription:
            wait_for("the subscription", lambda: receiver.id in sender.subscribers(topic))  # noqa: B023
            sender.run("pubsub", "pub", topic, stdin=message)
            assert select.select([subscription.stdout], [], [], TIMEOUT_SECONDS)[0], "no message arrived"
            assert subscription.stdout.readline() == message
    wait_for("the topic is left", lambda: not own.json("pubsub", "ls"))


def private_network(network):
    key = network.path()
    key.write_text(f"/key/swarm/psk/1.0.0/\n/base16/\n{os.urandom(32).hex()}\n")
    own, inside, outside = network.own(swarm_key=key), network.kubo(swarm_key=key), network.own()
    own.connect(inside)
    copy(inside, own, network.file(3_000_000))
    assert "E_UNAVAILABLE" in outside.error("swarm", "connect", own.address())


def dht_of_six(network):
    first = network.kubo()
    others = [network.kubo(bootstrap=[first.address()]) for _ in range(5)]
    holder, reader = others[-1], others[0]
    wait_for("the DHT forms", lambda: len(first.text("swarm", "peers").splitlines()) >= 5)
    file = network.file(2_000_000)
    cid = holder.add(file)
    wait_for("Kubo announces", lambda: holder.run("routing", "provide", cid, check=False) is not None)
    own = network.own(network="public", bootstrap=first.address())
    assert own.run("cat", cid) == file.read_bytes()
    own.wait_for_dht(1)
    wait_for("Kubo's record is found", lambda: holder.id in own.providers(cid))
    assert own.json("routing", "findpeer", reader.id)["addrs"]

    file = network.file(2_000_000)
    cid = own.add(file)
    own.run("routing", "provide", cid)
    # Otherwise this node would answer the lookup itself.
    own.stop()
    wait_for("our record is found", lambda: own.id in reader.providers(cid))
    known = own.id
    own.up(network="public")
    assert own.id == known
    own.wait_for_dht(1)
    wait_for("a saved peer is dialled", lambda: own.json("swarm", "peers"))


def cluster_pin(network):
    kubo = network.kubo()
    master = network.member("--role", "master", peering=kubo.address())
    token = master.text("-q", "cluster", "token", "create", "--role", "worker")
    worker = network.member("--join", token, "--name", "worker", peering=kubo.address())
    file = network.file(5_000_000)
    cid = kubo.add(file)
    master.run("pin", "add", cid, "--replicas", "2")
    wait_for("two replicas", lambda: master.json("pin", "status", cid)["replicas_live"] == 2)
    kubo.stop()
    worker.process.kill()
    reader = network.kubo()
    reader.connect(master)
    assert reader.run("cat", cid) == file.read_bytes()


def ipns_both_directions(network):
    """IPNS publish and resolve, both directions."""
    own, kubo = network.own(), network.kubo()
    own.connect(kubo)
    own.wait_for_dht(1)
    wait_for("Kubo's DHT has a peer", lambda: own.id in kubo.text("stats", "dht", "lan"))
    for publisher, resolver in [(own, kubo), (kubo, own)]:
        name = publisher.generate_key("site")
        for _ in range(2):
            file = network.file(100)
            path = f"/ipfs/{publisher.add(file)}"
            publisher.run("name", "publish", "--key", "site", "--ttl", "0s", path)
            assert resolver.resolve(name) == path
            assert resolver.run("cat", f"/ipns/{name}") == file.read_bytes()

    # A key that moves to the other program continues the name's sequence.
    for source, receiver, key_format in [(own, kubo, "pem-pkcs8-cleartext"), (kubo, own, "libp2p-protobuf-cleartext")]:
        key = network.path()
        source.run("key", "export", "site", "--format", key_format, "-o", key)
        name = receiver.import_key("moved", key, key_format)
        path = f"/ipfs/{receiver.add(network.file(100))}"
        receiver.run("name", "publish", "--key", "moved", "--ttl", "0s", path)
        assert source.resolve(name) == path

    # Kubo has stored the record, and does not merely ask this node for it.
    published = own.json("name", "publish", path)
    assert published["dht_peers"] == 1, published
    own.stop()
    assert kubo.resolve(own.id) == path


CASES = [
    blocks_over_tcp,
    blocks_over_quic,
    reads_without_pinning,
    denied_and_unserved_blocks,
    pubsub,
    private_network,
    dht_of_six,
    cluster_pin,
    ipns_both_directions,
]


def passes(case, options):
    started = time.monotonic()
    with Network(options) as network:
        try:
            case(network)
        except Exception:  # noqa: BLE001 - any failure of one case is reported, and the others still run
            traceback.print_exc()
            for node in network.nodes:
                if isinstance(node, OwnPeer) and node.log.exists():
                    print(node.log.read_text(errors="replace")[-2000:], file=sys.stderr)
            print(f"FAILED  {case.__name__}", flush=True)
            return False
    print(f"ok      {case.__name__} ({time.monotonic() - started:.0f} s)", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(prog="swarm.sh")
    parser.add_argument("--kubo", required=True, type=Path, help=argparse.SUPPRESS)
    parser.add_argument("--program", required=True, type=lambda text: Path(text).resolve(strict=True))
    parser.add_argument("--rounds", default=1, type=int)
    parser.add_argument("--only", default="", type=re.compile)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    cases = [case for case in CASES if options.only.search(case.__name__)] * options.rounds
    if not cases:
        parser.error("no case is selected")
    results = [passes(case, options) for case in cases]
    print(f"{sum(results)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
