"""The case of remote_kill.sh."""

import itertools
import json
import random
import re
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from remote_nodes import MIB, REMOTE, Member, Site, eventually, run_once, site_parser
from remote_proxy import Interruption

ARCHIVED = ("--replicas", "0", "--remote", REMOTE)
WRITES = [("PUT", "/packs/"), ("PUT", "/indexes/")]
DELETIONS = [("DELETE", "/packs/"), ("DELETE", "/indexes/")]
# A pack that pins use is at least half used; the rest covers the framing and the directories.
STORED_RATIO_MAX = 2.2


class Trial:
    """Three masters, and the content that they have acknowledged."""

    def __init__(self, site: Site, seed: int) -> None:
        self.site, self.random = site, random.Random(seed)
        self.acknowledged: dict[str, Path] = {}
        # In a long run, the index's blocks would be mistaken for replicas.
        site.settings["IPFS_KIT_INDEX_FLUSH"] = "0s"
        first = site.master(replicas=2).up()
        site.join(*(site.joiner(first, "master", name) for name in ("m2", "m3")))
        eventually("every master votes", lambda: [node["raft"] for node in first.json("node", "ls")] == ["voter"] * 3)
        site.add_remote(first, pack_size="256KiB")

    def leader(self) -> Member:
        """Waits until all running masters follow one of them."""

        def name_known_to(member: Member) -> str | None:
            nodes = json.loads(member.run("--output", "json", "node", "ls", check=False) or "[]")
            return next((node["name"] for node in nodes if node["leader"]), None)

        def find() -> Member | None:
            names = {name_known_to(member) for member in self.site.running()}
            return next((member for member in self.site.running() if {member.name} == names), None)

        return eventually("a leader is elected", find)

    def follower(self) -> Member:
        leader = self.leader()
        return next(member for member in self.site.running() if member is not leader)

    @contextmanager
    def killing(self, requests: list[tuple[str, str]], nth_max: int = 1) -> Iterator[None]:
        """Kills the leader at one of these requests, which the block causes, and restarts it after an election."""
        leader, (action, part) = self.leader(), self.random.choice(requests)
        nth, is_applied = self.random.randint(1, nth_max), self.random.random() < 0.5
        moment = f"{'after' if is_applied else 'before'} {action} {nth} in {part}"
        print(f"        killing {leader.name} {moment}", flush=True)
        interruption = Interruption(leader.kill, action, part, nth, is_applied)
        with self.site.proxy.injecting(interruption):
            yield
            eventually(f"the leader is killed {moment}", interruption.done.is_set)
        self.leader()
        leader.up()
        self.leader()

    def add(self, path: Path) -> str:
        cid = self.follower().add(path, *ARCHIVED)
        self.acknowledged[cid] = path
        return cid

    def remove(self, node: Member, cid: str) -> None:
        del self.acknowledged[cid]
        # The leader is alive, because the requests at which it is killed come after the grace period.
        node.run("pin", "rm", cid)

    def upload(self) -> None:
        node, file = self.follower(), self.site.network.file(4 * MIB)
        with ThreadPoolExecutor(1) as pool, self.killing([*WRITES, ("GET", "/packs/")], nth_max=3):
            adding = pool.submit(node.run, "-q", "add", *ARCHIVED, file, check=False)
        # An add that failed has promised nothing, and its user repeats it.
        output = adding.result()
        self.acknowledged[output.decode().strip() if output else node.add(file, *ARCHIVED)] = file

    def repacking(self) -> None:
        dense, sparse = self.site.dense_and_sparse()
        node, cid = self.follower(), self.add(dense)
        self.add(sparse)
        self.site.wait_until_empty()
        self.site.evict()
        with self.killing([*WRITES, *DELETIONS]):
            self.remove(node, cid)

    def deletion(self) -> None:
        node, cid = self.follower(), self.add(self.site.network.file(4 * MIB))
        with self.killing([*DELETIONS, ("PUT", "/backups/")]):
            self.remove(node, cid)

    def check(self) -> None:
        site, node = self.site, self.follower()
        assert {pin["cid"] for pin in node.json("pin", "ls")} == self.acknowledged.keys()
        files = (file for path in self.acknowledged.values() for file in [path, *path.glob("*")] if file.is_file())
        bytes_max = STORED_RATIO_MAX * sum(file.stat().st_size for file in files)
        eventually("no sparse pack is left", lambda: sum(site.packs().values()) <= bytes_max)
        site.settle(node)
        assert node.usage()["stored_pins"] == len(self.acknowledged)
        site.wait_until_empty()
        for cid, path in self.acknowledged.items():
            with site.reading_remote():
                site.assert_content(node, cid, path)
        assert node.json("remote", "verify", REMOTE)["damaged"] == []


def nothing_is_lost_and_no_orphan_stays(site: Site) -> None:
    options = site.network.options
    phases = [it for it in (Trial.upload, Trial.repacking, Trial.deletion) if options.only.search(it.__name__)]
    assert phases and options.rounds > 0, "no round is selected"
    print(f"seed {options.seed}", flush=True)
    trial = Trial(site, options.seed)
    trial.add(site.network.file(MIB))
    for number, phase in enumerate(itertools.islice(itertools.cycle(phases), options.rounds), 1):
        print(f"round {number}: {phase.__name__}", flush=True)
        phase(trial)
        trial.check()


if __name__ == "__main__":
    parser = site_parser("remote_kill.sh")
    parser.add_argument("--rounds", default=10, type=int)
    parser.add_argument("--only", default="", type=re.compile)
    parser.add_argument("--seed", default=random.randrange(1 << 32), type=int)
    sys.exit(run_once(parser, nothing_is_lost_and_no_orphan_stays))
