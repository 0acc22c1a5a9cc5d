"""The cases of cluster_migration.sh. The first runs the manual's code blocks whose fence names a step: `sh export`."""

import json
import os
import random
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

from cluster_nodes import ClusterPeer, Ctl, own_cluster
from harness.nodes import OwnPeer, wait_for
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
        expiry = datetime.fromisoformat(pin["expire_at"])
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


def in_place_of_kubo(network):
    """Garbage is collected throughout the upload, whose blocks ipfs-cluster pins only at its end."""
    own = network.keep(OwnPeer(network.options.program, network.path()))
    own.environment |= {"IPFS_KIT_KUBO_LISTEN": "127.0.0.1:0", "IPFS_KIT_STORAGE_GC": "1s"}
    peer = ClusterPeer(network, api=f"/ip4/127.0.0.1/tcp/{own.up().port_of('kubo')}").up()
    ctl, kubo = Ctl(network.options.ctl, peer), stopped_kubo(network)
    pieces, file, car = [os.urandom(300_000) for _ in range(10)], network.file(3_000_000), network.path()

    def body():
        yield b'--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n'
        for piece in pieces:
            time.sleep(1)
            yield piece
        yield b"\r\n--b--\r\n"

    wait_for("a metric", lambda: ctl.text("health", "metrics", "freespace"))
    slow = peer.rest.values("POST", "/add", None, body(), {"Content-Type": "multipart/form-data; boundary=b"})[-1]
    car.write_bytes(kubo.run("dag", "export", kubo.add(file)))
    imported = ctl.text("add", "-Q", "--wait", "--format", "car", car)
    wait_for("both are pinned", peer.rest.is_complete)
    own.run("store", "gc")
    assert own.run("cat", slow["cid"]) == b"".join(pieces) and own.run("cat", imported) == file.read_bytes()


if __name__ == "__main__":
    sys.exit(run(parser_of("cluster_migration.sh", "--kubo", "--ctl", "--service"), [migration, in_place_of_kubo]))
