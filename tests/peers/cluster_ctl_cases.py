"""The cases of cluster_ctl.sh."""

import json
import sys

from cluster_nodes import Ctl, own_cluster
from harness.nodes import wait_for
from harness.runner import parser_of, run
from kubo_nodes import stopped_kubo

API_ERROR = 2
ADD_OPTIONS = [
    ([], []),
    (["--cid-version", "1"], ["--cid-version=1"]),
    (["--raw-leaves"], ["--raw-leaves"]),
    (["--layout", "trickle", "--chunker", "size-1000"], ["--trickle", "--chunker=size-1000"]),
    (["--hash", "sha2-512"], ["--hash=sha2-512"]),
    (["--wrap-with-directory"], ["--wrap-with-directory"]),
    (["--hidden"], ["--hidden"]),
]


def states(status):
    return sorted(peer["status"] for peer in status["peer_map"].values())


def identity(ctl, members):
    peers = [member.json("status")["peer"] for member in members]
    assert ctl.text("version").startswith("1.1.6+ipfs-kit")
    assert f"{peers[0]} | m0 | Sees 2 other peers" in ctl.text("id")
    assert ctl.json("id")[0]["ipfs"]["id"] == members[0].id
    assert {peer["id"] for peer in ctl.json("peers", "ls")} == set(peers)
    # ipfs-cluster-ctl has no command for this route.
    (added,) = members[0].rest.values("POST", "/peers", None, json.dumps({"peer_id": peers[1]}))
    assert added["peername"] == "m1"
    return peers


def adding(network, ctl, own):
    kubo, tree = stopped_kubo(network), network.directory(3)
    (tree / "inner").mkdir()
    (tree / "inner" / "large").write_bytes(network.file(600_000).read_bytes())
    (tree / ".hidden").write_text("hidden")
    (tree / "link").symlink_to("inner/large")
    for options, kubo_options in ADD_OPTIONS:
        expected = kubo.text("add", "-r", *kubo_options, tree).splitlines()
        listed = ctl.text("add", "-r", *options, tree).splitlines()
        assert sorted(line.strip() for line in listed) == sorted(line.strip() for line in expected), options
    root = ctl.text("add", "-Q", "-r", "--no-stream", "--local", "--wait", "--name", "tree", "--metadata", "a=b", tree)
    (pin,) = ctl.json("pin", "ls", root)
    assert (pin["name"], pin["metadata"]) == ("tree", {"a": "b"})
    assert own.json("pin", "status", root)["claim_count"] == 1

    file, car = network.file(400_000), network.path()
    cid = kubo.add(file)
    car.write_bytes(kubo.run("dag", "export", cid))
    assert ctl.text("add", "-Q", "--format", "car", car) == cid
    assert own.run("cat", cid) == file.read_bytes()
    assert ctl.json("add", "--format", "car", file, status=API_ERROR)[-1]["code"] == 400
    return root


def pinning(network, ctl, own, peers, root):
    first, second, third = (ctl.text("add", "-Q", "--no-pin", network.file(100)) for _ in range(3))
    assert ctl.json("pin", "ls", first, status=API_ERROR)[0]["code"] == 404
    assert first not in ctl.text("pin", "ls", first, status=API_ERROR)
    assert states(ctl.json("status", first)[0]) == ["unpinned"] * 3

    (status,) = ctl.json("pin", "add", "--wait", "-r", "-1", "--name", "all", first)
    assert states(status) == ["pinned"] * 3
    assert "Allocations: [everywhere]" in ctl.text("pin", "ls", first)

    options = ["--allocs", peers[1], "--name", "one", "--metadata", "k=v", "--expire-in", "24h"]
    (status,) = ctl.json("pin", "add", "--wait", *options, second)
    assert states(status) == ["pinned", "remote", "remote"]
    assert status["peer_map"][peers[1]]["status"] == "pinned"
    ctl.text("pin", "update", "--wait", second, third)
    (old,), (new,) = ctl.json("pin", "ls", second), ctl.json("pin", "ls", third)
    assert (new["name"], new["metadata"], new["allocations"]) == ("one", {"k": "v"}, [peers[1]])
    assert new["expire_at"][:16] == old["expire_at"][:16] != "0001-01-01T00:00"

    (direct,) = ctl.json("pin", "add", "--no-status", "--mode", "direct", f"/ipfs/{root}/inner")
    assert (direct["mode"], direct["max_depth"]) == ("direct", 0)
    assert ctl.json("pin", "add", "--ns", "--mode", "direct", root, status=API_ERROR)[0]["code"] == 409

    listed = {pin["cid"] for pin in ctl.json("pin", "ls")}
    assert listed == {status["cid"] for status in ctl.json("status")} >= {first, second, third, root}
    assert [status["cid"] for status in ctl.json("status", first, second)] == [first, second]
    assert list(ctl.json("status", "--local", first)[0]["peer_map"]) == [peers[0]]
    assert ctl.json("status", "--filter", "error") == ctl.json("pin", "ls", "--filter", "shard-pin") == []
    assert "PINNED" in ctl.text("recover", first)
    assert ctl.json("recover") == ctl.json("recover", "--local") == []

    assert states(ctl.json("pin", "rm", "--wait", third)[0]) == ["unpinned"] * 3
    assert ctl.json("pin", "rm", third, status=API_ERROR)[0]["code"] == 404
    own.run("pin", "add", "--name", "native", first)
    assert '"native"' in ctl.text("pin", "rm", "--wait", "--wait-timeout", "20s", first)
    assert [claim["name"] for claim in own.json("pin", "status", first)["claims"]] == ["native"]
    return second


def health(ctl, peers):
    graph = ctl.text("health", "graph")
    assert graph.startswith("digraph cluster") and all(name in graph for name in ["m0", "m1", "m2"])
    assert "freespace" in ctl.text("health", "metrics").split()
    wait_for("every peer reports", lambda: all(peer in ctl.text("health", "metrics", "freespace") for peer in peers))
    assert ctl.json("health", "alerts") == [[]]
    assert "/ipfs/bitswap" in ctl.text("health", "bandwidth")
    assert list(ctl.json("ipfs", "gc", "--local")[0]["peer_map"]) == [peers[0]]
    assert set(ctl.json("ipfs", "gc")[0]["peer_map"]) == set(peers)


def removing(ctl, members, peers):
    assert ctl.json("peers", "rm", peers[2], status=API_ERROR)[0]["code"] == 403
    assert ctl.json("--force-http", "--basic-auth", "admin:wrong", "id", status=API_ERROR)[0]["code"] == 401
    assert "unauthorized" in ctl.text("--force-http", "--basic-auth", "admin:wrong", "id", status=API_ERROR)
    ctl.text("--force-http", "--basic-auth", f"admin:{members[0].token()}", "peers", "rm", peers[2])
    wait_for("the peer is gone", lambda: len(ctl.json("peers", "ls")) == 2)


def alerting(ctl, members, peers, cid):
    """Only the second member holds `cid`."""
    members[1].kill()
    wait_for("an alert", lambda: peers[1] in ctl.text("health", "alerts"))
    wait_for("an error", lambda: ctl.json("status", cid)[0]["peer_map"][peers[1]]["status"] == "cluster_error")
    assert f"{peers[1]} | ERROR" in ctl.text("peers", "ls")


def every_command(network):
    members = own_cluster(network, ["master", "worker", "worker"], init=["--replicas", "1-2"])
    ctl = Ctl(network.options.ctl, members[0])
    peers = identity(ctl, members)
    root = adding(network, ctl, members[0])
    cid = pinning(network, ctl, members[0], peers, root)
    health(ctl, peers)
    removing(ctl, members, peers)
    alerting(ctl, members, peers, cid)

    commands = {" ".join(line.split()[1:]) for line in ctl.text("commands").splitlines()} - {"help"}
    missed = [name for name in commands if not any(f" {name} " in f" {line} " for line in ctl.history)]
    assert len(commands) > 15 and not missed, missed


if __name__ == "__main__":
    sys.exit(run(parser_of("cluster_ctl.sh", "--kubo", "--ctl"), [every_command]))
