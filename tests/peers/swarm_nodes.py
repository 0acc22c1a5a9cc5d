"""Kubo and ipfs-kit as IPFS peers on loopback, with the same methods for what the cases ask of both."""

import json
import subprocess
from contextlib import contextmanager
from functools import reduce

from compare_nodes import TIMEOUT_SECONDS, IpfsKit, Kubo, Node, wait_for

LISTEN = ["/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"]


class Peer(Node):
    def text(self, *arguments, stdin=b""):
        return self.run(*arguments, stdin=stdin).decode().strip()

    def error(self, *arguments):
        """Returns the standard error of a command that must fail."""
        command = [*self.command, *map(str, arguments)]
        result = subprocess.run(
            command, capture_output=True, env=self.environment, timeout=TIMEOUT_SECONDS, check=False
        )
        assert result.returncode != 0, f"{command} succeeded"
        return result.stderr.decode()

    def address(self, transport="/tcp/"):
        return next(address for address in self.addresses if transport in address)

    def connect(self, other, transport="/tcp/"):
        self.run("swarm", "connect", other.address(transport))

    @contextmanager
    def background(self, *arguments):
        """Yields the process of a command that runs until it is killed."""
        with subprocess.Popen([*self.command, *arguments], stdout=subprocess.PIPE, env=self.environment) as process:
            try:
                yield process
            finally:
                process.kill()


class KuboPeer(Peer, Kubo):
    def up(self, bootstrap=(), swarm_key=None, routing="dht", settings=None):
        """Starts the daemon. The keys of `settings` are dotted paths in Kubo's configuration."""
        defaults = {
            "Addresses.Swarm": LISTEN[:1] if swarm_key else LISTEN,
            "AutoConf.Enabled": False,
            "Bootstrap": list(bootstrap),
            "Ipns.DelegatedPublishers": [],
            "Routing.DelegatedRouters": [],
            "Routing.LoopbackAddressesOnLanDHT": True,
            "Routing.Type": routing,
            "Pubsub.Enabled": True,
            # Only what a case announces, so that Kubo's own announcements do not compete with it for the CPU.
            "Provide": {"Strategy": "mfs", "DHT": {"SweepEnabled": False}},
        }
        path = self.directory / "config"
        config = json.loads(path.read_text())
        for key, value in (defaults | (settings or {})).items():
            *sections, name = key.split(".")
            reduce(lambda section, inner: section.setdefault(inner, {}), sections, config)[name] = value
        path.write_text(json.dumps(config))
        if swarm_key:
            (self.directory / "swarm.key").write_bytes(swarm_key.read_bytes())
        self.start(["daemon"], {}, self.find_port)
        identity = json.loads(self.run("id"))
        self.id, self.addresses = identity["ID"], identity["Addresses"]
        return self

    def add(self, path, *options):
        return self.text("add", "-Q", "-r", "--cid-version=1", "--fast-provide-root=false", *options, path)

    def providers(self, cid):
        return self.text("routing", "findprovs", cid).split()

    def peers(self):
        return {address.rpartition("/")[2] for address in self.text("swarm", "peers").split()}

    def subscribers(self, topic):
        return self.text("pubsub", "peers", topic).split()

    def generate_key(self, label):
        return self.text("key", "gen", label)

    def import_key(self, label, path, key_format):
        return self.text("key", "import", "--format", key_format, label, path)

    def resolve(self, name):
        return self.text("name", "resolve", "--nocache", name)


class OwnPeer(Peer, IpfsKit):
    def __init__(self, binary, directory, *init):
        Node.__init__(self, [str(binary), "--folder", str(directory)], directory)
        self.run("init", *(init or ["--listen", "127.0.0.1:0"]))

    def up(self, **settings):
        """Starts the node. The keywords are `ipfs.*` settings; None leaves one to config.yaml."""
        defaults = {"network": "local", "listen": ",".join(LISTEN), "loopback_dht": "true"}
        settings = defaults | {"bootstrap": "", "routers": ""} | settings
        environment = {
            f"IPFS_KIT_IPFS_{key.upper()}": str(value) for key, value in settings.items() if value is not None
        }
        self.start(["up"], environment, lambda: self.run("status", check=False) and 1)
        identity = self.json("id")
        self.id, self.addresses = identity["id"], identity["addrs"]
        return self

    def json(self, *arguments):
        return json.loads(self.run("--output", "json", *arguments))

    def add(self, path, *options):
        return self.text("-q", "add", *options, path)

    def providers(self, cid):
        return [found["peer"] for found in self.json("routing", "findprovs", cid)]

    def subscribers(self, topic):
        return [found["peer"] for found in self.json("pubsub", "peers", topic)]

    def generate_key(self, label):
        return self.text("-q", "key", "gen", label)

    def import_key(self, label, path, _key_format):
        return self.text("-q", "key", "import", label, path)

    def resolve(self, name):
        return self.text("-q", "name", "resolve", "--nocache", name)

    def bytes_received(self):
        return self.json("bitswap", "stat")["bytes_received"]

    def wait_for_dht(self, peers):
        wait_for(f"{peers} DHT peers", lambda: self.json("id")["lan_dht_peers"] >= peers)
