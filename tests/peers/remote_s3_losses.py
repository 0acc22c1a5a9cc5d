"""The cases of remote_s3.sh in which the bucket loses packs, or the cluster loses every node."""

from collections.abc import Iterable
from pathlib import Path

from remote_nodes import KIB, REMOTE, URL, Member, Site, eventually
from remote_proxy import denied, error, flipped


def lose(site: Site, packs: Iterable[str]) -> None:
    for name in packs:
        site.bucket.delete(site.prefix + name)


def stored(site: Site, node: Member) -> tuple[str, Path]:
    tree = site.directory({"shared": 300 * KIB})
    cid = node.add(tree, "--remote", REMOTE)
    node.wait_until_stored(cid)
    return cid, tree


def assert_archived(site: Site, master: Member, cid: str, tree: Path) -> None:
    eventually("the replica is released", lambda: master.is_archived(cid))
    assert master.json("remote", "verify", REMOTE)["damaged"] == []
    site.assert_content(master, cid, tree)


def loss_of_a_shared_pack_on_a_standalone_node(site: Site) -> None:
    node = site.node("alone").up()
    site.add_remote(node)
    old, tree = stored(site, node)
    lose(site, site.packs())
    (tree / "new").write_text("new")
    node.wait_until_stored(node.add(tree, "--remote", REMOTE), old)
    assert node.json("remote", "verify", REMOTE)["damaged"] == []


def loss_of_a_pack_before_content_is_added_again(site: Site) -> None:
    master, tree = site.single_master(), site.directory({"shared": 300 * KIB})
    # The first time, with the same root, and with a root that shares a file.
    for text in "first", "first", "second":
        lose(site, site.packs())
        (tree / "new").write_text(text)
        cid = master.add(tree, "--replicas", 0, "--remote", REMOTE)
        assert sum(site.packs().values()) > 300 * KIB
        site.assert_content(master, cid, tree)


def loss_of_a_shared_pack_to_cold_storage(site: Site) -> None:
    master = site.single_master()
    old, tree = stored(site, master)
    (pack,) = site.packs()
    (tree / "new").write_text("new")
    with site.proxy.injecting(denied("InvalidObjectState", "GET", pack)):
        cid = master.add(tree, "--replicas", 0, "--remote", REMOTE)
        master.run("pin", "rm", old)
        assert_archived(site, master, cid, tree)


def loss_of_a_byte_before_pin_archive(site: Site) -> None:
    master = site.single_master()
    cid, tree = stored(site, master)
    for name in site.packs():
        site.bucket.put(site.prefix + name, flipped(site.bucket.get(site.prefix + name)))
    master.run("pin", "archive", cid)
    assert_archived(site, master, cid, tree)


def loss_of_a_pack_before_the_policy_archives(site: Site) -> None:
    master = site.single_master()
    cid, tree = stored(site, master)
    lose(site, site.packs())
    master.run("remote", "set", REMOTE, "--archive-after", "1s")
    assert_archived(site, master, cid, tree)


def loss_of_a_pack_before_the_last_replicated_claim_expires(site: Site) -> None:
    master = site.single_master()
    cid, tree = stored(site, master)
    master.add(tree, "--name", "hot")
    master.add(tree, "--replicas", 0, "--remote", REMOTE)
    lose(site, site.packs())
    master.run("pin", "add", cid, "--name", "hot", "--expire", "2s")
    assert_archived(site, master, cid, tree)


def loss_of_a_pack_before_the_other_remote_is_removed(site: Site) -> None:
    master, file = site.master(), site.network.file(300 * KIB)
    master.set_credentials({REMOTE: site.server.key, "second": site.server.key})
    site.add_remote(master.up())
    master.run("remote", "add", "second", URL, *site.location)
    cid = master.add(file, "--replicas", 0, "--remote", REMOTE, "--remote", "second")

    def is_stored() -> bool:
        return set(master.copies(cid).values()) == {"stored"}

    eventually("both copies are stored", is_stored)
    lose(site, site.packs())
    assert master.error_code("-y", "remote", "rm", "second") == "E_CONFLICT"
    eventually("the lost copy is stored again", is_stored)
    master.run("-y", "remote", "rm", "second")
    assert_archived(site, master, cid, file)


def loss_of_the_only_holder_before_the_remote_is_removed(site: Site) -> None:
    master = site.single_master()
    worker = site.joiner(master, "worker", "w1")
    site.join(worker)
    cid = master.add(site.network.file(KIB), "--on", "w1", "--remote", REMOTE)
    master.wait_until_stored(cid)
    worker.destroy()
    assert master.error_code("-y", "remote", "rm", REMOTE) == "E_CONFLICT"
    eventually("the holder is away", lambda: master.json("node", "show", "w1")["away"])
    assert master.error_code("-y", "remote", "rm", REMOTE) == "E_CONFLICT"


def loss_of_the_only_holder_and_a_pack_before_the_other_remote_is_removed(site: Site) -> None:
    master = site.master()
    master.set_credentials({REMOTE: site.server.key, "second": site.server.key})
    site.add_remote(master.up())
    master.run("remote", "add", "second", URL, *site.location)
    worker = site.joiner(master, "worker", "w1")
    site.join(worker)
    cid = master.add(site.network.file(KIB), "--on", "w1", "--remote", REMOTE, "--remote", "second")
    eventually("both copies are stored", lambda: set(master.copies(cid).values()) == {"stored"})
    worker.destroy()
    eventually("the holder is away", lambda: master.json("node", "show", "w1")["away"])
    lose(site, site.packs())
    assert master.error_code("-y", "remote", "rm", "second") == "E_CONFLICT"


def loss_of_the_cluster_after_a_pin_without_new_blocks(site: Site) -> None:
    master, tree = site.single_master(), site.directory({"part/file": 5 * KIB, "other": 5 * KIB})
    master.add(tree, "--replicas", 0, "--remote", REMOTE)
    backup = master.json("remote", "backup", REMOTE)["name"]
    cid = master.add(tree / "part", "--replicas", 0, "--remote", REMOTE)
    master = site.restore("--backup", backup)
    assert master.json("remote", "reconcile", REMOTE, "--adopt")["pinned"] == 1
    assert_archived(site, master, cid, tree / "part")


def loss_of_the_cluster_after_a_pin_became_permanent(site: Site) -> None:
    master, tree = site.single_master(), site.directory({"file": 5 * KIB})
    options = ["--replicas", 0, "--remote", REMOTE, "--expire", "1h"]
    cid = master.add(tree, *options)
    master.add(site.network.file(KIB), *options)
    master.run("remote", "set", REMOTE, "--grace", "1h")
    backup, packs = master.json("remote", "backup", REMOTE)["name"], site.packs()
    master.run("pin", "set", cid, "--no-expire")
    eventually("the root is recorded again", lambda: len(site.objects("indexes")) > len(packs))
    master = site.restore("--backup", backup)
    assert master.json("remote", "reconcile", REMOTE, "--adopt")["pinned"] == 1
    assert master.pin(cid)["expires_ms"] is None
    assert_archived(site, master, cid, tree)


def loss_of_the_master_after_an_archived_pin_left_the_bucket(site: Site) -> None:
    master, file, backup = site.single_master("--default"), site.network.file(KIB), site.network.path()
    worker = site.joiner(master, "worker", "w1")
    site.join(worker)
    archived = master.add(file, "--replicas", 0)
    master.run("cluster", "backup", backup)
    master.add(file, "--on", "w1", "--no-remote")
    unknown = master.add(site.network.file(KIB), "--on", "w1", "--no-remote")
    master.destroy()
    worker.kill()
    lose(site, site.packs())
    master = site.master()
    master.run("cluster", "restore", backup)
    worker.run("cluster", "rejoin", "--join", master.up().text("-q", "cluster", "token", "create"))
    worker.up()
    eventually("the pins are recovered", lambda: not worker.json("call", "node.unassigned")["has_own_content"])
    assert (master.pin(archived)["replicas_max"], master.copies(unknown)) == (1, {})
    site.assert_content(master, archived, file)


def loss_of_the_master_after_a_pin_got_a_replica_and_a_copy(site: Site) -> None:
    master, backup = site.single_master("--default"), site.network.path()
    worker = site.joiner(master, "worker", "w1")
    site.join(worker)
    master.run("cluster", "backup", backup)
    cid = master.add(site.network.file(KIB), "--on", "w1")
    master.wait_until_stored(cid)
    master.destroy()
    worker.kill()
    master = site.master()
    master.run("cluster", "restore", backup)
    worker.run("cluster", "rejoin", "--join", master.up().text("-q", "cluster", "token", "create"))
    worker.up()
    eventually("the pin is recovered", lambda: not worker.json("call", "node.unassigned")["has_own_content"])
    master.run("pin", "set", cid, "--meta", "k=v")
    assert master.error_code("-y", "remote", "rm", REMOTE) == "E_CONFLICT"
    master.run("remote", "reconcile", REMOTE, "--adopt")
    master.wait_until_stored(cid)
    assert master.pin(cid)["metadata"] == {"k": "v", "ipfs-kit.remote": REMOTE}


def loss_of_the_master_and_of_access_to_the_bucket(site: Site) -> None:
    site.single_master().run("remote", "backup", REMOTE)
    master = site.restore()
    with site.proxy.injecting(error(403, "InvalidAccessKeyId")):
        assert master.error_code("-y", "remote", "rm", REMOTE) == "E_REMOTE"
        master.run("-y", "remote", "forget", REMOTE)
    assert master.json("remote", "ls") == []


def write(node: Member, path: str, *login: object) -> str:
    """Writes a mutable file that contains its path, and returns the new root."""
    node.run(*login, "files", "write", "-ep", path, stdin=path.encode())
    return node.text(*login, "-q", "files", "flush")


def names(node: Member, *login: object) -> list[str]:
    return [entry["name"] for entry in node.json(*login, "files", "ls", "/")]


def wait_for_markers(site: Site, *roots: str) -> None:
    eventually("the roots are recorded", lambda: {name.split(".")[-1] for name in site.objects("files")} == set(roots))


def loss_of_the_cluster_with_copied_files(site: Site) -> None:
    master, token = site.single_master("--default"), site.network.path()
    # No deletion may cause another backup.
    master.run("remote", "set", REMOTE, "--grace", "1h")
    assert master.json("call", "remote.ls")["files"] == [REMOTE]
    master.run("remote", "backup", REMOTE)
    master.run("user", "add", "alice")
    token.touch(mode=0o600)
    token.write_text(master.text("-q", "api", "token", "create", "laptop", "--user", "alice", "--scope", "files"))
    alice = ("--token-file", token)
    for path in "/a", "/b":
        wait_for_markers(site, write(master, path), write(master, f"{path}-alice", *alice))

    master = site.restore()
    reconciled = master.json("remote", "reconcile", REMOTE, "--adopt")
    assert (len(reconciled["files"]), reconciled["pinned"]) == (2, 2), reconciled
    assert master.text(*alice, "files", "read", "/b-alice") == "/b-alice"
    write(master, "/c")
    assert (names(master), names(master, *alice)) == (["a", "b", "c"], ["a-alice", "b-alice"])
    master.run("remote", "set", REMOTE, "--no-default")
    wait_for_markers(site)


def loss_of_the_masters_that_had_the_newest_files(site: Site) -> None:
    master = site.single_master("--default")
    others = [site.joiner(master, "master", name) for name in ("m2", "m3")]
    site.join(*others)
    eventually("all vote", lambda: [it["raft"] for it in master.json("node", "ls")] == ["voter"] * 3)
    master.run("remote", "set", REMOTE, "--grace", "1h")
    wait_for_markers(site, write(master, "/a"))
    master.kill()
    eventually("another master leads", lambda: others[0].run("remote", "status", check=False) is not None)
    wait_for_markers(site, write(others[0], "/b"))
    for other in others:
        other.destroy()
    master.run("-y", "cluster", "recover")
    master.up()
    eventually("the recovered master leads", lambda: master.run("remote", "status", check=False) is not None)
    assert master.json("remote", "reconcile", REMOTE, "--adopt")["files"] == ["cluster"]
    assert names(master) == ["a", "b"]


def loss_of_the_cluster_after_the_root_of_the_files_was_pinned(site: Site) -> None:
    master = site.single_master("--default")
    master.run("remote", "set", REMOTE, "--grace", "1h")
    root = write(master, "/a")
    wait_for_markers(site, root)
    backup, packs = master.json("remote", "backup", REMOTE)["name"], site.packs()
    master.run("pin", "add", root, "--name", "snapshot")
    eventually("the root is recorded again", lambda: len(site.objects("indexes")) > len(packs))
    master = site.restore("--backup", backup)
    master.run("remote", "reconcile", REMOTE, "--adopt")
    assert "recovered" in [claim["name"] for claim in master.pin(root)["claims"]]


def joining_with_a_pin_that_declined_the_default_remote(site: Site) -> None:
    master, node = site.single_master("--default"), site.node("alone").up()
    file = site.network.file(KIB)
    declined, plain = node.add(site.network.file(KIB), "--no-remote", "--expire", "1h"), node.add(file)
    expires_ms = node.pin(declined)["expires_ms"]
    assert node.error_code("pin", "add", declined, "--name", "other", "--expire", "1m") == "E_CONFLICT"
    master.add(file, "--no-remote", "--meta", "k=v")
    node.run("remote", "add", REMOTE, URL, *site.location, "--default")
    for cid in declined, plain:
        node.run("pin", "set", cid, "--meta", "k=v")
        assert node.copies(cid) == {}
    node.kill()
    node.run("init", "--join", master.text("-q", "cluster", "token", "create"))
    node.up()
    eventually("the pins have moved", lambda: not node.json("call", "node.unassigned")["has_own_content"])
    master.wait_until_stored(plain)
    assert master.copies(declined) == {}
    assert abs(master.pin(declined)["expires_ms"] - expires_ms) < 300_000


def loss_of_the_cluster_and_of_the_newest_copy_of_files(site: Site) -> None:
    master = site.single_master("--default")
    master.run("remote", "set", REMOTE, "--grace", "1h")
    write(master, "/a")
    backup, packs = master.json("remote", "backup", REMOTE)["name"], set(site.packs())
    wait_for_markers(site, write(master, "/b"))
    lose(site, set(site.packs()) - packs)
    master = site.restore("--backup", backup)
    assert master.json("remote", "reconcile", REMOTE, "--adopt", status=4)["damaged"]
    assert names(master) == ["a"]


def loss_of_the_cluster_with_uncopied_files(site: Site) -> None:
    master = site.single_master()
    cid = master.add(site.network.file(KIB))
    write(master, "/a")
    master.run("remote", "backup", REMOTE)
    master = site.restore()
    report = b"".join(master.printed).decode()
    assert "not restored: the mutable files of cluster" in report and cid in report, report
    master.run("-y", "files", "reset")
    for node in master, site.node("alone").up():
        write(node, "/b")
        assert node.error_code("-y", "files", "reset") == "E_CONFLICT"
        assert names(node) == ["b"]


def loss_of_the_only_holder_of_copied_files(site: Site) -> None:
    master = site.single_master("--default")
    worker = site.joiner(master, "worker", "w1")
    site.join(worker)
    master.run("node", "cordon", "m1")
    wait_for_markers(site, write(worker, "/copied"))
    with site.proxy.refusing():
        write(worker, "/lost")
        worker.destroy()
        master.run("node", "uncordon", "m1")
        assert master.error_code("-y", "files", "reset") == "E_CONFLICT"
        eventually("the holder is removed", lambda: master.run("-y", "node", "rm", "w1", check=False) is not None)
    master.run("remote", "set", REMOTE, "--no-default")
    master.wait_until_stored(master.add(site.network.file(KIB), "--remote", REMOTE))
    eventually("the files are reset", lambda: master.run("-y", "files", "reset", check=False))
    write(master, "/new")
    assert names(master) == ["copied", "new"]


def loss_of_a_part_of_the_files(site: Site) -> None:
    master = site.single_master("--default")
    write(master, "/lost")
    master.run("remote", "backup", REMOTE)
    packs = site.packs()
    write(master, "/intact")
    master.run("remote", "backup", REMOTE)
    lose(site, packs)
    master = site.restore()
    assert master.json("remote", "reconcile", REMOTE, "--adopt", status=4)["damaged"]
    assert master.error_code("-y", "files", "reset") == "E_CONFLICT"
    assert master.text("files", "read", "/intact") == "/intact"
    master.run("-y", "files", "reset", "--force")
    assert names(master) == []


def loss_of_the_cluster_with_an_erasure_coded_pin(site: Site) -> None:
    def add_workers(master: Member, prefix: str) -> list[Member]:
        workers = [
            site.node(it, "--zone", it, *master.join_options("worker")) for it in (f"{prefix}{n}" for n in "123")
        ]
        site.join(*workers)
        return workers

    def wait_for_shards() -> None:
        eventually("the shards are stored", lambda: [it["tolerates"] for it in master.pin(cid)["layouts"]] == [1], 300)

    master, tree = site.single_master(), site.directory({f"file-{number}": 300 * KIB for number in range(10)})
    add_workers(master, "old")
    cid = master.add(tree, "--erasure", "2+1", "--remote", REMOTE)
    master.wait_until_stored(cid)
    master.run("remote", "backup", REMOTE)
    master = site.restore()
    site.assert_content(master, cid, tree)
    workers = add_workers(master, "new")
    wait_for_shards()
    workers[0].kill()
    master.run("store", "gc")
    with site.reading_replicas():
        site.assert_content(master, cid, tree)


def archiving_a_spread_pin(site: Site) -> None:
    master, tree = site.single_master(), site.directory({f"file-{number}": 300 * KIB for number in range(10)})
    site.join(*[site.node(it, "--zone", it, *master.join_options("worker")) for it in ("w1", "w2")])
    cid = master.add(tree, "--spread", "--replicas", 2, "--remote", REMOTE)
    assert len(master.json("pin", "set", cid, "--replicas", 0)["layouts"]) == 1, "it is cut again"
    eventually("the parts are freed", lambda: not master.pin(cid).get("layouts"), 300)
    site.assert_content(master, cid, tree)
    master.run("pin", "restore", cid)
    eventually("it is spread again", lambda: [it["state"] for it in master.pin(cid)["layouts"]] == ["complete"], 300)
    with site.reading_replicas():
        site.assert_content(master, cid, tree)


CASES = [
    loss_of_the_cluster_with_an_erasure_coded_pin,
    archiving_a_spread_pin,
    loss_of_a_shared_pack_on_a_standalone_node,
    loss_of_a_pack_before_content_is_added_again,
    loss_of_a_shared_pack_to_cold_storage,
    loss_of_a_byte_before_pin_archive,
    loss_of_a_pack_before_the_policy_archives,
    loss_of_a_pack_before_the_last_replicated_claim_expires,
    loss_of_a_pack_before_the_other_remote_is_removed,
    loss_of_the_only_holder_before_the_remote_is_removed,
    loss_of_the_only_holder_and_a_pack_before_the_other_remote_is_removed,
    loss_of_the_cluster_after_a_pin_without_new_blocks,
    loss_of_the_cluster_after_a_pin_became_permanent,
    loss_of_the_master_after_an_archived_pin_left_the_bucket,
    loss_of_the_master_after_a_pin_got_a_replica_and_a_copy,
    loss_of_the_master_and_of_access_to_the_bucket,
    loss_of_the_cluster_with_copied_files,
    loss_of_the_masters_that_had_the_newest_files,
    loss_of_the_cluster_after_the_root_of_the_files_was_pinned,
    joining_with_a_pin_that_declined_the_default_remote,
    loss_of_the_cluster_and_of_the_newest_copy_of_files,
    loss_of_the_cluster_with_uncopied_files,
    loss_of_a_part_of_the_files,
    loss_of_the_only_holder_of_copied_files,
]
