"""What remote_s3.sh, remote_kill.sh and benches/remote.sh share: a `Site` with an S3 server, a proxy and nodes."""

import argparse
import hashlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial, wraps
from pathlib import Path
from typing import Any

from harness.nodes import TIMEOUT_SECONDS, IpfsKit, SetupError, http_request, listen_options, wait_for
from harness.runner import Network, parser_of, passes
from remote_proxy import Proxy, Request, count
from remote_servers import BUCKET, REGION, SERVERS, Key

KIB, MIB = 1 << 10, 1 << 20
REMOTE = "offsite"
PATH = "clusters/test"
URL = f"s3://{BUCKET}/{PATH}"
GRACE_SECONDS = 4
# What the index of a few pins may occupy in a store.
RESIDUE_BYTES_MAX = 128 * KIB
LOG_CHARACTERS_SHOWN = 8000


def eventually[Result](what: str, probe: Callable[[], Result], seconds: float = 2 * TIMEOUT_SECONDS) -> Result:
    """Returns the first true result of `probe`. It polls slowly, because most probes start a process."""
    return wait_for(what, probe, seconds, pause=0.2)


def digests(path: Path) -> dict[str, str]:
    """The hash of a file, or of each file in a directory by its relative path."""
    assert path.exists(), path
    files = [path] if path.is_file() else filter(Path.is_file, path.rglob("*"))
    return {str(file.relative_to(path)): hashlib.sha256(file.read_bytes()).hexdigest() for file in files}


def assert_same(actual: Path, expected: Path) -> None:
    different = sorted({name for name, _ in digests(actual).items() ^ digests(expected).items()})
    assert not different, f"{len(different)} files differ, such as {different[:5]}"


class Member(IpfsKit):
    """An ipfs-kit node with a gateway, and without an IPFS swarm."""

    def __init__(self, network: Network, name: str, *init: str) -> None:
        self.name, self.timeout_seconds = name, 2 * TIMEOUT_SECONDS
        # What all commands have printed.
        self.printed: list[bytes] = []
        super().__init__(network.options.program, network.path(), "--name", name, *listen_options(), *init)
        self.environment["IPFS_KIT_GATEWAY_LISTEN"] = "127.0.0.1:0"
        self.credentials_file = self.directory / "remotes.credentials"
        network.keep(self)

    def execute(self, *arguments: object, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        done = super().execute(*arguments, stdin=stdin)
        self.printed += [done.stdout, done.stderr]
        return done

    def error_code(self, *arguments: object) -> str:
        """Runs a command that must fail."""
        return json.loads(self.error("--output", "json", *arguments).splitlines()[-1])["error"]["code"]

    def set_credentials(self, keys: dict[str, Key], encryption_keys: Iterable[str] = ()) -> None:
        """`keys` has the key of each remote, by its name. The last one gets the encryption keys."""
        self.credentials_file.touch(0o600)
        sections = (
            f"[{name}]\naccess_key_id = {it.id}\nsecret_access_key = {it.secret}\n" for name, it in keys.items()
        )
        self.credentials_file.write_text("\n".join([*sections, *(f"encryption_key = {it}" for it in encryption_keys)]))

    def destroy(self) -> None:
        self.kill()
        shutil.rmtree(self.directory)

    def pin(self, cid: str) -> dict[str, Any]:
        return self.json("pin", "status", cid)

    def copies(self, cid: str) -> dict[str, str]:
        """The state of a pin's copy on each of its remotes."""
        return {copy["remote"]: copy["state"] for copy in self.pin(cid).get("remotes", [])}

    def is_archived(self, cid: str) -> bool:
        pin = self.pin(cid)
        return pin["replicas_max"] == pin["replicas_live"] == 0 and not pin["replicas"]

    def wait_until_stored(self, *cids: str) -> None:
        for cid in cids:
            eventually(f"{cid} is stored", lambda cid=cid: self.copies(cid) == {REMOTE: "stored"}, self.timeout_seconds)

    def usage(self) -> dict[str, Any]:
        """What `remote status` says about the remote."""
        return self.json("remote", "status", REMOTE)[0]

    def alerts(self) -> list[str]:
        return [alert["kind"] for alert in self.json("alerts", "ls")]

    def is_empty(self, bytes_max: int = RESIDUE_BYTES_MAX) -> bool:
        """Whether garbage collection leaves no content."""
        self.run("store", "gc", check=False)
        return self.json("store", "stat")["block_bytes"] <= bytes_max

    def gateway(self, path: str) -> bytes:
        status, content = http_request(self.port_of("gateway"), "GET", path)
        assert status == 200, (path, status, content[:500])
        return content


class Site:
    """An S3 server behind a proxy, and the nodes that use it. `bucket` bypasses the proxy."""

    def __init__(self, network: Network) -> None:
        self.network, self.members = network, []
        self.server = network.keep(SERVERS[network.options.server](network.options.server_binary, network.path()))
        self.server.up()
        self.bucket, self.proxy = self.server.bucket, Proxy(self.server.port)
        network.callback(self.proxy.close)
        # Every command that names a bucket needs these; without an endpoint, it would contact AWS.
        self.location = ["--endpoint", self.proxy.url, "--region", REGION]
        # What the names of the remote's objects begin with.
        self.prefix = ""
        # Environment variables for the nodes that are created from now on.
        self.settings: dict[str, str] = {}

    def node(self, name: str, *init: str, has_credentials: bool = True) -> Member:
        """A node that is not started yet."""
        member = Member(self.network, name, *init)
        member.environment |= self.settings
        if has_credentials:
            member.set_credentials({REMOTE: self.server.key})
        self.members.append(member)
        return member

    def master(self, replicas: int = 1) -> Member:
        """The first member of a new cluster, not started yet."""
        return self.node("m1", "--role", "master", "--replicas", str(replicas))

    def joiner(self, master: Member, role: str, name: str, has_credentials: bool = True) -> Member:
        """A node that joins when it is started."""
        return self.node(name, *master.join_options(role), has_credentials=has_credentials)

    def join(self, *joiners: Member) -> None:
        for member in joiners:
            member.up()
        for member in joiners:
            eventually(f"{member.name} joins", member.has_joined)

    def running(self) -> list[Member]:
        return [member for member in self.members if member.is_running()]

    def add_remote(self, node: Member, *options: str, pack_size: str = "1MiB") -> None:
        policy = ["--grace", f"{GRACE_SECONDS}s", "--pack-size", pack_size]
        node.run("remote", "add", REMOTE, URL, *self.location, *policy, *options)
        self.prefix = f"{PATH}/{node.usage()['remote']['prefix']}/"

    def single_master(self, *options: str, pack_size: str = "1MiB") -> Member:
        """Starts a cluster of one member, and adds the remote with these options."""
        master = self.master().up()
        self.add_remote(master, *options, pack_size=pack_size)
        return master

    def restore(self, *options: str) -> Member:
        """Destroys every node, and starts a master that knows only the bucket and its credentials."""
        for member in self.running():
            member.destroy()
        master = self.node("restored", "--role", "master")
        master.run("cluster", "restore", "--remote", URL, *self.location, *options)
        master.up()
        eventually("the restored master leads", lambda: master.run("remote", "status", check=False) is not None)
        return master

    def objects(self, directory: str) -> dict[str, int]:
        """The sizes of the remote's objects in a directory, by their names below its prefix."""
        return {f"{directory}/{name}": size for name, size in self.bucket.sizes(f"{self.prefix}{directory}/").items()}

    def packs(self) -> dict[str, int]:
        return self.objects("packs")

    def settle(self, node: Member) -> dict[str, int]:
        """Waits until nothing is left to upload or delete, and the bucket has exactly the packs that the status counts,
        each with its index. Returns the packs."""
        packs = {}

        def is_settled() -> bool:
            nonlocal packs
            usage, packs = node.usage(), self.packs()
            left = [usage[name] for name in ("pending_pins", "damaged_pins", "unused_packs", "error")]
            is_counted = (usage["packs"], usage["bytes"]) == (len(packs), sum(packs.values()))
            indexed = {f"packs/{Path(name).stem}.car" for name in self.objects("indexes")}
            return not any(left) and is_counted and indexed == set(packs)

        eventually("the bucket has exactly the packs of the status, and all are used", is_settled)
        return packs

    def wait_until_empty(self, bytes_max: int = RESIDUE_BYTES_MAX) -> None:
        for member in self.running():
            eventually(f"{member.name} has no content", partial(member.is_empty, bytes_max), member.timeout_seconds)

    def evict(self) -> None:
        for member in self.running():
            member.run("-y", "cache", "evict", "--all")

    @contextmanager
    def reading_remote(self) -> Iterator[list[Request]]:
        """Empties the caches, and checks that the block reads packs."""
        self.evict()
        with self.proxy.recording() as requests:
            yield requests
        assert count(requests, "GET", "/packs/"), "the content did not come from the remote"

    @contextmanager
    def reading_replicas(self) -> Iterator[None]:
        """Empties the caches, and refuses connections to the remote during the block."""
        self.evict()
        with self.proxy.refusing():
            yield

    def assert_content(self, node: Member, cid: str, expected: Path) -> None:
        actual = self.network.path()
        node.run("get", cid, "--to", actual)
        assert_same(actual, expected)

    def directory(self, sizes: dict[str, int]) -> Path:
        """A directory with random files of these sizes, by their relative paths."""
        root = self.network.path()
        for name, size in sizes.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_bytes(os.urandom(size))
        return root

    def dense_and_sparse(self) -> tuple[Path, Path]:
        """A directory of 2 MiB, and one with every eighth of its files."""
        dense = self.directory({f"{number:02}": 32 * KIB for number in range(64)})
        sparse = self.network.path()
        sparse.mkdir()
        for file in sorted(dense.iterdir())[::8]:
            shutil.copy(file, sparse)
        return dense, sparse

    def report(self) -> None:
        """Prints what explains a failure."""

        def show(title: str, text: str) -> None:
            print(f"---- {title}\n{text[-LOG_CHARACTERS_SHOWN:]}", file=sys.stderr)

        for member in self.members:
            show(f"the log of {member.name}", member.logs().decode(errors="replace"))
        show("the log of the S3 server", self.server.log.read_text(errors="replace")[-1000:])
        now, last = time.monotonic(), self.proxy.requests[-30:]
        show("the last requests", "\n".join(f"{it.received - now:7.1f} s {it.action} {it.names}" for it in last))
        with suppress(OSError, SetupError):
            show("the bucket", "\n".join(f"{size:10} {name}" for name, size in self.bucket.sizes(PATH).items()))
        for member in self.running()[:1]:
            for command in ("pin", "ls"), ("remote", "status"):
                done = member.execute("--timeout", "10s", "--output", "ndjson", *command)
                show(" ".join(command), (done.stdout + done.stderr).decode(errors="replace"))


def on_site(check: Callable[[Site], None]) -> Callable[[Network], None]:
    """Makes a case of `check`, which gets a new site."""

    @wraps(check)
    def case(network: Network) -> None:
        site = Site(network)
        try:
            check(site)
        except Exception:
            site.report()
            raise

    return case


def site_parser(script: str, *peers: str) -> argparse.ArgumentParser:
    parser = parser_of(script, "--server-binary", *peers)
    parser.set_defaults(server="garage")
    return parser


def run_once(parser: argparse.ArgumentParser, check: Callable[[Site], None]) -> int:
    """Runs a script that has only one case, and returns the exit code."""
    parser.add_argument("--program", required=True, type=lambda text: Path(text).resolve(strict=True))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with Network(parser.parse_args()) as outer:
        return 0 if passes(on_site(check), outer) else 1
