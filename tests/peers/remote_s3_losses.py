"""The cases of remote_s3.sh in which the bucket loses packs, or the cluster loses every node."""

from collections.abc import Iterable
from pathlib import Path

from remote_nodes import KIB, REMOTE, URL, Member, Site, eventually
from remote_proxy import flipped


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


def loss_of_the_cluster_after_a_pin_without_new_blocks(site: Site) -> None:
    master, tree = site.single_master(), site.directory({"part/file": 5 * KIB, "other": 5 * KIB})
    master.add(tree, "--replicas", 0, "--remote", REMOTE)
    backup = master.json("remote", "backup", REMOTE)["name"]
    cid = master.add(tree / "part", "--replicas", 0, "--remote", REMOTE)
    master = site.restore("--backup", backup)
    assert master.json("remote", "reconcile", REMOTE, "--adopt")["pinned"] == 1
    assert_archived(site, master, cid, tree / "part")


CASES = [
    loss_of_a_shared_pack_on_a_standalone_node,
    loss_of_a_pack_before_content_is_added_again,
    loss_of_a_byte_before_pin_archive,
    loss_of_a_pack_before_the_policy_archives,
    loss_of_a_pack_before_the_last_replicated_claim_expires,
    loss_of_a_pack_before_the_other_remote_is_removed,
    loss_of_the_cluster_after_a_pin_without_new_blocks,
]
