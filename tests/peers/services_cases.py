"""The cases of services.sh, apart from those for S3."""

import json
import sys
import threading
import time

import services_s3
from harness.nodes import IpfsKit, Node, OwnPeer, free_port, http_request, listen_options, wait_for
from harness.runner import parser_of, run
from servers import http_server


def alertmanager(network):
    """Starts it, and returns its port. Debian's build reads its templates from /usr/share."""
    usr, config, port = network.options.alertmanager, network.path(), free_port()
    config.write_text("route: {receiver: none}\nreceivers: [{name: none}]\n")
    mounted = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /usr/share && exec "$@"', usr / "share"]
    server = network.keep(Node([*mounted, usr / "bin/prometheus-alertmanager"], network.path()))
    options = [f"--config.file={config}", f"--storage.path={server.directory}", "--cluster.listen-address="]
    server.start([*options, f"--web.listen-address=127.0.0.1:{port}"], {}, lambda: b"Listening on" in server.logs())
    return port


def alertmanager_shows_an_alert_and_its_end(network):
    def shown(name):
        alerts = json.loads(http_request(port, "GET", "/api/v2/alerts")[1])
        return [alert for alert in alerts if alert["labels"]["alertname"] == name]

    port, hooks = alertmanager(network), network.path()
    url = f"http://127.0.0.1:{port}/api/v2/alerts"
    hooks.write_text(f"{url}\n{url}/wrong\n")
    master = network.keep(IpfsKit(network.options.program, network.path(), *listen_options(), "--role", "master"))
    master.up(IPFS_KIT_ALERTS_WEBHOOKS_FILE=str(hooks), IPFS_KIT_CLUSTER_REPAIR_GRACE="0s")
    worker = network.member("--name", "w", *master.join_options("worker"))
    worker.kill()
    [alert] = wait_for("the alert", lambda: shown("member-lost"))
    assert alert["labels"]["node"] == "n2" and "is lost" in alert["annotations"]["summary"], alert
    worker.up()
    wait_for("its end", lambda: not shown("member-lost"))
    tested = master.execute("--output", "json", "alerts", "test")
    right, wrong = json.loads(tested.stdout)
    assert tested.returncode != 0 and right["error"] is None and "404" in wrong["error"], tested
    assert shown("test") and "no webhooks" in worker.error("alerts", "test")


def node_with_pinning_service(network, respond):
    node = network.keep(OwnPeer(network.options.program, network.path()))
    node.environment["IPFS_KIT_REMOTE_P_TOKEN"] = "mock-token"
    node.up().run("remote", "add", "p", http_server(network, respond), "--kind", "pinning")
    return node


def pins_are_submitted_within_a_rate_limit(network):
    """The service allows 30 listings, and as many again after each pause. It never fetches anything."""
    pins, listings, pauses, lock = {}, [], [], threading.Lock()

    def respond(request):
        if request.command == "POST":
            pin = json.loads(request.body)
            assert pin["cid"] not in pins
            pins[pin["cid"]] = {"requestid": str(len(pins)), "status": "queued", "created": "1", "pin": pin}
            return 202, pins[pin["cid"]], {}
        with lock:
            if len(listings) == 30 * (len(pauses) + 1):
                pauses.append(time.monotonic() + 20)
            if pauses and time.monotonic() < pauses[-1]:
                return 429, "", {"Retry-After": 20}
            listings.append(cids := request.query["cid"].split(","))
        found = [pins[cid] for cid in cids if cid in pins]
        return 200, {"count": len(found), "results": found}, {}

    node, directory = node_with_pinning_service(network, respond), network.directory(100)
    for file in directory.iterdir():
        node.add(file, "--remote", "p")
    wait_for("all are submitted", lambda: len(pins) == 100 or len(listings) >= 90, seconds=200)
    assert len(pins) == 100 and max(map(len, listings)) <= 10, (len(pins), len(listings))


def verifying_outlasts_a_rate_limit(network):
    pins, script = {}, []

    def respond(request):
        if request.command == "POST":
            pin = json.loads(request.body)
            pins[pin["cid"]] = {"requestid": str(len(pins)), "status": "pinned", "created": "1", "pin": pin}
            return 202, pins[pin["cid"]], {}
        found = [pins[cid] for cid in request.query["cid"].split(",") if cid in pins]
        return (script and script.pop()) or (200, {"count": len(found), "results": found}, {})

    node = node_with_pinning_service(network, respond)
    for file in network.directory(12).iterdir():
        node.add(file, "--remote", "p")
    wait_for("the copies", lambda: node.call("remote.status")["items"][0]["stored_pins"] == 12)
    script += [(429, "", {"Retry-After": 20}), None]
    assert node.json("remote", "verify", "p")["pins"] == 12 and not script


def a_duplicate_at_a_pinning_service_has_a_next_step(network):
    duplicate = 400, {"error": {"reason": "DUPLICATE_OBJECT"}}, {}
    node = node_with_pinning_service(network, lambda it: duplicate if it.command == "POST" else (200, {"count": 0}, {}))
    node.add(network.file(10), "--remote", "p")
    advice = f"rename that pin to {node.json('remote', 'ls')[0]['prefix']}".encode()
    wait_for("the advice", lambda: advice in node.execute("--output", "json", "remote", "status", "p").stdout, pause=1)


CASES = [
    alertmanager_shows_an_alert_and_its_end,
    pins_are_submitted_within_a_rate_limit,
    verifying_outlasts_a_rate_limit,
    a_duplicate_at_a_pinning_service_has_a_next_step,
    *services_s3.CASES,
]

if __name__ == "__main__":
    sys.exit(run(parser_of("services.sh", "--alertmanager"), CASES))
