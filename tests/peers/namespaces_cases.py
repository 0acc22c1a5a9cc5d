"""The cases of namespaces.sh. Each gets a `Network`, and builds the switches and hosts that it needs."""

import signal
import socket
import sys
import threading

from clients_dns import serve
from harness.nodes import OwnPeer, wait_for
from harness.runner import copy, parser_of, run
from namespaces_hosts import ONE_TO_ONE_RULES, Host, behind_nat, internet, lan, why_no_nat


def peers_of(own):
    return [peer["peer"] for peer in own.json("swarm", "peers")]


def verdict_of(own):
    wait_for("AutoNAT's verdict", lambda: own.json("id")["reachability"] != "unknown")
    return own.json("id")["reachability"]


def mdns_finds_kubo(network):
    """There is no case for the reverse: Kubo ignores rust-libp2p's answers, which have no SRV and A records."""
    switch = lan(network)
    kubo = Host(switch).kubo(mdns=True)
    silent = Host(switch).own(network="public")
    own = Host(switch).own(network="public", mdns="true")
    wait_for("Kubo is discovered", lambda: kubo.id in peers_of(own))
    copy(kubo, own, network.file(1_000_000))
    copy(own, kubo, network.file(1_000_000))
    assert peers_of(silent) == [], "mDNS must be off by default"


def mdns_finds_a_local_node(network):
    switch = lan(network)
    local = Host(switch).own(network="local", mdns="true")
    public = Host(switch).own(network="public", mdns="true")
    peers = wait_for("the node is discovered", lambda: local.json("swarm", "peers"))
    assert [(peer["peer"], peer["inbound"]) for peer in peers] == [(public.id, True)], peers


def public_dht(network):
    switch = internet(network)
    first = Host(switch).kubo(public=True)
    # Clients are in no routing table, so only a provider record leads to them.
    holder, reader = (Host(switch).kubo(bootstrap=[first.address()], routing="dhtclient") for _ in range(2))
    second = Host(switch).kubo(public=True, bootstrap=[first.address()])
    wait_for("the DHT forms", lambda: first.has_in_public_dht(second))
    wait_for("the clients join", lambda: holder.has_in_public_dht(first) and reader.has_in_public_dht(first))
    file = network.file(2_000_000)
    cid = holder.add(file)
    holder.run("routing", "provide", cid)

    own = Host(switch).own(network="public", bootstrap=first.address())
    wait_for("both servers are known", lambda: own.json("id")["public_dht_peers"] >= 2)
    assert own.json("id")["lan_dht_peers"] == 0
    assert own.run("cat", cid) == file.read_bytes()
    assert holder.id in own.providers(cid)

    file = network.file(2_000_000)
    cid = own.add(file)
    announced = own.json("routing", "provide", cid)
    assert announced["public_dht"] and not announced["lan_dht"], announced
    wait_for("our record is found", lambda: own.id in reader.providers(cid))
    assert reader.run("cat", cid) == file.read_bytes()


def reachable_node_serves_the_dht(network):
    switch = internet(network)
    kubo = Host(switch).kubo(public=True)
    own = Host(switch).own(network="public", bootstrap=kubo.address())
    assert verdict_of(own) == "public"
    wait_for("Kubo takes the node for a DHT server", lambda: kubo.has_in_public_dht(own))


def relay_to_a_node_behind_nat(network):
    switch = internet(network)
    relay = Host(switch).kubo(public=True)
    # Without bootstrap peers and as a client it is unknown to the node, which therefore can't dial it first.
    reader = Host(switch).kubo(routing="dhtclient")
    own = behind_nat(switch).own(network="public", bootstrap=relay.address())
    assert verdict_of(own) == "private"
    relayed = wait_for("a reservation", lambda: [addr for addr in own.json("id")["addrs"] if "/p2p-circuit" in addr])
    assert not relay.has_in_public_dht(own)
    reader.run("swarm", "connect", relayed[0])
    wait_for("a relayed connection", lambda: reader.id in peers_of(own))

    def is_direct():
        return any(own.id in addr and "/p2p-circuit" not in addr for addr in reader.text("swarm", "peers").split())

    # Kubo does not run bitswap through a relay.
    wait_for("hole punching makes a direct connection", is_direct)
    file = network.file(2_000_000)
    # Kubo asks a new peer with a public address for a block only if it has a provider record from it.
    own.run("routing", "provide", own.add(file))
    copy(own, reader, file)


def both_transports_behind_a_one_to_one_nat(network):
    switch = internet(network)
    kubo = Host(switch).kubo(public=True)
    own = behind_nat(switch, ONE_TO_ONE_RULES).own(network="public", bootstrap=kubo.address("/quic"))
    wait_for("a DHT peer", lambda: own.json("id")["public_dht_peers"])
    early = own.execute("routing", "provide", own.add(network.file(10)))
    assert verdict_of(own) == "public"
    own.addresses = [it for it in own.json("id")["addrs"] if it.startswith("/ip4/11.")]
    for transport in ("/tcp/", "/quic"):
        Host(switch).kubo(routing="none").connect(own, transport)
    assert early.returncode == 0 or b"ipfs.advertise" in early.stderr, early


def silent_peer_is_dropped(network):
    kubo, own = network.kubo(), network.own()
    own.connect(kubo)
    wait_for("a ping", lambda: own.json("swarm", "peers")[0]["latency_ms"] is not None)
    kubo.process.send_signal(signal.SIGSTOP)
    network.callback(kubo.kill)
    wait_for("the peer is dropped", lambda: not peers_of(own), seconds=150, pause=1)


def silent_addresses_behind_a_name(network):
    """The script's own namespace has the name server, and only the node sees its resolv.conf."""
    kubo, settings = network.kubo(), network.path()
    server, silent = (network.enter_context(socket.socket(type=socket.SOCK_DGRAM)) for _ in range(2))
    server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    server.bind(("127.0.0.1", 53))
    silent.bind(("127.0.0.1", 0))
    dropped = f"/ip4/127.0.0.1/udp/{silent.getsockname()[1]}/quic-v1/p2p/{kubo.id}"
    zone = {
        "_dnsaddr.all.example.org": (60, [f"dnsaddr=/dnsaddr/one.example.org/p2p/{kubo.id}"]),
        "_dnsaddr.one.example.org": (60, [f"dnsaddr={it}" for it in (dropped, kubo.address(), dropped)]),
    }
    threading.Thread(target=serve, args=(server, zone), daemon=True).start()
    settings.write_text("nameserver 127.0.0.1\n")
    mounted = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/resolv.conf && exec "$@"', str(settings)]
    for suffix in (f"/p2p/{kubo.id}", ""):
        own = network.keep(OwnPeer(network.options.program, network.path()))
        own.command = mounted + own.command
        own.up().run("swarm", "connect", f"/dnsaddr/all.example.org{suffix}")
        assert peers_of(own) == [kubo.id]


CASES = [
    silent_peer_is_dropped,
    silent_addresses_behind_a_name,
    mdns_finds_kubo,
    mdns_finds_a_local_node,
    public_dht,
    reachable_node_serves_the_dht,
]
NAT_CASES = [relay_to_a_node_behind_nat, both_transports_behind_a_one_to_one_nat]

if __name__ == "__main__":
    parser = parser_of("namespaces.sh", "--kubo")
    reason = why_no_nat()
    sys.exit(run(parser, CASES + NAT_CASES, dict.fromkeys(NAT_CASES, reason) if reason else None))
