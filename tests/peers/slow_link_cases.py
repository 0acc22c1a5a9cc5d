"""The case of slow_link.sh."""

import itertools
import os
import statistics
import sys
import time

from harness.nodes import wait_for
from harness.runner import Network, parser_of, run
from harness.sites import Link, Sites

LINK = Link(round_trip_seconds=0.15, loss=0.01, bytes_per_second=2.5e6, mtu=1500)
PIN_BYTES = 32 << 20


def a_repair_causes_no_election(network: Network) -> None:
    sites, seconds = Sites(network, 3, LINK), network.options.seconds
    first = sites.member(1, "m1", "--role", "master")
    # Each lacks two replicas, and together they outlast the test.
    for _ in range(int((seconds + 60) * LINK.bytes_per_second / PIN_BYTES) + 1):
        first.add(file := network.file(PIN_BYTES))
        file.unlink()
    masters = [first, *(sites.member(site, f"m{site}", *first.join_options("master")) for site in (2, 3))]
    wait_for("three voters", lambda: [it["raft"] for it in first.json("node", "ls")] == ["voter"] * 3, pause=1)
    leader, begun, received = first.call("cluster.leader.show"), time.monotonic(), sites.received_bytes(2)
    took = []
    for writer, reader in itertools.pairwise(itertools.cycle(masters)):
        file, started = network.file(4096), time.monotonic()
        cid = writer.add(file)
        took.append(time.monotonic() - started)
        writer.run("files", "write", "--create", "--truncate", "/f", stdin=(content := os.urandom(4096)))
        assert (reader.run("cat", cid), reader.run("files", "read", "/f")) == (file.read_bytes(), content)
        assert reader.call("cluster.leader.show") == leader
        if time.monotonic() - begun > seconds:
            break
    share = (sites.received_bytes(2) - received) / (time.monotonic() - begun) / LINK.bytes_per_second
    print(f"{len(took)} adds: median {statistics.median(took):.1f} s, slowest {max(took):.1f} s; link use {share:.0%}")
    # With a loss-based congestion control, the repair's connections cannot use all of it.
    assert share > 0.25, "the repair has not kept the link busy"


if __name__ == "__main__":
    parser = parser_of("tests/peers/slow_link.sh")
    parser.add_argument("--seconds", default=600, type=int)
    sys.exit(run(parser, [a_repair_causes_no_election]))
