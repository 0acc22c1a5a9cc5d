"""The cases of deploy.sh."""

import json
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
from pathlib import Path

from deploy_orchestrators import PATIENCE_SECONDS, Compose, HookError, Kubernetes, get
from deploy_runtime import Container, Image
from harness.nodes import Node, wait_for
from harness.runner import parser_of, run

FIRST = "ipfs-kit-master-0"


class Load:
    """Keeps adding files through the API's Service, and remembers those that were acknowledged."""

    def __init__(self, cluster):
        network, token = cluster.network, cluster.network.path()
        token.touch(0o600)
        token.write_text(cluster.secret("api-token"))
        self.client = Node([str(network.options.program), f"--token-file={token}", "--timeout=10s"], network.path())
        self.cluster, self.files, self.stopped = cluster, {}, threading.Event()
        self.identity = cluster_id(cluster)
        self.thread = threading.Thread(target=self.write)
        self.thread.start()
        network.callback(self.stop)

    def write(self):
        while not self.stopped.wait(0.5):
            (pods, port), data = self.cluster.endpoints("ipfs-kit-api"), os.urandom(50_000)
            if not pods:
                continue
            pod = random.choice(pods)
            done = self.client.execute(f"--api={pod.address}:{port}", "-q", "add", "-", stdin=data)
            if done.returncode == 0:
                self.files[done.stdout.decode().strip()] = data
            else:
                print(f"        not acknowledged by {pod.name}: {done.stderr[:160]}", flush=True)

    def stop(self):
        self.stopped.set()
        self.thread.join()

    def settle(self, step):
        """Waits until the same cluster accepts writes, and has every acknowledged pin at its target."""

        def are_replicated():
            return cids <= {pin["cid"] for pin in self.cluster.members[FIRST].json("pin", "ls", "--status=pinned")}

        self.cluster.wait_until_ready()
        assert cluster_id(self.cluster) == self.identity
        cids = set(self.files)
        wait_for("writes succeed", lambda: len(self.files) >= len(cids) + 5)
        wait_for("all pins are replicated", are_replicated, PATIENCE_SECONDS, 2)
        print(f"        {step}: {len(self.files)} files", flush=True)

    def verify(self):
        self.stop()
        pods, port = self.cluster.endpoints("ipfs-kit-gateway")
        for cid, data in self.files.items():
            assert get(random.choice(pods).address, port, f"/ipfs/{cid}") == data, f"{cid} is lost"


def cluster_id(cluster):
    """Waits until the members are exactly the containers, and every master votes."""

    def agrees():
        listed = cluster.members[min(cluster.members)].json("node", "ls")
        found = sorted((it["name"], it["liveness"], it["raft"] == "voter", it["cordon"]) for it in listed)
        return found == [(name, "alive", "master" in name, None) for name in sorted(cluster.members)]

    cluster.wait_until_ready()
    wait_for("the members match the containers", agrees, PATIENCE_SECONDS, 2)
    [identity] = {member.json("status")["cluster"] for member in cluster.members.values()}
    return identity


def the_image_runs_a_node_without_root(network):
    image, volume = network.shared(Image), network.path()
    size = sum(path.lstat().st_size for path in image.root.rglob("*"))
    print(f"        the image has {size / 1e6:.1f} MB")
    assert size <= 100e6 or not network.options.check_size
    notices = [f"ipfs-kit/{name}" for name in ("LICENSE-APACHE", "LICENSE-MIT", "THIRD-PARTY-NOTICES")]
    for name in notices + [f"{package}/copyright" for package in ("libc6", "libgcc-s1", "ca-certificates")]:
        assert (image.root / "usr/share/doc" / name).read_bytes()
    assert "BEGIN CERTIFICATE" in (image.root / "etc/ssl/certs/ca-certificates.crt").read_text()
    volume.mkdir()
    volume.chmod(0o777)
    node = Container(network, "standalone", None, {}, [(volume, *image.config["Volumes"], False)])
    check = image.config["Healthcheck"]["Test"][1:]
    wait_for("it is healthy", lambda: not node.is_running() or node.execute(*check).returncode == 0, pause=1)
    assert node.is_running(), node.log_tail()
    status = Path(f"/proc/{node.pid}/status").read_text()
    assert "Uid:\t65532" in status and f"CapEff:\t{0:016}" in status, status
    assert "Read-only" in node.error("ipfs-kit", "man", "/etc/ipfs-kit/members")


def defaults_follow_the_memory_limit(network):
    """The limit is a file that hides the real cgroups in a mount namespace."""
    script = 'at=$(findmnt -nft cgroup2 -o TARGET); mount -t tmpfs none "$at"; echo "$0" >"$at/memory.max"; exec "$@"'
    show = [network.options.program, "--folder", network.path(), "--output=json", "config", "show"]
    settings = json.loads(subprocess.check_output(["unshare", "--mount", "sh", "-ec", script, str(256 << 20), *show]))
    assert {it["key"]: it["value"] for it in settings}["cache.max"] == "32MiB"


def compose_forms_a_cluster_and_restarts(network):
    with Compose(network) as cluster:
        cluster.up()
        assert not cluster.is_ready(cluster.members["worker-0"])
        identity, data = cluster_id(cluster), os.urandom(3_000_000)
        assert len(cluster.members) == 6
        cid = cluster.members["worker-0"].text("ipfs-kit", "-q", "add", "-", stdin=data)
        cluster.members["worker-0"].error("ipfs-kit", "add", "--only-hash", "/etc/ipfs-kit/masters/secret")
        cluster.stop(*cluster.members)
        cluster.up()
        assert cluster_id(cluster) == identity
        first = cluster.members["master-0"]
        ports = {port["published"]: port["target"] for port in cluster.services[first.name]["ports"]}
        assert get(first.address, ports["8080"], f"/ipfs/{cid}") == data
        assert b"<html" in get(first.address, ports["4703"], "/", {"Host": "localhost:4703"})
        assert "http://localhost:4703" in first.text("ipfs-kit", "dashboard", "--url=http://localhost:4703")


def the_chart_survives_restarts_wiped_volumes_and_scaling(network):
    with Kubernetes(network) as cluster:
        cluster.reconcile("worker|master-2")
        wait_for("waiting members are live", lambda: all(pod.started for pod in cluster.members.values()))
        assert not any(get(pod.address, 4702, "/readyz") for pod in cluster.members.values())
        cluster.stop("ipfs-kit-worker-0")
        cluster.reconcile()
        load = Load(cluster)
        load.settle("formed")
        [dashboard], port = cluster.endpoints("ipfs-kit-dashboard")
        assert b"<html" in get(dashboard.address, port, "/")
        for name, pod in cluster.members.items():
            assert get(pod.address, 4702, "/metrics", {"Authorization": f"Bearer {cluster.secret('metrics-token')}"})
            for key in ("master-secret", "api-token"):
                readable = pod.execute("ipfs-kit", "add", "--only-hash", f"/etc/ipfs-kit/{key}").returncode == 0
                assert readable == ("master" in name), (name, key)

        for number in (signal.SIGTERM, signal.SIGKILL):
            cluster.stop(*cluster.members, number=number)
            cluster.reconcile()
            load.settle(f"new addresses after {number.name}")
        for name in (FIRST, "ipfs-kit-worker-0"):
            before = cluster.members[name].json("status")["node"]
            cluster.stop(name, number=signal.SIGKILL)
            shutil.rmtree(network.work / f"data-{name}")
            cluster.reconcile()
            load.settle(f"wiped {name}")
            assert cluster.members[name].json("status")["node"] != before

        last = cluster.members["ipfs-kit-worker-2"]

        def holds_an_only_replica():
            data = os.urandom(50_000)
            cid = last.text("ipfs-kit", "-q", "add", "--replicas=1", "-", stdin=data)
            load.files[cid] = data
            return [replica["name"] for replica in last.json("pin", "status", cid)["replicas"]] == [last.name]

        wait_for("the last worker holds a pin's only replica", holds_an_only_replica)
        cluster.upgrade("workers.replicas=2")
        load.settle("scaled a worker away")
        load.verify()


def the_chart_scales_masters_and_refuses_to_lose_data(network):
    with Kubernetes(network) as cluster:
        cluster.reconcile()
        load = Load(cluster)
        load.settle("formed")
        cluster.upgrade("bootstrap=false")
        load.settle("restarted the masters one by one")
        try:
            cluster.upgrade("masters.replicas=1,workers.replicas=0")
        except HookError as error:
            assert "drain" in str(error), error
        assert len(cluster.members) == 6, "one member can't hold two replicas"
        load.settle("refused to shrink to one member")
        cluster.upgrade("bootstrap=false,masters.replicas=1,workers.replicas=2")
        load.settle("scaled down")
        cluster.upgrade("bootstrap=false")
        load.settle("scaled up with the retained volumes")
        load.verify()


CASES = [
    the_image_runs_a_node_without_root,
    defaults_follow_the_memory_limit,
    compose_forms_a_cluster_and_restarts,
    the_chart_survives_restarts_wiped_volumes_and_scaling,
    the_chart_scales_masters_and_refuses_to_lose_data,
]

if __name__ == "__main__":
    os.umask(0o022)
    parser = parser_of("tests/peers/deploy.sh", "--helm", "--compose", "--buildah", "--notices")
    parser.add_argument("--check-size", action="store_true", help="fail if the image has more than 100 MB")
    sys.exit(run(parser, CASES))
