"""The cases of remote_storacha.sh. Each has its own service, with one space."""

import hashlib
import json
import sys
from pathlib import Path

from harness.javascript import Script, node_command
from harness.nodes import OwnPeer, listen_options, wait_for
from harness.runner import Network, parser_of, run

ABILITIES = ["space/blob/add", "space/blob/remove", "space/index/add", "upload/add", "upload/remove"]
REMOTE = "cold"
MIB = 1 << 20


class Service(Script):
    """A remote_storacha_service.mjs process."""

    def __init__(self, modules: Path, directory: Path) -> None:
        super().__init__(node_command("remote_storacha_service.mjs", modules, directory))
        self.delegation_file = directory / "delegation.car"

    def grant(self, abilities: list[str] = ABILITIES, expiration: int | None = None) -> dict[str, str]:
        """Returns the credentials of a new key, and writes its delegation to `delegation_file` too."""
        return self.call("grant", abilities, self.delegation_file, expiration)


def start_service(network: Network) -> Service:
    return network.keep(Service(network.options.modules, network.path()))


def start_master(network: Network, service: Service, credentials: dict[str, str], did: str | None = None) -> OwnPeer:
    """Starts a cluster of one master, and adds the remote."""
    init = [*listen_options(), "--role", "master", "--name", "m1", "--replicas", "1"]
    node = network.keep(OwnPeer(network.options.program, network.path(), *init))
    path = node.directory / "remotes.credentials"
    path.touch(0o600)
    path.write_text(f"[{REMOTE}]\n" + "".join(f"{key} = {value}\n" for key, value in credentials.items()))
    identity = service.call("identity")
    options = ["--kind", "storacha", "--service-did", did or identity["did"], "--pack-size", "1MiB", "--grace", "2s"]
    node.up().run("remote", "add", REMOTE, identity["url"], *options)
    return node


def fails_check(node: OwnPeer, fault: str, reason: str) -> None:
    assert "E_REMOTE" in node.error("remote", "check", REMOTE)
    checked = node.json("call", "remote.check", json.dumps({"name": REMOTE}))
    [error] = [item["error"] for item in checked["items"]]
    assert not checked["ok"] and error["fault"] == fault and reason in error["reason"], checked


def copy_states(node: OwnPeer, cid: str) -> list[str]:
    return [copy["state"] for copy in node.json("call", "pin.status", json.dumps({"cid": cid})).get("remotes", [])]


def add_and_wait(node: OwnPeer, path: Path) -> str:
    cid = node.add(path, "--remote", REMOTE)
    wait_for("the copy is stored", lambda: copy_states(node, cid) == ["stored"])
    return cid


def local_bytes(node: OwnPeer) -> int:
    node.run("store", "gc")
    return node.json("store", "stat")["block_bytes"]


def check_passes_and_leaves_nothing(network: Network) -> None:
    service = start_service(network)
    node = start_master(network, service, service.grant())
    assert node.json("remote", "check", REMOTE)["ok"]
    assert service.call("blobs") == []


def check_with_wildcards_in_a_delegation_file(network: Network) -> None:
    service = start_service(network)
    key = service.grant(["space/*", "upload/*"])["key"]
    node = start_master(network, service, {"key": key, "delegation_file": str(service.delegation_file)})
    assert node.json("remote", "check", REMOTE)["ok"]


def check_with_a_wrong_key(network: Network) -> None:
    service = start_service(network)
    credentials = service.grant() | {"key": service.grant()["key"]}
    node = start_master(network, service, credentials)
    fails_check(node, "credentials", "another key")
    output = node.error("remote", "check", REMOTE) + node.log.read_text(errors="replace")
    assert not any(secret in output for secret in credentials.values())


def check_with_an_expired_delegation(network: Network) -> None:
    service = start_service(network)
    fails_check(start_master(network, service, service.grant(expiration=1)), "credentials", "expired")


def check_with_a_missing_ability(network: Network) -> None:
    service = start_service(network)
    fails_check(start_master(network, service, service.grant(ABILITIES[:-1])), "permission", ABILITIES[-1])


def check_with_a_wrong_service_did(network: Network) -> None:
    service = start_service(network)
    node = start_master(network, service, service.grant(), did="did:web:other.example")
    fails_check(node, "endpoint", "InvalidAudience")


def the_official_client_lists_and_reads_an_upload(network: Network) -> None:
    service = start_service(network)
    node, path = start_master(network, service, service.grant()), network.file(5 * MIB + 123)
    cid = add_and_wait(node, path)
    uploads, read = service.call("uploads"), service.call("read", cid)
    assert uploads == {cid: read["shards"]} and len(read["shards"]) >= 3, (uploads, read)
    assert read["sha256"] == hashlib.sha256(path.read_bytes()).hexdigest()
    assert {read["index"], *read["shards"]} <= set(service.call("blobs"))
    verified = node.json("remote", "verify", REMOTE)
    assert verified["packs"] == len(read["shards"]) and not verified["damaged"], verified


def an_archived_pin_is_read_back(network: Network) -> None:
    service = start_service(network)
    node, path = start_master(network, service, service.grant()), network.file(5 * MIB + 123)
    cid = add_and_wait(node, path)
    assert local_bytes(node) > 5 * MIB
    node.run("pin", "archive", cid)
    wait_for("the replica is deleted", lambda: local_bytes(node) < MIB)
    assert node.run("cat", cid) == path.read_bytes()


def a_removed_pin_leaves_nothing(network: Network) -> None:
    service = start_service(network)
    node, path = start_master(network, service, service.grant()), network.file(3 * MIB)
    # The second round repeats invocations of the first, which the service must not answer from its receipts.
    for _ in range(2):
        cid = add_and_wait(node, path)
        assert list(service.call("uploads")) == [cid]
        node.run("pin", "rm", cid)
        wait_for("the space is empty", lambda: not service.call("uploads") and not service.call("blobs"))


CASES = [
    check_passes_and_leaves_nothing,
    check_with_wildcards_in_a_delegation_file,
    check_with_a_wrong_key,
    check_with_an_expired_delegation,
    check_with_a_missing_ability,
    check_with_a_wrong_service_did,
    the_official_client_lists_and_reads_an_upload,
    an_archived_pin_is_read_back,
    a_removed_pin_leaves_nothing,
]

if __name__ == "__main__":
    sys.exit(run(parser_of("remote_storacha.sh", "--modules"), CASES))
