"""The cases of helia.sh. Each runs twice, with ipfs-kit and Helia in opposite roles."""

import hashlib
import os
import sys

from harness.javascript import Script, node_command
from harness.nodes import OwnPeer, wait_for
from harness.runner import HAMT_SUFFIX, parser_of, run


class Helia(Script):
    """A helia_peer.mjs process, with the methods of `OwnPeer` that the cases need."""

    def __init__(self, modules, directory, dht):
        super().__init__(node_command("helia_peer.mjs", modules, directory) + (["--dht"] if dht else []))

    def up(self):
        identity = self.call("id")
        self.id, self.addresses = identity["id"], identity["addresses"]
        return self

    def address(self, transport="/tcp/"):
        return next(address for address in self.addresses if transport in address)

    def connect(self, other):
        self.call("connect", other.address())

    def add(self, path):
        return self.call("addFile", path) if path.is_file() else self.call("addDirectory", path, names_in(path))

    def providers(self, cid):
        return self.call("providers", cid)


def start_helia(network, dht=False):
    """The DHT is off by default, because Helia starts a provider lookup for every block that it wants."""
    return network.keep(Helia(network.options.modules, network.path(), dht)).up()


def names_in(directory):
    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file())


def samples(path):
    """Some files at or below `path`, by their path in the DAG."""
    return {"": path} if path.is_file() else {name: path / name for name in names_in(path)[::499]}


def copy_from_helia(network, path):
    own, helia = network.own(), start_helia(network)
    own.connect(helia)
    cid = helia.add(path)
    own.run("pin", "add", cid)
    helia.stop()
    assert own.json("bitswap", "stat")["wrong_blocks"] == 0
    # It fails if a block is missing.
    own.run("dag", "export", cid)
    for name, file in samples(path).items():
        assert own.run("cat", f"{cid}/{name}" if name else cid) == file.read_bytes(), file
    return own.run("block", "get", cid)


def copy_to_helia(network, path):
    own, helia = network.own(), start_helia(network)
    helia.connect(own)
    cid = own.add(path)
    helia.call("fetch", cid)
    for name, file in samples(path).items():
        assert helia.call("digest", cid, name) == hashlib.sha256(file.read_bytes()).hexdigest(), file
    return own.run("block", "get", cid)


def copy_both_ways(network, path):
    """Returns the root block that each program made."""
    return [copy_from_helia(network, path), copy_to_helia(network, path)]


def connect(network):
    def check(inbound):
        own, helia = network.own(), start_helia(network)
        dialler, listener = (helia, own) if inbound else (own, helia)
        dialler.connect(listener)
        (peer,) = wait_for("identify", lambda: [peer for peer in own.json("swarm", "peers") if peer["agent"]])
        assert (peer["peer"], peer["inbound"]) == (helia.id, inbound) and "helia" in peer["agent"], peer
        wait_for("Helia lists the node", lambda: helia.call("peers") == [own.id])
        helia.call("ping", own.address())

    check(inbound=False)
    check(inbound=True)


def one_block(network):
    copy_both_ways(network, network.file(10))


def large_file(network):
    copy_both_ways(network, network.file(100_000_000))


def hamt_directory(network):
    path = network.path()
    path.mkdir()
    # The names alone exceed the 256 KiB at which both programs shard a directory.
    for number in range(1500):
        (path / f"{number:0200}").write_bytes(os.urandom(100))
    for root in copy_both_ways(network, path):
        assert root.endswith(HAMT_SUFFIX), "the directory is not sharded"


def small_blocks(network):
    path = network.path()
    for directory in [path / str(number) for number in range(100)]:
        directory.mkdir(parents=True)
        for number in range(100):
            (directory / str(number)).write_bytes(os.urandom(100))
    copy_both_ways(network, path)


def provide_and_find(network):
    def check(provider, server, finder):
        cid = provider.add(network.file(10))
        provider.connect(server)
        if isinstance(provider, OwnPeer):
            provider.wait_for_dht(1)
            provider.run("routing", "provide", cid)
        else:
            provider.call("provide", cid)
        finder.connect(server)
        for node in (server, finder):
            if isinstance(node, OwnPeer):
                node.wait_for_dht(1 if node is finder else 2)
        # Otherwise the provider would answer the lookups itself.
        provider.stop()
        wait_for("the server has the record", lambda: provider.id in server.providers(cid))
        wait_for("the server passes the record on", lambda: provider.id in finder.providers(cid))

    check(network.own(), start_helia(network, dht=True), network.own())
    check(start_helia(network, dht=True), network.own(), start_helia(network, dht=True))


def ipns(network):
    own, helia = network.own(), start_helia(network, dht=True)
    own.connect(helia)
    own.wait_for_dht(1)
    name = own.generate_key("site")
    # The second version must replace the first one in the other program.
    for _ in range(2):
        file = network.file(100)
        path = f"/ipfs/{helia.add(file)}"
        helias_name = helia.call("publish", "site", path)
        assert own.resolve(helias_name) == path
        assert own.run("cat", helias_name) == file.read_bytes()

        path = f"/ipfs/{own.add(network.file(100))}"
        published = own.json("name", "publish", "--key", "site", "--ttl", "0s", path)
        assert published["dht_peers"] == 1, published
        assert helia.call("resolve", name) == path


CASES = [connect, one_block, large_file, hamt_directory, small_blocks, provide_and_find, ipns]

if __name__ == "__main__":
    sys.exit(run(parser_of("helia.sh", "--modules"), CASES))
