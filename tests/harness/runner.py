"""The command line of a script of cases, and the `Network` that each case gets."""

import argparse
import os
import re
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from harness.nodes import IpfsKit, KuboPeer, OwnPeer, listen_options
from harness.skips import SKIPPED, report_skip

# The last fields of a HAMT shard's block: the hash function murmur3, and a fanout of 256.
HAMT_SUFFIX = b"\x28\x22\x30\x80\x02"

Case = Callable[["Network"], None]


class Network(ExitStack):
    """The nodes and files of one case. Leaving it stops and removes them."""

    def __init__(self, options: argparse.Namespace, outer: Network | None = None) -> None:
        super().__init__()
        self.options, self.outer = options, outer or self
        self.nodes: list[Any] = []
        self.built: dict[object, Any] = {}
        self.work = Path(self.enter_context(tempfile.TemporaryDirectory()))

    def shared[Result](self, build: Callable[[Network], Result]) -> Result:
        """Returns the result of `build(network)`, whose nodes run until the round ends. It is called once a round."""
        if build not in self.outer.built:
            self.outer.built[build] = build(self.outer)
        return self.outer.built[build]

    def path(self) -> Path:
        return Path(tempfile.mkdtemp(dir=self.work)) / "item"

    def keep[Result](self, node: Result) -> Result:
        self.nodes.append(node)
        self.callback(self.nodes[-1].stop)
        return node

    def kubo(self, **settings: Any) -> KuboPeer:
        return self.keep(KuboPeer(self.options.kubo, self.path())).up(**settings)

    def own(self, *init: str, **settings: object) -> OwnPeer:
        return self.keep(OwnPeer(self.options.program, self.path(), *init)).up(**settings)

    def member(self, *init: str, **settings: object) -> OwnPeer:
        """A node that other members can dial."""
        return self.own(*listen_options(), *init, **settings)

    def file(self, size: int) -> Path:
        path = self.path()
        path.write_bytes(os.urandom(size))
        return path

    def directory(self, files: int) -> Path:
        """With thousands of these names, both programs make a HAMT."""
        path = self.path()
        path.mkdir()
        for number in range(files):
            (path / f"file-with-a-long-name-{number}").write_bytes(os.urandom(100))
        return path


def copy(source: Any, receiver: Any, path: Path, *options: str) -> str:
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
    return cid


def passes(case: Case, outer: Network) -> bool:
    started = time.monotonic()
    with Network(outer.options, outer) as network:
        try:
            case(network)
        except Exception:  # noqa: BLE001 - any failure of one case is reported, and the others still run
            traceback.print_exc()
            for node in outer.nodes + network.nodes:
                if isinstance(node, IpfsKit):
                    print(node.log_tail(), file=sys.stderr)
            print(f"FAILED  {case.__name__}", flush=True)
            return False
    print(f"ok      {case.__name__} ({time.monotonic() - started:.0f} s)", flush=True)
    return True


def parser_of(script: str, *peers: str) -> argparse.ArgumentParser:
    """`peers` are the hidden options in which the shell script passes the paths of what it has installed."""
    parser = argparse.ArgumentParser(prog=script, allow_abbrev=False)
    for option in peers:
        parser.add_argument(option, required=True, type=Path, help=argparse.SUPPRESS)
    return parser


def run(parser: argparse.ArgumentParser, cases: list[Case], unavailable: dict[Case, str] | None = None) -> int:
    """Returns the exit code. `unavailable` has the reason for each case that can't run on this machine."""
    parser.add_argument("--program", required=True, type=lambda text: Path(text).resolve(strict=True))
    parser.add_argument("--rounds", default=1, type=int, help="how often to run each case, with new nodes")
    parser.add_argument("--only", default="", type=re.compile, help="a regular expression for the names of the cases")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    selected = [case for case in cases if options.only.search(case.__name__)]
    if not selected or options.rounds < 1:
        parser.error("no case is selected")
    skipped = {case: reason for case, reason in (unavailable or {}).items() if case in selected}
    for case, reason in skipped.items():
        if report_skip(case.__name__, reason) != SKIPPED:
            return 1
    results = []
    for _ in range(options.rounds):
        with Network(options) as outer:
            results += [passes(case, outer) for case in selected if case not in skipped]
    print(f"{sum(results)} passed, {results.count(False)} failed")
    if not all(results):
        return 1
    return SKIPPED if skipped else 0
