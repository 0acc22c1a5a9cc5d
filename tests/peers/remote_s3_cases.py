"""The cases of remote_s3.sh. Those with faults are in remote_s3_faults.py, and the gate's in remote_s3_lifecycle.py."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import remote_s3_encrypted
import remote_s3_faults
import remote_s3_losses
import remote_s3_private
from harness.runner import run
from remote_nodes import GRACE_SECONDS, KIB, MIB, REMOTE, URL, Member, Site, digests, eventually, on_site, site_parser
from remote_proxy import Interruption, count
from remote_s3_lifecycle import lifecycle, publish
from remote_servers import BUCKET, SERVERS

ARCHIVE_AFTER_SECONDS = 15
# More than one page of a listing.
OBJECTS = 1100


def the_default_remote_can_be_declined(site: Site) -> None:
    master = site.single_master("--default")
    declined = master.add(site.network.file(2 * MIB), "--no-remote")
    added = master.add(site.network.file(100 * KIB))
    pinned = master.add(site.network.file(100 * KIB), "--pin=false")
    master.run("pin", "add", pinned)
    master.wait_until_stored(added, pinned)
    master.run("remote", "set", REMOTE, "--no-default")
    later = master.add(site.network.file(2 * MIB))
    assert master.copies(declined) == master.copies(later) == {}
    assert sum(site.settle(master).values()) < MIB
    assert master.error_code("add", site.network.file(KIB), "--remote", "unknown") == "E_NOT_FOUND"


def zero_replicas_wait_for_the_remote(site: Site) -> None:
    master, first, second = site.single_master(), site.network.file(2 * MIB), site.network.file(2 * MIB)
    master.error_code("add", first, "--replicas", 0)
    assert master.json("pin", "ls") == []
    first_cid = master.add(first, "--replicas", 0, "--remote", REMOTE)
    assert master.copies(first_cid) == {REMOTE: "stored"}
    site.wait_until_empty()

    with site.reading_replicas():
        second_cid = master.add(second, "--replicas", 0, "--remote", REMOTE, "--ack", "local")
        eventually("the upload fails", lambda: master.usage()["error"])
        assert not master.is_empty()
        assert master.copies(second_cid) == {REMOTE: "pending"} and master.pin(second_cid)["replicas_live"] == 1
    eventually("the replica is released", lambda: master.is_archived(second_cid))
    site.wait_until_empty()
    for cid, file in (first_cid, first), (second_cid, second):
        with site.reading_remote():
            site.assert_content(master, cid, file)


def rm_refuses_an_only_copy(site: Site) -> None:
    master, file = site.single_master(), site.network.file(2 * MIB)
    cid = master.add(file, "--replicas", 0, "--remote", REMOTE)
    site.wait_until_empty()
    assert master.error_code("-y", "remote", "rm", REMOTE) == "E_CONFLICT"
    master.run("pin", "restore", cid)
    packs = site.settle(master)
    master.run("-y", "remote", "rm", REMOTE)
    assert master.json("remote", "ls") == []
    eventually("the pin names no remote", lambda: master.copies(cid) == {})
    time.sleep(2 * GRACE_SECONDS)
    assert site.packs() == packs
    with site.reading_replicas():
        site.assert_content(master, cid, file)


def rm_refuses_a_remote_that_a_follow_names(site: Site) -> None:
    for node in site.master().up(), site.node("alone").up():
        site.add_remote(node)
        path = f"/ipns/{publish(node, node.add(site.network.file(KIB)))}"
        node.run("pin", "add", path, "--follow", "--remote", REMOTE)
        assert node.error_code("-y", "remote", "rm", REMOTE) == "E_CONFLICT"
        node.run("pin", "add", path, "--follow")
        node.run("-y", "remote", "rm", REMOTE)


def sparse_packs_are_rewritten(site: Site) -> None:
    master, (dense, sparse) = site.single_master(), site.dense_and_sparse()
    dense_cid = master.add(dense, "--replicas", 0, "--remote", REMOTE)
    dense_bytes = sum(site.settle(master).values())
    sparse_cid = master.add(sparse, "--replicas", 0, "--remote", REMOTE)
    assert sum(site.settle(master).values()) < dense_bytes + 32 * KIB, "shared blocks were uploaded again"
    site.wait_until_empty()
    site.evict()
    master.run("pin", "rm", dense_cid)
    eventually("the packs shrink", lambda: sum(site.packs().values()) < dense_bytes / 4)
    site.settle(master)
    site.wait_until_empty()
    with site.reading_remote():
        site.assert_content(master, sparse_cid, sparse)
    assert master.json("remote", "verify", REMOTE)["damaged"] == []


def revisions_of_files_share_few_packs(site: Site) -> None:
    master, revisions = site.single_master("--default"), 40
    for number in range(revisions):
        root = remote_s3_losses.write(master, f"/{number:02}")
        master.run("remote", "backup", REMOTE)
    remote_s3_losses.wait_for_markers(site, root)
    assert len(site.settle(master)) <= 33
    assert site.restore().text("files", "read", "/35") == "/35"


def the_archive_policy_spares_what_is_read(site: Site) -> None:
    master = site.single_master()
    worker = site.joiner(master, "worker", "w1")
    site.join(worker)
    file = site.network.file(100 * KIB)
    read, unread = (master.add(path, "--remote", REMOTE) for path in (file, site.network.file(100 * KIB)))
    local = master.add(site.network.file(100 * KIB))
    master.wait_until_stored(read, unread)

    def read_once() -> bool:
        assert worker.run("cat", read) == file.read_bytes()
        assert "ipfs-kit.archived" not in master.pin(read)["metadata"], "a pin was archived while it was read"
        return True

    read_once()
    master.run("remote", "set", REMOTE, "--archive-after", f"{ARCHIVE_AFTER_SECONDS}s")
    eventually("the unread pin is archived", lambda: read_once() and master.is_archived(unread))
    end = time.monotonic() + ARCHIVE_AFTER_SECONDS
    eventually("another period passes", lambda: read_once() and time.monotonic() > end)
    eventually("the pin is archived once it is no longer read", lambda: master.is_archived(read))
    assert master.pin(local)["replicas_max"] == 1


def restore_older_backup(site: Site) -> tuple[Member, dict[str, int], str, Path]:
    """Returns the restored master, the packs that its backup knows, and the content that was added after the backup."""
    master, older, newer = site.single_master(), site.network.file(2 * MIB), site.network.file(2 * MIB)
    older_cid = master.add(older, "--replicas", 0, "--remote", REMOTE)
    known = site.settle(master)
    backup = master.json("remote", "backup", REMOTE)["name"]
    newer_cid = master.add(newer, "--replicas", 0, "--remote", REMOTE)
    packs = site.settle(master)

    restored = site.restore("--backup", backup)
    assert [pin["cid"] for pin in restored.json("pin", "ls")] == [older_cid]
    site.assert_content(restored, older_cid, older)
    restored.run("cluster", "config", "set", "alerts.after", "1s")
    with site.proxy.recording() as requests:
        eventually("the alert is raised", lambda: remote_s3_faults.ALERT in restored.alerts())
        unknown = {pack["name"]: pack["bytes"] for pack in restored.json("remote", "reconcile", REMOTE)["unknown"]}
        time.sleep(2 * GRACE_SECONDS)
    assert unknown and unknown == {name: size for name, size in packs.items() if name not in known}, unknown
    assert count(requests, "DELETE") == count(requests, "PUT") == 0, requests
    assert restored.usage()["needs_reconcile"] and site.packs() == packs
    return restored, known, newer_cid, newer


def assert_reconciled(master: Member) -> None:
    assert not master.usage()["needs_reconcile"]
    assert master.json("remote", "reconcile", REMOTE) == {"unknown": [], "damaged": [], "pinned": 0}
    eventually("the alert is cleared", lambda: remote_s3_faults.ALERT not in master.alerts())


def unknown_packs_are_kept_and_adopted(site: Site) -> None:
    master, _known, cid, file = restore_older_backup(site)
    reconciled = master.json("remote", "reconcile", REMOTE, "--adopt")
    assert (reconciled["pinned"], reconciled["damaged"]) == (1, []), reconciled
    assert_reconciled(master)
    eventually("the adopted root is archived", lambda: master.is_archived(cid))
    time.sleep(2 * GRACE_SECONDS)
    site.settle(master)
    site.wait_until_empty()
    with site.reading_remote():
        site.assert_content(master, cid, file)


def unknown_packs_are_kept_and_deleted(site: Site) -> None:
    master, known, cid, _file = restore_older_backup(site)
    assert master.json("-y", "remote", "reconcile", REMOTE, "--delete")["pinned"] == 0
    assert site.settle(master) == known
    assert_reconciled(master)
    assert master.error_code("pin", "status", cid) == "E_NOT_FOUND"


def interrupt(site: Site, node: Member, command: list[str], action: str, part: str) -> None:
    """Kills a command when it has transferred most of the objects."""
    interruption = Interruption(lambda: process.kill(), action, part, OBJECTS * 3 // 4, is_applied=True)
    with site.proxy.injecting(interruption), node.background(*command) as process:
        eventually("the command ends", lambda: process.poll() is not None, node.timeout_seconds)
        assert interruption.done.wait(1), f"{command} exited with {process.returncode} before it was interrupted"


def import_and_export_resume(site: Site) -> None:
    master = site.master().up()
    sizes = {f"small/{number % 7}/{number}": 1 + number for number in range(OBJECTS)}
    source = site.directory(sizes | {"empty": 0, ".hidden": 1, "a b+c=ü.txt": 2, "z/large": 20 * MIB})
    names = list(digests(source))
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda name: site.bucket.put(f"source/{name}", (source / name).read_bytes()), names))
    site.bucket.put("source-sibling/file", b"not below the prefix")
    options = [*site.location, "--credentials", REMOTE]

    command = ["remote", "import", f"s3://{BUCKET}/source", *options, "--name", "imported"]
    interrupt(site, master, command, "GET", "source/")
    assert "imported" not in [pin["name"] for pin in master.json("pin", "ls")]
    with site.proxy.recording() as requests:
        cid = master.json(*command)["root"]
    assert count(requests, "GET", "source/") < OBJECTS, "the import started over"
    assert [(pin["cid"], pin["name"]) for pin in master.json("pin", "ls")] == [(cid, "imported")]
    site.assert_content(master, cid, source)
    assert cid == master.add(source, "--only-hash", "--hidden")

    command = ["remote", "export", cid, f"s3://{BUCKET}/exported", *options]
    interrupt(site, master, command, "PUT", "exported/")
    with site.proxy.recording() as requests:
        master.run(*command)
    assert count(requests, "PUT", "exported/") < OBJECTS, "the export started over"
    assert site.bucket.sizes("exported/") == site.bucket.sizes("source/")
    different = [name for name in names if site.bucket.get(f"exported/{name}") != (source / name).read_bytes()]
    assert not different, different[:5]


def a_standalone_node_continues_after_a_restart(site: Site) -> None:
    node = site.node("standalone").up()
    site.add_remote(node)
    assert node.json("remote", "check", REMOTE)["ok"]
    first = node.add(site.network.file(2 * MIB), "--remote", REMOTE)
    node.wait_until_stored(first)
    packs = site.settle(node)
    assert node.error_code("add", site.network.file(KIB), "--replicas", 2, "--remote", REMOTE) == "E_TOO_FEW_HOLDERS"

    with site.proxy.refusing():
        second = node.add(site.network.file(2 * MIB), "--remote", REMOTE)
        node.kill()
        node.up()
        assert (node.copies(first), node.copies(second)) == ({REMOTE: "stored"}, {REMOTE: "pending"})
    node.wait_until_stored(second)
    assert site.settle(node).keys() > packs.keys()
    assert node.json("remote", "verify", REMOTE)["damaged"] == []

    node.run("pin", "rm", second)
    node.stop()
    node.up()
    eventually("the packs of the removed pin are deleted", lambda: site.packs() == packs)
    assert site.settle(node) == packs


def a_standalone_node_archives_and_backs_up(site: Site) -> None:
    node, first, second = site.node("standalone").up(), site.network.file(2 * MIB), site.network.file(2 * MIB)
    site.add_remote(node)
    added, archived = node.add(first, "--replicas", 0, "--remote", REMOTE), node.add(second)
    assert node.copies(added) == {REMOTE: "stored"}
    node.run("pin", "archive", archived)
    content, token = {added: first, archived: second}, site.master().up().text("-q", "cluster", "token", "create")
    site.wait_until_empty()
    for cid, file in content.items():
        with site.reading_remote():
            site.assert_content(node, cid, file)
        node.kill()
        assert node.up().is_archived(cid)
        assert node.error_code("-y", "node", "join", token) == "E_CONFLICT"
        assert node.error_code("-y", "remote", "rm", REMOTE) == "E_CONFLICT"
        with site.reading_remote():
            node.run("pin", "restore", cid)
    node.run("-y", "remote", "rm", REMOTE)
    node.run("store", "gc")
    with site.reading_replicas():
        for cid, file in content.items():
            site.assert_content(node, cid, file)

    remote_s3_losses.lose(site, site.bucket.sizes(site.prefix))
    site.add_remote(node, "--default")
    node.run("pin", "archive", archived)
    node.run("pin", "add", added, "--remote", REMOTE)
    node.wait_until_stored(added)
    remote_s3_losses.wait_for_markers(site, remote_s3_losses.write(node, "/a"))
    restored = site.restore("--backup", node.json("remote", "backup", REMOTE)["name"])
    assert restored.text("files", "read", "/a") == "/a"
    for cid, file in content.items():
        site.assert_content(restored, cid, file)


def restored_files_are_fetched_before_a_cluster_is_founded(site: Site) -> None:
    node = site.node("standalone").up()
    site.add_remote(node, "--default")
    remote_s3_losses.wait_for_markers(site, remote_s3_losses.write(node, "/a"))
    backup = node.json("remote", "backup", REMOTE)["name"]
    node.destroy()
    restored = site.node("restored")
    restored.run("cluster", "restore", "--remote", URL, *site.location, "--backup", backup)
    found = ("init", "--role", "master", "--listen", "127.0.0.1:0")
    assert "is only on a remote" in restored.error(*found)

    def is_founded() -> bool:
        restored.up()
        time.sleep(3)
        restored.stop()
        return restored.run(*found, check=False) is not None

    eventually("the files are back, and the cluster can be founded", is_founded)
    restored.up()
    path = "/imported/restored/a"
    eventually("the files are handed over", lambda: restored.run("files", "read", path, check=False) == b"/a")


CASES = [
    lifecycle,
    the_default_remote_can_be_declined,
    zero_replicas_wait_for_the_remote,
    rm_refuses_an_only_copy,
    rm_refuses_a_remote_that_a_follow_names,
    sparse_packs_are_rewritten,
    revisions_of_files_share_few_packs,
    the_archive_policy_spares_what_is_read,
    unknown_packs_are_kept_and_adopted,
    unknown_packs_are_kept_and_deleted,
    import_and_export_resume,
    a_standalone_node_continues_after_a_restart,
    a_standalone_node_archives_and_backs_up,
    restored_files_are_fetched_before_a_cluster_is_founded,
    *remote_s3_encrypted.CASES,
    *remote_s3_private.CASES,
    *remote_s3_faults.CASES,
    *remote_s3_losses.CASES,
]

if __name__ == "__main__":
    parser = site_parser("remote_s3.sh", "--kubo")
    parser.add_argument("--server", default="garage", choices=SERVERS)
    sys.exit(run(parser, [on_site(case) for case in CASES]))
