"""The case of cluster_failover.sh."""

import base64
import http.client
import itertools
import json
import random
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from cluster_nodes import own_cluster
from harness.nodes import wait_for
from harness.runner import parser_of, run

KILL_EVERY_SECONDS = 10
PAUSE_SECONDS = 0.1


def inline_cid(text):
    """A raw block with the identity hash, which holders need not fetch."""
    cid = bytes([1, 0x55, 0, len(text)]) + text.encode()
    return "b" + base64.b32encode(cid).decode().lower().rstrip("=")


class Load:
    """Clients that pin through any master that is up, and retry what may be retried."""

    def __init__(self, masters):
        self.masters, self.stop = masters, threading.Event()
        # Appending to a list is atomic.
        self.acknowledged, self.errors, self.wrong = [], [], []

    def client(self, number):
        generator = random.Random(number)
        for sequence in itertools.count():
            name = f"{number}-{sequence}"
            while not self.stop.wait(PAUSE_SECONDS) and not self.pin(generator.choice(self.masters).rest, name):
                pass
            if self.stop.is_set():
                return

    def pin(self, rest, name):
        """Returns whether the client is done with this pin."""
        if rest is None:
            return False
        try:
            status, values = rest.send("POST", f"/pins/{inline_cid(name)}", {"name": name, "meta-n": name})
        except OSError, http.client.HTTPException:
            return False
        if status == 200 and values:
            self.acknowledged.append(name)
            return True
        # A master that was killed after the status line leaves no body.
        if not values:
            return False
        retryable = values[0].get("retryable")
        self.errors.append((status, values[0].get("error_code"), retryable))
        if status < 500 or retryable is not True:
            self.wrong.append((status, values))
        return not retryable


def leader_of(masters):
    def find():
        output = masters[0].run("--output", "json", "call", "node.ls", check=False)
        return output and next((node["name"] for node in json.loads(output)["items"] if node["leader"]), None)

    return masters[int(wait_for("a leader", find)[1:])]


def kill_masters(load, seconds):
    """Kills the leader and another master in turn. Pins must be acknowledged while one is down."""
    end, kills = time.monotonic() + seconds, 0
    while time.monotonic() < end:
        time.sleep(KILL_EVERY_SECONDS / 2)
        leader = leader_of(load.masters)
        victim = random.choice([it for it in load.masters if it is not leader]) if kills % 2 else leader
        victim.kill()
        kills += 1
        time.sleep(KILL_EVERY_SECONDS / 2)
        count = len(load.acknowledged)
        wait_for("a pin is acknowledged without one master", lambda count=count: len(load.acknowledged) > count)
        victim.up()
    return kills


def lose_quorum(load):
    """One failed master causes no error, because the others wait for an election. Two do."""
    for master in load.masters[1:]:
        master.kill()
    count = len(load.errors)
    wait_for("a request fails without a quorum", lambda: len(load.errors) > count)
    for master in load.masters[1:]:
        master.up()
    count = len(load.acknowledged)
    wait_for("a pin is acknowledged again", lambda: len(load.acknowledged) > count)


def no_acknowledged_pin_is_lost(network):
    masters = own_cluster(network, ["master"] * 3)
    load = Load(masters)
    with ThreadPoolExecutor(network.options.clients) as pool:
        try:
            clients = [pool.submit(load.client, number) for number in range(network.options.clients)]
            kills = kill_masters(load, network.options.seconds)
            lose_quorum(load)
        finally:
            load.stop.set()
    for client in clients:
        client.result()
    print(f"{len(load.acknowledged)} pins acknowledged, {kills} kills, errors: {dict(Counter(load.errors))}")
    assert not load.wrong, f"{len(load.wrong)} errors are not marked as retryable, such as {load.wrong[:3]}"

    for master in masters:
        master.kill()
    for master in masters:
        master.up()
    leader_of(masters)
    for master in masters:
        wait_for("the master serves", lambda rest=master.rest: rest.send("GET", "/monitor/metrics/ping")[0] == 200)
        pins = {cid: (pin["name"], pin["metadata"]) for cid, pin in master.rest.pins().items()}
        lost = [name for name in load.acknowledged if pins.get(inline_cid(name)) != (name, {"n": name})]
        assert not lost, f"{len(lost)} acknowledged pins are lost, such as {lost[:5]}"


if __name__ == "__main__":
    parser = parser_of("cluster_failover.sh")
    parser.add_argument("--clients", default=200, type=int)
    parser.add_argument("--seconds", default=180, type=int)
    sys.exit(run(parser, [no_acknowledged_pin_is_lost]))
