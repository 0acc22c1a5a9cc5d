"""The cases of swarm.sh. Each gets a `Network`, and starts the nodes that it needs."""

import os
import select
import sys

import swarm_dht
from harness.nodes import TIMEOUT_SECONDS, OwnPeer, wait_for
from harness.runner import HAMT_SUFFIX, copy, parser_of, run
from servers import self_signed, tls_proxy


def blocks_over_tcp(network):
    own, kubo = network.own(), network.kubo()
    own.connect(kubo)
    for source, receiver in [(kubo, own), (own, kubo)]:
        for size in [10, 100_000_000]:
            copy(source, receiver, network.file(size))
        directory = copy(source, receiver, network.directory(10_000))
        assert receiver.run("block", "get", directory).endswith(HAMT_SUFFIX), "the directory is not sharded"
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


def private_blocks(network):
    own, kubo = network.own(), network.kubo()
    kubo.connect(own)
    file = network.file(3_000_000)
    public, private = own.add(network.file(10)), own.add(file, "--private")
    assert own.run("cat", private) == file.read_bytes()
    kubo.run("block", "get", public)
    for cid in [private, own.json("refs", private)[0]["cid"]]:
        assert "deadline" in kubo.error("--timeout=2s", "block", "get", cid)
    own.run("pin", "add", private, "--private=false")
    assert kubo.run("cat", private) == file.read_bytes()


def pubsub(network):
    kubo = network.kubo()
    own = network.own(peering=kubo.address())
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


def tls_or_noise_alone(network):
    for disabled in ["TLS", "Noise"]:
        settings = {f"Swarm.Transports.Security.{disabled}": False, "Swarm.Transports.Network.QUIC": False}
        kubo, dialling, dialled = network.kubo(settings=settings), network.own(), network.own()
        dialling.connect(kubo)
        kubo.connect(dialled)
        copy(kubo, dialling, network.file(3_000_000))
        copy(dialled, kubo, network.file(3_000_000))


def websocket_with_and_without_tls(network):
    for is_secure in (False, True):
        kubo = network.kubo(settings={"Addresses.Swarm": ["/ip4/127.0.0.1/tcp/0/ws"]})
        own, address = network.keep(OwnPeer(network.options.program, network.path())), kubo.address()
        if is_secure:
            certificate, context = self_signed(network)
            port = tls_proxy(network, context, int(address.split("/")[4]))
            address = f"/dns4/localhost/tcp/{port}/wss/p2p/{kubo.id}"
            assert "certificate" in network.own().error("swarm", "connect", address)
            own.environment["SSL_CERT_FILE"] = str(certificate)
        own.up().run("swarm", "connect", address)
        copy(kubo, own, network.file(6_000_000))
        copy(own, kubo, network.file(6_000_000))


def unsupported_content_is_named_and_its_peer_stays(network):
    own, kubo, key = network.own(timeout="10s"), network.kubo(), network.path()
    own.connect(kubo)
    large = kubo.text("block", "put", "--allow-big-block", network.file((2 << 20) + 14))
    assert "E_TOO_LARGE" in own.error("cat", large)
    assert "more than 2097152 bytes" in own.error("pin", "add", large)
    copy(kubo, own, network.file(10))
    key.write_bytes(b"\x08\x02\x12\x20" + os.urandom(32))
    assert "secp256k1" in own.error("name", "resolve", kubo.text("key", "import", "--allow-any-key-type", "k", key))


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
    private_blocks,
    pubsub,
    private_network,
    tls_or_noise_alone,
    websocket_with_and_without_tls,
    unsupported_content_is_named_and_its_peer_stays,
    ipns_both_directions,
    *swarm_dht.CASES,
]

if __name__ == "__main__":
    sys.exit(run(parser_of("swarm.sh", "--kubo"), CASES))
