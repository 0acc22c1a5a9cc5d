"""The cases of swarm.sh that need a DHT. They share six Kubo nodes and a cluster, and each adds its own content."""

import os

from harness.nodes import LISTEN, wait_for

# A dial to a stopped peer fails at once over TCP, but only after a timeout over QUIC.
TCP = LISTEN[0]
KUBO_SETTINGS = {
    "Addresses.Swarm": [TCP],
    # Kubo would otherwise ask all its peers for a block, and get it without a provider record.
    "Internal.Bitswap.BroadcastControl": {"Enable": True, "MaxPeers": 0},
}
ON_BOTH_WORKERS = ["--replicas", "2", "--on", "w1", "--on", "w2"]


class Dht:
    """Six Kubo nodes. Every other node is given only the address of the first."""

    def __init__(self, network):
        first = network.kubo(settings=KUBO_SETTINGS)
        others = [network.kubo(bootstrap=[first.address()], settings=KUBO_SETTINGS) for _ in range(5)]
        self.reader, self.holder = others[0], others[-1]
        self.settings = {"network": "public", "bootstrap": first.address(), "listen": TCP}
        wait_for("the DHT forms", lambda: all(node.id in first.text("stats", "dht", "lan") for node in others))

    def announce(self, path):
        """Adds `path` to the Kubo node `holder`, and returns its CID."""
        cid = self.holder.add(path)
        wait_for("Kubo announces", lambda: self.holder.run("routing", "provide", cid, check=False) is not None)
        return cid

    def wait_for_providers(self, cid, nodes):
        expected = {node.id for node in nodes}
        wait_for(f"{expected} announce {cid}", lambda: expected <= set(self.reader.providers(cid)))

    def assert_unannounced(self, cid):
        providers = self.reader.providers(cid)
        assert not providers, f"{providers} announced {cid}"

    def fetch(self, path, nodes):
        """Reads `path` with a Kubo node that is not connected to `nodes` when it starts."""

        def disconnect():
            connected = self.reader.peers() & {node.id for node in nodes}
            for peer in connected:
                self.reader.run("swarm", "disconnect", f"/p2p/{peer}", check=False)
            return not connected

        wait_for("Kubo has no connection to a holder", disconnect)
        return self.reader.run("cat", path)


class Cluster:
    """A master and two workers, which are all in the DHT."""

    def __init__(self, network):
        self.dht = network.shared(Dht)
        self.master = network.member("--role", "master", **self.dht.settings)
        self.workers = [self.join(network, "worker", name) for name in ["w1", "w2"]]
        self.members = [self.master, *self.workers]
        for member in self.members:
            member.wait_for_dht(1)

    def join(self, network, role, name):
        member = network.member(*self.master.join_options(role), "--name", name, **self.dht.settings)
        wait_for(f"{name} joins", member.has_joined)
        assert member.json("status")["role"] == role
        return member

    def wait_for_replicas(self, cid):
        wait_for(f"two replicas of {cid}", lambda: self.master.json("pin", "status", cid)["replicas_live"] == 2)

    def bytes_received(self):
        return sum(member.bytes_received() for member in self.members)


def provide_and_find(network):
    dht = network.shared(Dht)
    own = network.own(**dht.settings)
    own.wait_for_dht(1)
    cid = dht.announce(network.file(10))
    wait_for("Kubo's record is found", lambda: dht.holder.id in own.providers(cid))
    assert own.json("routing", "findpeer", dht.reader.id)["addrs"]

    cid = own.add(network.file(10))
    own.run("routing", "provide", cid)
    # Otherwise this node would answer the lookup itself.
    own.stop()
    dht.wait_for_providers(cid, [own])
    known = own.id
    own.up(network="public", listen=TCP)
    assert own.id == known
    own.wait_for_dht(1)
    wait_for("a saved peer is dialled", lambda: own.json("swarm", "peers"))


def new_leecher_fetches(network):
    cluster = network.shared(Cluster)
    file = network.file(2_000_000)
    cid = cluster.dht.announce(file)
    leecher = cluster.join(network, "leecher", "leecher")
    assert leecher.run("cat", cid) == file.read_bytes()
    assert leecher.bytes_received() >= 2_000_000, "the blocks did not come through the leecher's own swarm"


def public_pins_are_announced(network):
    cluster = network.shared(Cluster)
    dht, master = cluster.dht, cluster.master
    unmarked = master.add(network.file(10), *ON_BOTH_WORKERS)
    cluster.wait_for_replicas(unmarked)

    tree = network.path()
    (tree / "inner").mkdir(parents=True)
    file = tree / "inner" / "file"
    file.write_bytes(os.urandom(3_000_000))
    root = master.add(tree, "--public", *ON_BOTH_WORKERS)
    inner_cid, file_cid = (master.add(path, "--only-hash") for path in [file.parent, file])
    for cid in [root, inner_cid, file_cid]:
        dht.wait_for_providers(cid, cluster.workers)
    assert dht.fetch(file_cid, cluster.members) == file.read_bytes()
    first_chunk = dht.reader.text("refs", file_cid).split()[0]
    # Both would have been announced by now: the pin is older than the tree, and the chunk is part of it.
    dht.assert_unannounced(unmarked)
    dht.assert_unannounced(first_chunk)

    master.run("pin", "add", "--public", unmarked, *ON_BOTH_WORKERS)
    dht.wait_for_providers(unmarked, cluster.workers)


def announce_all_or_none(network):
    dht = network.shared(Dht)
    silent = network.own(announce="none", **dht.settings)
    node = network.member("--public", "--role", "master", **dht.settings | {"network": None})
    settings = {row["key"]: row["value"] for row in node.json("config", "show")}
    assert (settings["ipfs.network"], settings["ipfs.announce"]) == ("public", "all"), settings
    silent.wait_for_dht(1)
    marked = silent.add(network.file(10), "--public")

    first = node.add(network.file(10))
    manifests = [shard["head"]["manifest"] for shard in node.json("index", "flush") if shard["head"]["manifest"]]
    assert manifests, "the index has no segment"
    # Arguments of this length are stored as content. Whether the task succeeds does not matter.
    node.run("task", "run", "transform", "filter", f"field={'a' * 5000}", "min=1", "--input", first)
    of_tasks = wait_for(
        "the arguments are pinned", lambda: [pin["cid"] for pin in node.json("pin", "ls", "--name", "task ")]
    )
    # Once a later pin is announced, the others would have been too.
    for cid in [first, node.add(network.file(10))]:
        dht.wait_for_providers(cid, [node])
    for cid in [marked, *manifests, *of_tasks]:
        dht.assert_unannounced(cid)


def outside_pin_is_fetched_once(network):
    cluster, size = network.shared(Cluster), 20_000_000
    cid = cluster.dht.announce(network.file(size))
    before = cluster.bytes_received()
    cluster.master.run("pin", "add", cid, *ON_BOTH_WORKERS)
    cluster.wait_for_replicas(cid)
    received = cluster.bytes_received() - before
    assert size <= received < size * 1.5, f"the members received {received} bytes over bitswap for a file of {size}"


def origins_are_dialled(network):
    cluster = network.shared(Cluster)
    # It is in no DHT and has no peer, so only its address leads to it.
    origin = network.kubo(routing="none")
    absent = origin.text("key", "gen", "--ipns-base=b58mh", "absent")
    refusing = f"/ip4/127.0.0.1/tcp/{origin.resolver.getsockname()[1]}/p2p/{absent}"
    file = network.file(3_000_000)
    cid = origin.add(file)
    cluster.master.run("pin", "add", cid, "--origin", refusing, "--origin", origin.address(), *ON_BOTH_WORKERS)
    cluster.wait_for_replicas(cid)
    origin.stop()
    assert cluster.master.run("cat", cid) == file.read_bytes()


def pin_follows_a_name(network):
    cluster = network.shared(Cluster)
    dht, master = cluster.dht, cluster.master
    name = dht.holder.generate_key("followed")

    def publish():
        cid = dht.announce(network.file(100_000))
        dht.holder.run("name", "publish", "--key", "followed", "--ttl", "1s", f"/ipfs/{cid}")
        return cid

    def replicas(cid):
        """None if `cid` is not pinned."""
        return next((pin["replicas_live"] for pin in master.json("pin", "ls") if pin["cid"] == cid), None)

    old = publish()
    master.run("pin", "add", f"/ipns/{name}", "--follow", "--every", "10s", *ON_BOTH_WORKERS)
    wait_for("the first version has its replicas", lambda: replicas(old) == 2)
    new = publish()
    wait_for("the first version is unpinned", lambda: replicas(old) is None)
    assert replicas(new) == 2, "the first version was unpinned before the second had its replicas"


def pin_survives_a_holder(network):
    cluster = network.shared(Cluster)
    dht, master = cluster.dht, cluster.master
    # Two pins, because Kubo keeps what it has read.
    files = [network.file(3_000_000) for _ in range(2)]
    cids = [master.add(file, "--public", *ON_BOTH_WORKERS) for file in files]
    for cid in cids:
        dht.wait_for_providers(cid, cluster.workers)
    # The master may still have the blocks that it added, and must not be the source.
    master.stop()
    assert dht.fetch(cids[0], cluster.workers) == files[0].read_bytes()
    killed = cluster.workers[0].process
    killed.kill()
    killed.wait()
    # The killed holder's record is still found, so Kubo has to get past it.
    dht.wait_for_providers(cids[1], cluster.workers)
    assert dht.fetch(cids[1], cluster.workers) == files[1].read_bytes()


CASES = [
    provide_and_find,
    new_leecher_fetches,
    public_pins_are_announced,
    announce_all_or_none,
    outside_pin_is_fetched_once,
    origins_are_dialled,
    pin_follows_a_name,
    # Last, because it breaks the cluster.
    pin_survives_a_holder,
]
