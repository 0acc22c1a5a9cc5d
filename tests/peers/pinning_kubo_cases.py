"""The cases of pinning_kubo.sh. What Kubo's commands can't express is sent as plain HTTP."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

from harness.nodes import wait_for
from harness.runner import parser_of, run
from pinning_nodes import ALL_STATUSES, Service, cases_of, cluster, served, standalone, token_of_new_user

# More than three of Kubo's pages.
BURST = 35


class Remote:
    """A Kubo daemon that knows the service."""

    def __init__(self, network, service):
        self.kubo = network.kubo()
        self.kubo.run("pin", "remote", "service", "add", "kit", service.url, service.token)

    def run(self, command, *arguments):
        output = self.kubo.text("pin", "remote", command, "--service=kit", "--enc=json", *arguments)
        return [json.loads(line) for line in output.splitlines()]

    def names(self, *filters):
        return [pin["Name"] for pin in self.run("ls", *filters)]

    def stat(self):
        listed = json.loads(self.kubo.run("pin", "remote", "service", "ls", "--stat", "--enc=json"))
        return {service["Service"]: service["Stat"] for service in listed["RemoteServices"]}


def commands(network, service):
    remote = Remote(network, service)
    file, other = network.file(700_000), network.file(100)
    cid, other_cid = remote.kubo.add(file), remote.kubo.text("add", "-Q", "--fast-provide-root=false", other)
    # Without --background, the command returns when the status is pinned.
    assert remote.run("add", "--name=first", cid) == [{"Status": "pinned", "Cid": cid, "Name": "first"}]
    remote.run("add", "--name=second", "--background", cid)
    remote.run("add", "--name=second", other_cid)
    wait_for("all three are pinned", lambda: remote.names() == ["second", "second", "first"])
    assert remote.names(f"--cid={cid}") == ["second", "first"]
    assert remote.names("--name=first") == ["first"]
    assert remote.names("--name=firs") == remote.names("--status=queued,pinning,failed") == []

    remote.kubo.run("pin", "remote", "service", "add", "wrong", service.url, "wrong-token")
    assert "E_UNAUTHORISED" in remote.kubo.error("pin", "remote", "ls", "--service=wrong")
    counts = {"Queued": 0, "Pinning": 0, "Pinned": 3, "Failed": 0}
    assert remote.stat() == {"kit": {"Status": "valid", "PinCount": counts}, "wrong": {"Status": "invalid"}}

    # The node's own pin of the same CID is a separate claim.
    service.node.run("pin", "add", other_cid)
    assert "--force" in remote.kubo.error("pin", "remote", "rm", "--service=kit", "--name=second")
    remote.run("rm", "--name=second", "--force")
    assert remote.names(f"--status={ALL_STATUSES}") == ["first"]
    remote.kubo.stop()
    service.node.run("store", "gc")
    assert service.node.run("cat", cid) == file.read_bytes()
    assert service.node.json("pin", "status", other_cid)["claim_count"] == 1
    assert service.node.run("cat", other_cid) == other.read_bytes()


def paging(network, service):
    remote = Remote(network, service)
    cid = service.node.add(network.file(100))

    def add(number):
        return service.add(cid, name=f"Burst-{number}", meta={"parity": str(number % 2)})

    with ThreadPoolExecutor(BURST) as pool:
        requests = sorted(pool.map(add, range(BURST)), key=lambda request: request["created"], reverse=True)
    assert len({request["created"] for request in requests}) == BURST
    assert remote.names(f"--status={ALL_STATUSES}") == [request["pin"]["name"] for request in requests]
    assert service.find(meta=json.dumps({"parity": "1"}))["count"] == BURST // 2
    assert service.find(name="ST-3", match="ipartial")["count"] == 1 + BURST - 30
    between = service.find(before=requests[3]["created"], after=requests[9]["created"], limit=2)
    assert between["count"] == 5
    assert [it["requestid"] for it in between["results"]] == [it["requestid"] for it in requests[4:6]]
    remote.run("rm", f"--status={ALL_STATUSES}", "--force")
    assert service.find() == {"count": 0, "results": []}


def users(network, service):
    cid = service.node.add(network.file(100))
    other = Service(service.node, token_of_new_user(service.admin, "bob", pins=1))
    wait_for("the API accepts the token", lambda: other.send("GET", "/pins")[0] == 200)
    mine, theirs = service.add(cid), other.add(cid)
    assert other.expect(409, "POST", "/pins", {"cid": cid})["error"]["reason"] == "E_QUOTA"
    for method in ("GET", "POST", "DELETE"):
        other.expect(404, method, f"/pins/{mine['requestid']}", {"cid": cid} if method == "POST" else None)
    assert [it["requestid"] for it in other.find()["results"]] == [theirs["requestid"]]
    other.expect(202, "DELETE", f"/pins/{theirs['requestid']}")
    assert [it["requestid"] for it in service.find()["results"]] == [mine["requestid"]]


def refusals_and_replacing(network, service):
    """What a standalone node can't do fails without changing a pin, and replacing needs no temporary claim."""
    kubo = network.kubo()
    cid = service.node.add(network.file(100), "--name", "own")
    operator = Service(service.node, (service.node.directory / "api.token").read_text().strip())
    assert operator.expect(403, "POST", "/pins", {"cid": cid})["error"]["reason"] == "E_NOT_PERMITTED"
    assert service.node.json("pin", "status", cid)["name"] == "own"

    old = service.add(cid)
    service.node.environment["IPFS_KIT_IPFS_TIMEOUT"] = "5s"
    service = served(service.node, service.token)
    remote = kubo.add(network.file(100))
    service.expect(503, "POST", f"/pins/{old['requestid']}", {"cid": remote})
    assert service.find()["results"] == [service.show(old)]
    service.node.connect(kubo)
    new = service.add(remote, replaces=old)
    assert [(it["requestid"], it["status"]) for it in service.find()["results"]] == [(new["requestid"], "pinned")]


def delegates_after_a_restart(network, service):
    """A request without origins waits, also across a restart, until the client connects to a delegate."""
    kubo, file = network.kubo(), network.file(700_000)
    request = service.add(kubo.add(file), name="waiting")
    assert request["status"] == "pinning"
    service = served(service.node, service.token)
    again = service.show(request)
    assert (again["created"], again["pin"]) == (request["created"], request["pin"])
    kubo.run("swarm", "connect", *again["delegates"])
    service.wait_until_pinned(request)
    kubo.stop()
    assert service.node.run("cat", request["pin"]["cid"]) == file.read_bytes()


def replacing(network, service):
    """Kubo has only the root of the new DAG, so the rest must survive from the old one."""
    kubo, file = network.kubo(), network.file(700_000)
    cid = kubo.add(file)
    old = service.add(cid, origins=[kubo.address()])
    service.wait_until_pinned(old)
    kubo.stop()
    late = network.kubo()
    root = late.text("dag", "put", stdin=json.dumps({"file": {"/": cid}}).encode())

    new = service.add(root, replaces=old)
    service.show(old, expected=404)
    assert [it["requestid"] for it in service.find()["results"]] == [new["requestid"]]
    service.node.run("store", "gc")
    late.run("swarm", "connect", *new["delegates"])
    service.wait_until_pinned(new)
    wait_for("the old root is unpinned", lambda: service.node.run("pin", "status", cid, check=False) is None)
    assert service.node.run("cat", cid) == file.read_bytes()


if __name__ == "__main__":
    cases = cases_of([standalone, cluster], commands, paging, users)
    cases += cases_of([standalone], refusals_and_replacing)
    cases += cases_of([cluster], delegates_after_a_restart, replacing)
    sys.exit(run(parser_of("pinning_kubo.sh", "--kubo"), cases))
