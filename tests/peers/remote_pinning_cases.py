"""The cases of remote_pinning.sh."""

import argparse
import base64
import json
import os
import sys
from pathlib import Path

from cluster_nodes import ClusterPeer, Rest
from harness.nodes import OwnPeer, free_port, wait_for
from harness.runner import Network, parser_of, run
from kubo_nodes import stopped_kubo
from pinning_nodes import Service, cases_of, served, token_of_new_user

REMOTE = "offsite"
# Several blocks.
FILE_BYTES = 2_500_000


class ClusterService(Service):
    """ipfs-cluster's Pinning Service API. `node` is the Kubo that stores its pins."""

    def __init__(self, network: Network) -> None:
        self.node = stopped_kubo(network).up()
        peer, api = ClusterPeer(network, self.node), Rest(free_port())
        path = peer.directory / "service.json"
        config = json.loads(path.read_text())
        # Both APIs have the same settings. Without a user, any token is accepted.
        settings = {"http_listen_multiaddress": api.multiaddr, "basic_auth_credentials": {"alice": "password"}}
        config["api"]["pinsvcapi"] = config["api"]["restapi"] | settings
        path.write_text(json.dumps(config))
        peer.up()
        login = {"Authorization": f"Basic {base64.b64encode(b'alice:password').decode()}"}
        self.token = api.values("POST", "/token", None, None, login)[0]["token"]
        self.port, self.address = api.port, f"127.0.0.1:{api.port}"
        self.url = f"http://{self.address}"
        wait_for("the peer reports", lambda: peer.rest.values("GET", "/monitor/metrics/freespace")[0])


def ipfs_cluster(network: Network) -> Service:
    return ClusterService(network)


def ipfs_kit(network: Network) -> Service:
    """A cluster of one master, which accepts a request before it has the content."""
    master = network.member("--role", "master", "--name", "service", "--replicas", "1")
    return served(master, token_of_new_user(master, "alice"))


class Origin:
    """The cluster that has the content, and the service as its remote."""

    def __init__(self, network: Network, service: Service) -> None:
        self.network = network
        self.master: OwnPeer = network.member("--role", "master", "--name", "m1", "--replicas", "1")
        self.set_token(service.token)
        self.prefix: str = self.master.json("remote", "add", REMOTE, service.url, "--kind", "pinning")["prefix"]

    def set_token(self, token: str) -> None:
        path = self.master.directory / "remotes.credentials"
        path.touch(mode=0o600)
        path.write_text(f"[{REMOTE}]\ntoken = {token}\n")

    def add(self, *options: str) -> tuple[str, bytes]:
        file = self.network.file(FILE_BYTES)
        return self.master.add(file, "--remote", REMOTE, *options), file.read_bytes()

    def copies(self, cid: str) -> list[tuple[str, str]]:
        return [(copy["remote"], copy["state"]) for copy in self.master.json("pin", "status", cid)["remotes"]]

    def wait_until_stored(self, cid: str) -> None:
        wait_for(f"the copy of {cid} is stored", lambda: self.copies(cid) == [(REMOTE, "stored")])

    def fault(self) -> str | None:
        """What `remote.check` finds."""
        checked = self.master.json("call", "remote.check", json.dumps({"name": REMOTE}))
        (result,) = checked["items"]
        assert checked["ok"] == (result["error"] is None), checked
        return result["error"] and result["error"]["fault"]


def requests(service: Service) -> list[tuple[str, str, str]]:
    return sorted((it["pin"]["cid"], it["pin"]["name"], it["status"]) for it in service.find()["results"])


def store_and_remove(network: Network, service: Service) -> None:
    origin = Origin(network, service)
    (kept, data), (removed, _) = origin.add("--cid-version", "0"), origin.add()
    for cid in (kept, removed):
        origin.wait_until_stored(cid)
    assert requests(service) == sorted((cid, origin.prefix, "pinned") for cid in (kept, removed))
    assert origin.master.json("bitswap", "stat")["bytes_sent"] >= 2 * FILE_BYTES

    origin.master.run("pin", "rm", removed)
    wait_for("the service has only the other pin", lambda: requests(service) == [(kept, origin.prefix, "pinned")])
    origin.master.stop()
    assert service.node.run("cat", kept) == data


def leader_without_replica(network: Network, service: Service) -> None:
    """A member serves only its own blocks, so the origins must be the holder's addresses."""
    origin = Origin(network, service)
    worker = network.member(*origin.master.join_options("worker"), "--name", "w1")
    wait_for(
        "both members are up", lambda: [it["liveness"] for it in origin.master.json("node", "ls")] == ["alive"] * 2
    )
    origin.master.run("node", "cordon", "m1")
    file = network.file(FILE_BYTES)
    cid = worker.add(file, "--remote", REMOTE, "--replicas", "1")
    assert [replica["name"] for replica in origin.master.json("pin", "status", cid)["replicas"]] == ["w1"]
    origin.wait_until_stored(cid)
    worker.stop()
    assert service.node.run("cat", cid) == file.read_bytes()


def foreign_pin(network: Network, service: Service) -> None:
    """Another pin of the same CID in the account is neither renamed nor removed."""
    origin = Origin(network, service)
    cid = origin.master.add(network.file(100), "--name", "own")
    service.send("POST", "/pins", {"cid": cid, "name": "foreign", "origins": [origin.master.address()]})
    foreign = [(cid, "foreign", "pinned")]
    wait_for("the foreign pin is complete", lambda: requests(service) == foreign)

    def status() -> dict:
        return origin.master.json("remote", "status", REMOTE)[0]

    origin.master.run("pin", "add", cid, "--name", "own", "--remote", REMOTE)
    if isinstance(service, ClusterService):
        wait_for("the conflict is reported", lambda: "under another name" in json.dumps(status()))
        assert origin.copies(cid) == [(REMOTE, "pending")]
    else:
        origin.wait_until_stored(cid)
        assert requests(service) == sorted([*foreign, (cid, origin.prefix, "pinned")])
    origin.master.run("pin", "rm", cid)
    # Once a later pin has come and gone, the removal has been handled.
    later, _ = origin.add()
    origin.wait_until_stored(later)
    origin.master.run("pin", "rm", later)
    wait_for("only the foreign pin is left", lambda: requests(service) == foreign)


def wrong_token(network: Network, service: Service) -> None:
    origin, wrong = Origin(network, service), "wrong-5e1f9c"
    origin.master.run("remote", "check", REMOTE)
    wait_for("the probe is gone", lambda: requests(service) == [])

    origin.set_token(wrong)
    wait_for("the check names the credentials", lambda: origin.fault() == "credentials")
    message = origin.master.error("remote", "check", REMOTE)
    assert "E_REMOTE" in message, message
    cid, _ = origin.add()
    assert origin.copies(cid) == [(REMOTE, "pending")]

    origin.set_token(service.token)
    origin.wait_until_stored(cid)
    shown = message + origin.master.log.read_text() + origin.master.text("remote", "status")
    assert wrong not in shown and service.token not in shown


def dropped_pin(network: Network, service: Service) -> None:
    origin = Origin(network, service)
    for _ in range(2):
        origin.wait_until_stored(origin.add()[0])
    before, dropped = requests(service), service.find()["results"][0]
    service.send("DELETE", f"/pins/{dropped['requestid']}")
    wait_for("the service has dropped a pin", lambda: len(requests(service)) == 1)
    message = origin.master.error("remote", "verify", REMOTE)
    assert "E_CORRUPT" in message, message
    wait_for("the service has both pins again", lambda: requests(service) == before)
    origin.wait_until_stored(dropped["pin"]["cid"])
    assert origin.master.json("remote", "verify", REMOTE) == {"pins": 2, "missing": []}


def no_archiving(network: Network, service: Service) -> None:
    """A pinning service cannot be read back, so it never has the only copy."""
    origin = Origin(network, service)
    cid, data = origin.add()
    origin.wait_until_stored(cid)
    for command in [
        ("pin", "archive", cid, "--remote", REMOTE),
        ("add", network.file(100), "--replicas", "0", "--remote", REMOTE),
        ("remote", "set", REMOTE, "--archive-after", "1h"),
    ]:
        message = origin.master.error(*command)
        assert "read back" in message, (command, message)
    assert origin.master.json("pin", "status", cid)["replicas_live"] == 1
    assert origin.master.run("cat", cid) == data


def main() -> int:
    parser = parser_of("remote_pinning.sh")
    for flag in ["--kubo", "--service"]:
        parser.add_argument(flag, type=Path, help=argparse.SUPPRESS)
    # Why the cases with ipfs-cluster can't run.
    reason = os.environ.get("IPFS_CLUSTER_UNAVAILABLE")
    checks = [store_and_remove, leader_without_replica, foreign_pin, wrong_token]
    own, foreign = cases_of([ipfs_kit], *checks, dropped_pin, no_archiving), cases_of([ipfs_cluster], *checks)
    return run(parser, own + foreign, dict.fromkeys(foreign, reason) if reason else None)


if __name__ == "__main__":
    sys.exit(main())
