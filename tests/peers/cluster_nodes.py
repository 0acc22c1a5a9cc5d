"""ipfs-kit and ipfs-cluster as servers of ipfs-cluster's REST API, for the cluster_*.sh scripts."""

import json
from urllib.parse import urlencode

from harness.nodes import TIMEOUT_SECONDS, Node, OwnPeer, free_port, http_request, listen_options, wait_for

BOUNDARY = "cluster-tests-8d2b6e4a1f7c3095"


class Rest:
    """The REST API on a loopback port."""

    def __init__(self, port):
        self.port = port
        self.multiaddr = f"/ip4/127.0.0.1/tcp/{port}"

    def send(self, method, path, query=None, body=None, headers=None):
        """Returns the status, and the JSON values in the body."""
        status, content = http_request(self.port, method, f"{path}?{urlencode(query or {})}", body, headers)
        return status, [json.loads(line) for line in content.splitlines()]

    def values(self, method, path, *arguments):
        status, values = self.send(method, path, *arguments)
        assert status in (200, 204), (method, path, status, values)
        return values

    def add(self, data, query):
        """Adds a file, and returns its CID."""
        head = f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="file"; filename="file"\r\n'
        head += "Content-Type: application/octet-stream\r\n\r\n"
        body = head.encode() + data + f"\r\n--{BOUNDARY}--\r\n".encode()
        headers = {"Content-Type": f"multipart/form-data; boundary={BOUNDARY}"}
        # Only in this form does ipfs-cluster report every failure with a status.
        (entries,) = self.values("POST", "/add", query | {"stream-channels": "false"}, body, headers)
        return entries[-1]["cid"]

    def pins(self):
        return {pin["cid"]: pin for pin in self.values("GET", "/allocations")}

    def is_complete(self):
        """Whether every holder of every pin has its replica."""
        direct = {cid for cid, pin in self.pins().items() if pin["mode"] == "direct"}
        # ipfs-cluster's listing reports every direct pin as unexpectedly unpinned.
        statuses = [status for status in self.values("GET", "/pins") if status["cid"] not in direct]
        statuses += [self.values("GET", f"/pins/{cid}")[0] for cid in direct]
        peers = (peer for status in statuses for peer in status["peer_map"].values())
        return all(peer["status"] in ("pinned", "remote") for peer in peers)


class Member(OwnPeer):
    """An ipfs-kit node that serves the REST API. `rest` is None while it is killed."""

    def __init__(self, network, *init, port=0):
        super().__init__(network.options.program, network.path(), *listen_options(), *init)
        self.environment["IPFS_KIT_CLUSTER_API_LISTEN"] = f"127.0.0.1:{port}"
        self.rest = None
        network.keep(self)

    def up(self, **settings):
        self.rest = Rest(super().up(**settings).port_of("cluster_api"))
        return self

    def kill(self):
        self.rest = None
        super().kill()


def own_cluster(network, roles, init=(), port=0, **settings):
    """Starts a member for each role, named m0, m1 and so on. The first is a master, and gets `init` and `port`."""
    first = Member(network, "--role", "master", "--name", "m0", *init, port=port).up(**settings)
    members = [first]
    for number, role in enumerate(roles[1:], 1):
        member = Member(network, *first.join_options(role), "--name", f"m{number}").up(**settings)
        wait_for(f"m{number} joins", member.has_joined)
        members.append(member)

    def is_formed():
        nodes = first.call("node.ls")["items"]
        return sum(node["raft"] == "voter" for node in nodes) == roles.count("master")

    wait_for("every master votes", is_formed)
    for member in members:
        wait_for("all peers are listed", lambda rest=member.rest: len(rest.values("GET", "/peers")) == len(roles))
    return members


class ClusterPeer(Node):
    """`ipfs-cluster-service` in CRDT mode. It asks the local network for port mappings, which no setting turns off,
    so it must run in a network namespace."""

    def __init__(self, network, kubo=None, api=None):
        directory = network.path()
        super().__init__([str(network.options.service)], directory)
        self.environment |= {"IPFS_CLUSTER_PATH": str(directory), "CLUSTER_SECRET": "3c" * 32}
        self.run("init", "--consensus", "crdt")
        self.rest = Rest(free_port())
        listen = f"/ip4/127.0.0.1/tcp/{free_port()}"
        self.multiaddr = f"{listen}/p2p/{json.loads((directory / 'identity.json').read_text())['id']}"
        config = json.loads((directory / "service.json").read_text())
        config["cluster"] |= {"listen_multiaddress": listen, "mdns_interval": "0s"}
        config["ipfs_connector"]["ipfshttp"]["node_multiaddress"] = api or (kubo.directory / "api").read_text().strip()
        # An API without a section is off.
        config["api"] = {"restapi": config["api"]["restapi"] | {"http_listen_multiaddress": self.rest.multiaddr}}
        (directory / "service.json").write_text(json.dumps(config))
        network.keep(self)

    def up(self, *arguments):
        def responds():
            try:
                return self.rest.send("GET", "/id")[0] == 200
            except OSError:
                return False

        self.start(["--loglevel", "error", "daemon", *arguments], {}, responds)
        return self


class Ctl(Node):
    """`ipfs-cluster-ctl`, pointed at one member."""

    timeout_seconds = 2 * TIMEOUT_SECONDS

    def __init__(self, binary, member):
        super().__init__([str(binary), "--host", member.rest.multiaddr], member.directory)
        self.history = []

    def text(self, *arguments, status=0):
        self.history.append(" ".join(map(str, arguments)))
        done = self.execute(*arguments)
        assert done.returncode == status, done
        return done.stdout.decode().strip()

    def json(self, *arguments, status=0):
        """Returns the values that a command prints."""
        rest, values = self.text("--enc", "json", *arguments, status=status), []
        while rest:
            value, end = json.JSONDecoder().raw_decode(rest)
            values.append(value)
            rest = rest[end:].lstrip()
        return values
