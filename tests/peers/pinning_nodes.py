"""ipfs-kit as a pinning service, standalone or in a cluster, for the pinning_*.sh scripts."""

import json
from urllib.parse import urlencode

from harness.nodes import http_request, wait_for

ALL_STATUSES = "queued,pinning,pinned,failed"


class Service:
    """The Pinning Service API of a node, as one token sees it."""

    def __init__(self, node, token):
        self.node, self.port = node, node.port_of("pinning")
        self.address = f"127.0.0.1:{self.port}"
        self.url = f"http://{self.address}"
        self.token = token
        # A node that can manage users.
        self.admin = node

    def send(self, method, path, pin=None):
        """Returns the status and the parsed body."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        status, body = http_request(self.port, method, path, pin and json.dumps(pin), headers)
        return status, json.loads(body or "null")

    def expect(self, expected, method, path, pin=None):
        status, body = self.send(method, path, pin)
        assert status == expected, f"{method} {path}: {status} {body}"
        return body

    def add(self, cid, replaces=None, **fields):
        path = f"/pins/{replaces['requestid']}" if replaces else "/pins"
        return self.expect(202, "POST", path, {"cid": cid, **fields})

    def show(self, request, expected=200):
        return self.expect(expected, "GET", f"/pins/{request['requestid']}")

    def find(self, **filters):
        return self.expect(200, "GET", f"/pins?{urlencode({'status': ALL_STATUSES} | filters)}")

    def wait_until_pinned(self, request):
        wait_for(f"{request['pin']['cid']} is pinned", lambda: self.show(request)["status"] == "pinned")


def token_of_new_user(node, name, **quota):
    node.call("user.add", name=name, quota=quota)
    return node.call("api.token.create", name=name, user=name, scopes=["pin"])["token"]


def served(node, token):
    """Restarts a node with the API on, and waits until it accepts the token."""
    node.stop()
    node.environment["IPFS_KIT_PINNING_LISTEN"] = "127.0.0.1:0"
    service = Service(node.up(), token)
    wait_for("the API accepts the token", lambda: service.send("GET", "/pins")[0] == 200)
    return service


def standalone(network):
    node = network.own()
    return served(node, token_of_new_user(node, "alice"))


def cluster(network):
    """A worker serves the API, so that every request is forwarded to the master."""
    master = network.member("--role", "master", "--name", "m1")
    worker = network.member(*master.join_options("worker"), "--name", "w1")
    service = served(worker, token_of_new_user(master, "alice"))
    wait_for("both members are up", lambda: [it["liveness"] for it in worker.json("node", "ls")] == ["alive"] * 2)
    service.admin = master
    return service


def cases_of(starts, *checks):
    """Makes a case of each `check(network, service)` with each function in `starts`."""

    def case_of(check, start):
        def case(network):
            check(network, start(network))

        case.__name__ = f"{check.__name__}_{start.__name__}"
        return case

    return [case_of(check, start) for check in checks for start in starts]
