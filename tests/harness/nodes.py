"""The node launcher: `Node` runs any daemon, `IpfsKit` and `Kubo` run those two, and `OwnPeer` and `KuboPeer` make them
IPFS peers with the same methods. All listen on loopback only, and have no bootstrap peers."""

import http.client
import itertools
import json
import os
import random
import re
import socket
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from functools import reduce
from pathlib import Path
from typing import Any, Self

GATEWAY_DOMAINS = ("example.com", "localhost")
LISTEN = ["/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"]
TIMEOUT_SECONDS = 60
# Below the ephemeral range, where any outgoing connection could take a port before its node listens on it.
PORTS = itertools.cycle(random.sample(range(24_000, 32_000), 8_000))


class SetupError(Exception):
    """A command failed, or a node did not reach a state in time."""


def wait_for[Result](
    what: str, probe: Callable[[], Result], seconds: float = TIMEOUT_SECONDS, pause: float = 0.05
) -> Result:
    """Returns the first true result of `probe`."""
    deadline = time.monotonic() + seconds
    while not (result := probe()):
        if time.monotonic() > deadline:
            raise SetupError(f"not within {seconds} s: {what}")
        time.sleep(pause)
    return result


def is_free(port: int) -> bool:
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


def free_ports(count: int) -> list[int]:
    return list(itertools.islice(filter(is_free, PORTS), count))


def free_port() -> int:
    return free_ports(1)[0]


def listen_options() -> list[str]:
    """The options of `init` for a node that other members can dial."""
    address = f"127.0.0.1:{free_port()}"
    return ["--listen", address, "--advertise", address]


def clean_environment() -> dict[str, str]:
    """Keeps the caller's own nodes, accounts and proxies out of a test."""
    prefixes = ("IPFS_", "CLUSTER_", "AWS_", "GARAGE_", "WEED_", "S3_", "RCLONE_")
    return {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(prefixes) and not name.lower().endswith("_proxy")
    }


def variables(section: str, settings: Mapping[str, object]) -> dict[str, str]:
    """The environment variables for a section of ipfs-kit's settings. None leaves a setting to config.yaml."""
    return {f"IPFS_KIT_{section}_{key}".upper(): str(value) for key, value in settings.items() if value is not None}


def http_request(
    port: int, method: str, path: str, body: bytes | str | None = None, headers: Mapping[str, str] | None = None
) -> tuple[int, bytes]:
    """Returns the status and the body."""
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return response.status, response.read()


class Node:
    """A daemon and its command line. The log of all its runs is next to `directory`."""

    timeout_seconds: float | None = TIMEOUT_SECONDS

    def __init__(self, command: list[str], directory: Path) -> None:
        self.command, self.directory, self.log = command, directory, directory.with_suffix(".log")
        self.environment = clean_environment()
        self.process: subprocess.Popen[bytes] | None = None

    def execute(self, *arguments: object, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        command, seconds = [*self.command, *map(str, arguments)], self.timeout_seconds
        try:
            return subprocess.run(
                command, input=stdin, capture_output=True, env=self.environment, timeout=seconds, check=False
            )
        except subprocess.TimeoutExpired as error:
            raise SetupError(str(error)) from None

    def run(self, *arguments: object, stdin: bytes = b"", check: bool = True) -> Any:
        """Returns the standard output of a command, or None if it failed and `check` is false."""
        done = self.execute(*arguments, stdin=stdin)
        if check and done.returncode != 0:
            raise SetupError(f"{' '.join(done.args)}: {done.stderr.decode(errors='replace').strip()}")
        return done.stdout if done.returncode == 0 else None

    def text(self, *arguments: object, stdin: bytes = b"") -> str:
        return self.run(*arguments, stdin=stdin).decode().strip()

    def error(self, *arguments: object) -> str:
        """Returns the standard error of a command that must fail."""
        done = self.execute(*arguments)
        assert done.returncode != 0, f"{done.args} succeeded"
        return done.stderr.decode()

    @contextmanager
    def background(self, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
        """Yields the process of a command that runs until it is killed."""
        with subprocess.Popen([*self.command, *arguments], stdout=subprocess.PIPE, env=self.environment) as process:
            try:
                yield process
            finally:
                process.kill()

    def spawn(self, arguments: list[str], environment: dict[str, str]) -> None:
        command, environment = [*self.command, *arguments], self.environment | environment
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment)

    def start[Result](
        self, arguments: list[str], environment: dict[str, str], is_ready: Callable[[], Result]
    ) -> Result:
        """Starts the daemon, and returns the first true result of `is_ready`."""

        def probe() -> Result:
            if not self.is_running():
                raise SetupError(f"{self.command[0]} exited:\n{self.log_tail()}")
            return is_ready()

        self.spawn(arguments, environment)
        return wait_for(f"{self.command[0]} is ready", probe)

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def logs(self) -> bytes:
        return self.log.read_bytes() if self.log.exists() else b""

    def log_tail(self) -> str:
        return self.logs()[-2000:].decode(errors="replace")

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            try:
                self.process.wait(10)
            except subprocess.TimeoutExpired:
                self.kill()

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()


class IpfsKit(Node):
    """A new data directory, created with the options `init`."""

    def __init__(self, binary: Path | str, directory: Path, *init: object) -> None:
        super().__init__([str(binary), "--folder", str(directory)], directory)
        self.run("init", *(init or ["--listen", "127.0.0.1:0"]))

    def up(self, **environment: str) -> Self:
        """Starts the node, with variables that only the daemon gets."""
        # A killed node leaves these files, with ports that it will not use again.
        for listener in ("gateway", "kubo", "cluster_api", "pinning"):
            (self.directory / f"{listener}.addr").unlink(missing_ok=True)
        self.start(["up"], environment, lambda: self.run("status", check=False))
        return self

    def port_of(self, listener: str) -> int:
        path = self.directory / f"{listener}.addr"
        address = wait_for(f"{path.name} is written", lambda: path.read_text() if path.exists() else "")
        return int(address.rpartition(":")[2])

    def json(self, *arguments: object, status: int = 0) -> Any:
        done = self.execute("--output", "json", *arguments)
        assert done.returncode == status, done
        return json.loads(done.stdout)

    def call(self, operation: str, **request: object) -> Any:
        return self.json("call", operation, json.dumps(request))

    def add(self, path: Path, *options: object) -> str:
        return self.text("-q", "add", *options, path)

    def token(self) -> str:
        return (self.directory / "api.token").read_text().strip()

    def join_options(self, role: str) -> list[str]:
        """The options of `init` for a node that joins this node's cluster."""
        return ["--role", role, "--join", self.text("-q", "cluster", "token", "create", "--role", role)]

    def has_joined(self) -> bool:
        return self.json("status")["node"] is not None


class Kubo(Node):
    def __init__(self, binary: Path, directory: Path) -> None:
        super().__init__([str(binary)], directory)
        # Kubo also reads denylists from XDG_CONFIG_HOME.
        self.environment |= {"IPFS_PATH": str(directory), "IPFS_TELEMETRY": "off", "XDG_CONFIG_HOME": str(directory)}
        # Bound but not listening, so that a DNS query fails at once and stays on this machine.
        self.resolver = socket.socket()
        self.resolver.bind(("127.0.0.1", 0))
        # The test profile listens on loopback only, and turns off bootstrap peers, mDNS and AutoConf.
        self.run("init", "--profile=test")
        resolvers = {".": f"http://127.0.0.1:{self.resolver.getsockname()[1]}/"}
        subdomains = {"UseSubdomains": True, "InlineDNSLink": True, "Paths": ["/ipfs", "/ipns"]}
        gateways = dict.fromkeys(GATEWAY_DOMAINS, subdomains)
        self.configure({"Bootstrap": [], "DNS.Resolvers": resolvers, "Gateway.PublicGateways": gateways})

    def configure(self, settings: Mapping[str, object]) -> None:
        """The keys are dotted paths in Kubo's configuration."""
        path = self.directory / "config"
        config = json.loads(path.read_text())
        for key, value in settings.items():
            *sections, name = key.split(".")
            reduce(lambda section, inner: section.setdefault(inner, {}), sections, config)[name] = value
        path.write_text(json.dumps(config))

    def daemon(self, *options: str, **environment: str) -> int | None:
        """Starts the daemon, and returns the gateway's port."""
        # `find_port` must not see an earlier run.
        self.log.unlink(missing_ok=True)
        return self.start(["daemon", *options], environment, self.find_port)

    def find_port(self) -> int | None:
        found = re.search(rb"Gateway server listening on \S+/tcp/(\d+).*Daemon is ready", self.logs(), re.DOTALL)
        return int(found[1]) if found else None

    def stop(self) -> None:
        super().stop()
        self.resolver.close()


class Peer(Node):
    addresses: list[str]

    def address(self, transport: str = "/tcp/") -> str:
        return next(address for address in self.addresses if transport in address)

    def connect(self, other: Peer, transport: str = "/tcp/") -> None:
        self.run("swarm", "connect", other.address(transport))


class KuboPeer(Peer, Kubo):
    def up(
        self, bootstrap: Iterable[str] = (), swarm_key: Path | None = None, routing: str = "dht", settings: Any = None
    ) -> Self:
        defaults: dict[str, object] = {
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
        self.configure(defaults | (settings or {}))
        if swarm_key:
            (self.directory / "swarm.key").write_bytes(swarm_key.read_bytes())
        self.daemon()
        identity = json.loads(self.run("id"))
        self.id, self.addresses = identity["ID"], identity["Addresses"]
        return self

    def add(self, path: Path, *options: object) -> str:
        return self.text("add", "-Q", "-r", "--cid-version=1", "--fast-provide-root=false", *options, path)

    def providers(self, cid: str) -> list[str]:
        return self.text("routing", "findprovs", cid).split()

    def peers(self) -> set[str]:
        return {address.rpartition("/")[2] for address in self.text("swarm", "peers").split()}

    def subscribers(self, topic: str) -> list[str]:
        return self.text("pubsub", "peers", topic).split()

    def generate_key(self, label: str) -> str:
        return self.text("key", "gen", label)

    def import_key(self, label: str, path: Path, key_format: str) -> str:
        return self.text("key", "import", "--format", key_format, label, path)

    def resolve(self, name: str) -> str:
        return self.text("name", "resolve", "--nocache", name)


class OwnPeer(Peer, IpfsKit):
    def up(self, **settings: Any) -> Self:
        """Starts the node. The keywords are `ipfs.*` settings; None leaves one to config.yaml."""
        defaults = {"network": "local", "listen": ",".join(LISTEN), "loopback_dht": "true"}
        settings = defaults | {"bootstrap": "", "routers": ""} | settings
        super().up(**variables("ipfs", settings))
        identity = self.json("id")
        self.id, self.addresses = identity["id"], identity["addrs"]
        return self

    def providers(self, cid: str) -> list[str]:
        return [found["peer"] for found in self.json("routing", "findprovs", cid)]

    def subscribers(self, topic: str) -> list[str]:
        return [found["peer"] for found in self.json("pubsub", "peers", topic)]

    def generate_key(self, label: str) -> str:
        return self.text("-q", "key", "gen", label)

    def import_key(self, label: str, path: Path, _key_format: str) -> str:
        return self.text("-q", "key", "import", label, path)

    def resolve(self, name: str) -> str:
        return self.text("-q", "name", "resolve", "--nocache", name)

    def bytes_received(self) -> int:
        return self.json("bitswap", "stat")["bytes_received"]

    def wait_for_dht(self, peers: int) -> None:
        wait_for(f"{peers} DHT peers", lambda: self.json("id")["lan_dht_peers"] >= peers)
