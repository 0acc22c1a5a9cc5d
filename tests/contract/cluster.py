"""The processes under test: a `Cluster` of `Node`s, and a standalone node that may join it."""

import shutil
import subprocess
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any

from encryption import KEYS
from harness import nodes
from mocks import Bucket, Origin

from client import Client, Failed, Refused, require, retry
from model import OPERATOR, now

USERS = ("alice", "bob")
REMOTES = ("r1", "r2")
DISK_BYTES = 64 << 30


@dataclass(frozen=True)
class Setup:
    masters: int = 1
    workers: int = 2
    replicas: str = "1"
    has_default_remote: bool = False
    is_encrypted: bool = False


def concurrently[Item, Result](function: Callable[[Item], Result], items: Iterable[Item]) -> list[Result]:
    with ThreadPoolExecutor(32) as threads:
        return list(threads.map(function, items))


class Node(nodes.Node):
    timeout_seconds = None

    def __init__(self, cluster: Cluster, name: str, *init: str) -> None:
        self.cluster, self.name, self.port = cluster, name, next(cluster.ports)
        self.disk = cluster.directory / name
        super().__init__([str(cluster.program), "--folder", str(self.disk / "data")], self.disk)
        self.is_ready, self.user_tokens = False, cluster.user_tokens
        listeners = enumerate(("API", "KUBO", "CLUSTER_API", "PINNING"), self.port)
        settings = {f"{api}_LISTEN": f"127.0.0.1:{port}" for port, api in listeners}
        settings |= {"GATEWAYS": cluster.origin.url, "STORAGE_ALLOW_VOLATILE": "true", "STORAGE_RESERVE": "0B"}
        settings |= {"TASKS_CPUS": "4", "INDEX_FLUSH": "0s", "CLUSTER_SECRET_FILE": cluster.secret("w" * 32)}
        settings |= {f"REMOTE_{it.upper()}_ENCRYPTION_KEY": KEYS for it in REMOTES if cluster.setup.is_encrypted}
        self.role = "master" if "master" in init else "worker"
        if self.role == "master":
            settings["CLUSTER_MASTER_SECRET_FILE"] = cluster.secret("m" * 32)
        # The variables for `up --init`, once the node is started that way.
        self.unattended: dict[str, str] = {}
        self.environment = {f"IPFS_KIT_{name}": value for name, value in settings.items()}
        self.environment |= {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}
        self.disk.mkdir()
        # Every second node keeps its blocks in several directories.
        self.dirs = [self.disk / it for it in "abc"] if self.port % 20 else []
        self.mount_empty()
        cluster.callback(self.unmount)
        cluster.callback(self.kill)
        self.address = address = f"127.0.0.1:{self.port + 4}"
        self.run("init", "--name", name, "--zone", name, "--listen", address, "--advertise", address, *init)
        self.api = Client(self.port, (self.disk / "data/api.token").read_text().strip())

    def mount_empty(self) -> None:
        """Hides the current volume, if any, until `unmount`."""
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES},mode=700", self.name, self.disk], check=True)
        for directory in self.dirs:
            directory.mkdir()

    def unmount(self) -> None:
        subprocess.run(["umount", "--lazy", self.disk], check=True)

    def run(self, *arguments: str) -> None:
        done = self.execute("--yes", *arguments)
        require(done.returncode == 0, f"{self.name}: {arguments[:2]}: {done.stderr.decode()}")

    def client(self, user: str) -> Client:
        return self.api if user == OPERATOR else Client(self.port, self.user_tokens[user])

    def launch(self) -> None:
        # Each start drains another one.
        self.dirs = self.dirs[1:] + self.dirs[:1]
        dirs = ",".join(map(str, self.dirs)) + "=drain" if self.dirs else "blocks"
        self.spawn(["up", "--init"] if self.unattended else ["up"], {"IPFS_KIT_STORAGE_DIRS": dirs} | self.unattended)

    def up(self) -> None:
        """Starts the node unless it runs, and waits until it is ready. A full disk may have stopped it."""

        def attempt() -> None:
            if not self.is_running():
                self.launch()
            require((health := self.api.call("health"))["ready"], f"{self.name} is not ready: {health}")

        self.cluster.retry(attempt)
        self.is_ready = True

    def kill(self) -> None:
        self.is_ready = False
        super().kill()

    def leave_free(self, free_bytes: int) -> None:
        def attempt() -> None:
            size = shutil.disk_usage(self.disk).used + free_bytes
            command = ["mount", "--options-mode", "ignore", "-o", f"remount,size={size}", str(self.disk)]
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            require(done.returncode == 0, done.stderr)

        self.cluster.retry(attempt)

    def add_user(self, user: str) -> None:
        def attempt() -> None:
            with suppress(Refused):
                self.api.call("user.add", name=user)
            created = self.api.call("api.token.create", name=f"t{now()}", user=user, scopes=["pin", "files", "tasks"])
            self.user_tokens[user] = created["token"]

        self.cluster.retry(attempt)


class Cluster(ExitStack):
    def __init__(self, program: Path, directory: Path, setup: Setup, patience_seconds: float) -> None:
        super().__init__()
        self.program, self.directory, self.setup, self.patience_seconds = program, directory, setup, patience_seconds
        self.bucket, self.origin = self.enter_context(closing(Bucket())), self.enter_context(closing(Origin()))
        # Separate, because its packs are no copies for the cluster after the join.
        self.standalone_bucket = self.enter_context(closing(Bucket()))
        self.ports = iter(range(10000, 20000, 10))
        self.user_tokens: dict[str, str] = {}
        # The first one is always a master.
        self.members: list[Node] = []
        self.standalone: Node | None = None

    @property
    def nodes(self) -> list[Node]:
        return self.members + ([self.standalone] if self.standalone else [])

    @property
    def api(self) -> Client:
        return self.members[0].api

    def member(self, number: int) -> Node:
        return self.members[number % len(self.members)]

    def retry[Result](self, attempt: Callable[[], Result]) -> Result:
        return retry(attempt, self.patience_seconds)

    def call(self, operation: str, /, **request: Any) -> Any:
        """Repeats an idempotent operation until it succeeds."""
        return self.retry(lambda: self.api.call(operation, **request))

    def pins(self) -> dict[str, Any]:
        return {pin["cid"]: pin for pin in self.retry(lambda: self.api.items("pin.ls"))}

    def secret(self, text: str) -> str:
        """Returns the path of a new private file with this text."""
        with NamedTemporaryFile("w", dir=self.directory, prefix="secret-", delete=False) as file:
            file.write(text)
        return file.name

    def join_token(self, role: str) -> str:
        return self.call("cluster.token.create", role=role)["token"]

    def start(self, with_standalone: bool) -> None:
        self.members.append(Node(self, "node0", "--role", "master", "--replicas", self.setup.replicas))
        self.up()
        for role in ["master"] * (self.setup.masters - 1) + ["worker"] * self.setup.workers:
            self.members.append(Node(self, f"node{len(self.members)}", "--role", role, "--join", self.join_token(role)))
        if with_standalone:
            self.standalone = Node(self, "standalone")
            self.standalone.user_tokens = {}
        self.up()
        for user in USERS:
            for node in filter(None, (self.members[0], self.standalone)):
                node.add_user(user)
        self.retry(self.add_remotes)
        if self.standalone:
            self.retry(lambda: self.add_remotes(self.standalone))

    def up(self) -> None:
        concurrently(Node.up, self.nodes)

    def add_remotes(self, standalone: Node | None = None) -> None:
        """Adds those that are missing. What a removed remote has left in the bucket no longer counts as a copy."""
        api, bucket = (standalone.api, self.standalone_bucket) if standalone else (self.api, self.bucket)
        for name in sorted(set(REMOTES) - {it["name"] for it in api.items("remote.ls")}):
            bucket.lose(f"{name}/")
            options = {"endpoint": bucket.url, "grace_ms": 2000, "pack_bytes": 8192}
            options["is_default"] = self.setup.has_default_remote and name == REMOTES[0]
            api.call(
                "remote.add", name=name, url=f"s3://bucket/{name}", options=options, encrypt=self.setup.is_encrypted
            )

    def collect_garbage(self) -> None:
        def collect(node: Node) -> None:
            # An abandoned upload can keep the store busy. The next check collects what this one leaves.
            with suppress(Failed):
                retry(lambda: node.api.call("store.gc"), 5)
            self.retry(lambda: node.api.call("cache.evict", all=True))

        concurrently(collect, self.nodes)
