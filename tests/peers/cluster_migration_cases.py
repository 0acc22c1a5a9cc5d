"""The case of cluster_migration.sh. It runs the code blocks of the manual whose fence names a step: `sh export`."""

import json
import os
import random
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

from cluster_nodes import ClusterPeer, own_cluster
from harness.nodes import wait_for
from harness.runner import parser_of, run
from kubo_nodes import stopped_kubo

MANUAL = Path(__file__).parents[2] / "docs" / "guides" / "from-ipfs-cluster.md"
PINS = 1000
TRANSFER_TIMEOUT_SECONDS = 900
# The port in the manual, which is free in this namespace.
PORT = 9094


class Shell:
    """Runs the manual's steps in one directory, with the three programs on the PATH."""

    def __init__(self, network):
        self.steps = dict(re.findall(r"```sh (\w+)\n(.*?)```", MANUAL.read_text(), re.DOTALL))
        self.directory = network.path()
        self.directory.mkdir()
        options = network.options
        programs = {"ipfs-kit": options.program, "ipfs-cluster-ctl": options.ctl, options.service.name: options.service}
        for name, binary in programs.items():
            (self.directory / name).symlink_to(binary)

    def step(self, name, node):
        """Returns the output of a step on the machine of `node`."""
        variables = {"PATH": f"{self.directory}:{os.environ['PATH']}", "IPFS_KIT_FOLDER": str(node.directory)}
        done = subprocess.run(
            ["bash", "-e", "-c", self.steps[name]],
            cwd=self.directory,
            env=node.environment | variables,
            capture_output=True,
            text=True,
            timeout=TRANSFER_TIMEOUT_SECONDS,
            check=False,
        )
        assert done.returncode == 0, (name, done.returncode, done.stdout[-2000:], done.stderr[-2000:])
        return done.stdout


def wait_long(what, probe):
    wait_for(what, probe, TRANSFER_TIMEOUT_SECONDS, pause=2)


def fill(peers, kubo):
    """Returns the content of each CID. Half of it is on one Kubo only, so both must serve the migration."""

    def add(number):
        data = random.Random(number).randbytes(700_000 if number % 100 == 0 else 200 + number)
        query = {"name": f"file {number} ü" if number % 10 else "", "cid-version": number // 2 % 2}
        query |= {"replication": 1 if number % 2 else -1, "meta-number": number, "meta-text": 'a "b" & c'}
        if number % 2:
            query["user-allocations"] = peers[number // 2 % 2].multiaddr.rpartition("/")[2]
        if number % 7 == 0:
            query["expire-in"] = "720h"
        return peers[0].rest.add(data, query), data

    with ThreadPoolExecutor(4) as pool:
        content = dict(pool.map(add, range(PINS - 1)))
    direct = kubo.text("add", "-Q", "--pin=false", stdin=b"direct")
    query = {"mode": "direct", "name": "root only", "origins": kubo.address()}
    peers[0].rest.values("POST", f"/pins/ipfs/{direct}", query)
    return content | {direct: b"direct"}


def options_of(pins):
    """What a migration must keep. An absent list or map equals an empty one."""

    def kept(pin):
        fields = ["name", "mode", "replication_factor_min", "replication_factor_max", "metadata", "origins"]
        expiry = datetime.fromisoformat(pin["expire_at"].replace("Z", "+00:00"))
        return [pin[field] or None for field in fields], expiry

    return {pin["cid"]: kept(pin) for pin in pins}


def exported(path):
    return [json.loads(line) for line in path.read_text().splitlines()]


def migration(network):
    kubos = [stopped_kubo(network).up() for _ in range(2)]
    kubos[0].connect(kubos[1])
    first = ClusterPeer(network, kubos[0]).up()
    peers = [first, ClusterPeer(network, kubos[1]).up("--bootstrap", first.multiaddr)]
    wait_for("both peers report", lambda: len(first.rest.values("GET", "/monitor/metrics/freespace")[0] or []) == 2)
    wait_for("both peers have tags", lambda: len(first.rest.values("GET", "/monitor/metrics/tag:group")[0] or []) == 2)
    content = fill(peers, kubos[0])
    wait_long("the old cluster has every pin", lambda: len(peers[1].rest.pins()) == PINS and first.rest.is_complete())

    shell = Shell(network)
    peering = ",".join(kubo.address() for kubo in kubos)
    members = own_cluster(network, ["master", "worker", "worker"], port=PORT, peering=peering)
    own = members[0]
    first.stop()
    shell.step("export", first)
    before = options_of(exported(shell.directory / "pins.json"))
    assert before.keys() == content.keys()
    shell.step("import", own)
    wait_long("the content is fetched", lambda: not shell.step("check", own).strip())
    # The manual's check must be enough: the old cluster stops as soon as it passes.
    for node in peers + kubos:
        node.stop()
    assert sum(member.bytes_received() for member in members) >= sum(map(len, content.values()))

    assert len(shell.step("use", own).splitlines()) >= PINS
    assert options_of(own.rest.pins().values()) == before
    with ThreadPoolExecutor(2) as pool:
        read = dict(zip(content, pool.map(lambda cid: own.run("cat", cid), content), strict=True))
    assert [cid for cid in content if read[cid] != content[cid]] == []

    shell.step("import", own)
    assert options_of(map(json.loads, own.run("cluster", "export").splitlines())) == before
    shell.step("leave", own)
    first.run("state", "import", "--force", shell.directory / "pins.json")
    first.run("state", "export", "--file", shell.directory / "again.json")
    names = {pin["cid"]: pin["name"] or None for pin in exported(shell.directory / "again.json")}
    assert names == {cid: fields[0] for cid, (fields, _) in before.items()}


if __name__ == "__main__":
    sys.exit(run(parser_of("cluster_migration.sh", "--kubo", "--ctl", "--service"), [migration]))
