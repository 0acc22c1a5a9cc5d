"""The cases of kubo_import.sh."""

import hashlib
import json
import os
import random
import subprocess
import sys

from harness.nodes import wait_for
from harness.runner import parser_of, run
from kubo_nodes import kubo_rpc, stopped_kubo

LARGE_TIMEOUT_SECONDS = 600
# The blocks of one upload, after which the import saves a checkpoint.
SEGMENT_BLOCKS = 8192
LEFT_OUT = 4


def digests(directory):
    files = (path for path in directory.rglob("*") if path.is_file())
    return {path.relative_to(directory): hashlib.sha256(path.read_bytes()).digest() for path in files}


def snapshot(repository):
    return digests(repository), {path: path.stat().st_mtime_ns for path in [repository, *repository.rglob("*")]}


def block_file(kubo, content):
    (path,) = [path for path in (kubo.directory / "blocks").glob("*/*.data") if content in path.read_bytes()]
    return path


def add(kubo, data, *options):
    return kubo.text("add", "-Q", *options, stdin=data)


def fill(kubo):
    """Gives a stopped Kubo some of everything, and returns its IPNS names with their values."""
    generator = random.Random(1)
    large = add(kubo, generator.randbytes(3_000_000), "--pin-name", "large")
    for number in range(3):
        add(kubo, f"unnamed {number}".encode(), "--cid-version=1")
    # Only the root of this file is kept, so its leaves count as unpinned.
    kubo.run("pin", "add", "-r=false", "--name", "root only", add(kubo, generator.randbytes(600_000), "--pin=false"))
    kubo.run("dag", "put", "--pin", stdin=json.dumps({"file": {"/": large}}).encode())
    kubo.run("files", "write", "--create", "--parents", "/docs/notes/a.txt", stdin=b"only in the mutable files")
    kubo.run("files", "cp", f"/ipfs/{large}", "/large")
    names = {kubo.generate_key("site"): f"/ipfs/{large}"}
    kubo.generate_key("unused")
    # Twice, so that the sequence number is above 0.
    for value in [add(kubo, b"first version"), large]:
        kubo.run("name", "publish", "--allow-offline", "--key", "site", value)
    return names


def import_kubo(own, *arguments, status=0):
    command = [*own.command, "--output", "json", "import", "kubo", *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, env=own.environment, timeout=LARGE_TIMEOUT_SECONDS, check=False)
    assert done.returncode == status, (done.returncode, done.stdout[-2000:], done.stderr)
    return json.loads(done.stdout)


def lost(report):
    return sorted((item["kind"], item["item"]) for item in report["left_out"] if item["lost"])


def own_pins(own):
    return {(pin["cid"], pin["name"], pin.get("direct", False)) for pin in own.json("pin", "ls")}


def files_cid(own, path):
    return own.json("call", "files.stat", json.dumps({"path": path}))["cid"]


def assert_same(kubo, own, names):
    """Compares after a garbage collection, which removes whatever the import has not protected."""
    own.run("store", "gc")
    pins = set()
    for kind in ["recursive", "direct"]:
        listed = json.loads(kubo.run("pin", "ls", "--names", "--enc=json", "--type", kind))["Keys"]
        pins |= {(cid, pin.get("Name", ""), kind == "direct") for cid, pin in listed.items()}
    assert own_pins(own) == pins, own_pins(own) ^ pins
    root = kubo.text("files", "stat", "--hash", "/")
    assert files_cid(own, "/") == root
    for cid, _, direct in [*pins, (root, "", False)]:
        command = ["block", "get"] if direct else ["dag", "export"]
        assert own.run(*command, cid) == kubo.run(*command, cid), cid
    keys = {(key["Name"], key["Id"]) for key in json.loads(kubo.run("key", "list", "--enc=json"))["Keys"]}
    imported = {(key["name"], key["id"]) for key in own.json("key", "ls")}
    assert {key for key in keys ^ imported if key[0] != "self"} == set()
    for name, value in names.items():
        assert own.resolve(name) == value
        assert own.json("call", "name.show", json.dumps({"name": name}))["sequence"] > 1


def write_tree(directory):
    """Writes 20,000 files, and returns the content of the one that a walk reaches last."""
    generator = random.Random(2)
    for part in range(20):
        (directory / f"{part:02}").mkdir(parents=True)
        for number in range(1000):
            content = generator.randbytes(generator.randint(50, 2000))
            # The long names make the first directory a HAMT.
            (directory / f"{part:02}" / f"{number:0{250 if part == 0 else 4}}").write_bytes(content)
    return content


def killed_midway(network):
    kubo, tree = stopped_kubo(network), network.path()
    names, last = fill(kubo), write_tree(tree)
    command = [*kubo.command, "add", "-Q", "-r", "--pin-name", "tree", tree]
    root = subprocess.check_output(command, env=kubo.environment, timeout=LARGE_TIMEOUT_SECONDS, text=True).strip()
    kubo.run("files", "cp", f"/ipfs/{root}/00", "/wide")
    own = network.own()

    # Opening a FIFO blocks, so the import can't finish before it is killed.
    block = block_file(kubo, last)
    original = block.rename(network.path())
    os.mkfifo(block)
    with own.background("import", "kubo", str(kubo.directory)) as process:
        checkpoint = own.directory / "import-kubo.checkpoint"
        wait_for("a checkpoint", lambda: checkpoint.exists() or process.poll() is not None)
        assert process.poll() is None, "the import has ended"
    own.kill()
    original.replace(block)
    own.up()
    assert root not in {cid for cid, _, _ in own_pins(own)}

    before = snapshot(kubo.directory)
    report = import_kubo(own, kubo.directory)
    assert report["pins"]["present"] > 0 and report["pins"]["imported"] > 0, report
    assert 0 < report["blocks"] < 20_000 - SEGMENT_BLOCKS + 1000, report
    assert not checkpoint.exists()
    again = import_kubo(own, kubo.directory)
    assert again["blocks"] == 0, again
    assert all(again[kind]["imported"] == 0 for kind in ["pins", "files", "keys", "records"]), again
    assert snapshot(kubo.directory) == before, "the source has changed"

    assert_same(kubo, own, names)
    copy = network.path()
    own.run("get", root, "-o", copy)
    assert digests(copy) == digests(tree)


def running_daemon(network):
    kubo, own = stopped_kubo(network), network.own()
    names = fill(kubo)
    rpc = kubo_rpc(kubo)
    assert f"--api {rpc.multiaddr}" in own.error("import", "kubo", kubo.directory)
    report = import_kubo(own, "--api", rpc.multiaddr)
    assert all(place in str(report["left_out"]) for place in ("~/.config/ipfs/denylists", "/etc/ipfs/denylists"))
    assert "unpinned_blocks" in {item["kind"] for item in report["left_out"]}
    assert_same(kubo, own, names)


def losses_are_listed(network):
    kubo, own = stopped_kubo(network), network.own()
    good, corrupt, missing = (add(kubo, f"a {word} block".encode()) for word in ["good", "corrupt", "missing"])
    for name in ["kept", "gone"]:
        kubo.run("files", "write", "--create", "--parents", f"/dir/{name}", stdin=f"the {name} file".encode())
    kubo.run("files", "write", "--create", "/taken", stdin=b"from Kubo")
    kubo.run("key", "gen", "--type=rsa", "--size=2560", "old")
    rsa = kubo.text("key", "gen", "--type=rsa", "usual size")
    kept = kubo.text("files", "stat", "--hash", "/dir/kept")
    block = block_file(kubo, b"a corrupt block")
    block.write_bytes(block.read_bytes().replace(b"corrupt", b"damaged"))
    for content in [b"a missing block", b"the gone file"]:
        block_file(kubo, content).unlink()
    own.run("call", "files.mkdir", json.dumps({"path": "/taken"}))
    expected = sorted([("pin", corrupt), ("pin", missing), ("file", "/dir/gone"), ("file", "/taken"), ("key", "old")])

    root = files_cid(own, "/")
    assert lost(import_kubo(own, kubo.directory, "--dry-run", status=LEFT_OUT)) == expected
    assert (own_pins(own), files_cid(own, "/")) == (set(), root)
    assert lost(import_kubo(own, kubo.directory, status=LEFT_OUT)) == expected
    assert own_pins(own) == {(good, "", False)}
    assert files_cid(own, "/dir/kept") == kept and rsa in own.text("key", "ls")


def identity_on_request(network):
    kubo, own = stopped_kubo(network), network.own()
    value = f"/ipfs/{add(kubo, b'published under the identity')}"
    kubo.run("name", "publish", "--allow-offline", value)
    peer_id = json.loads((kubo.directory / "config").read_text())["Identity"]["PeerID"]
    for options, is_taken in [([], False), (["--identity", "--dry-run"], False), (["--identity"], True)]:
        import_kubo(own, kubo.directory, *options)
        own.stop()
        assert (own.up().id == peer_id) == is_taken, options
    assert import_kubo(own, kubo.directory, "--identity")["records"]["imported"] == 1
    assert own.resolve(peer_id) == value


CASES = [killed_midway, running_daemon, losses_are_listed, identity_on_request]

if __name__ == "__main__":
    sys.exit(run(parser_of("kubo_import.sh", "--kubo"), CASES))
