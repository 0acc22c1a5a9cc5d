"""The cases of remote_s3.sh in which private content must not be readable as public blocks."""

import os
import re

from harness.nodes import http_request
from remote_nodes import KIB, MIB, REMOTE, Member, Site, eventually
from remote_s3_losses import write
from remote_servers import BUCKET


def is_public(node: Member, cid: str) -> bool:
    status, content = http_request(node.port_of("gateway"), "GET", f"/ipfs/{cid}?format=raw")
    assert status in (200, 404), (status, content[:500])
    return status == 200


def wait_until_absent(site: Site, node: Member, *cids: str) -> None:
    def is_absent() -> bool:
        node.run("store", "gc")
        site.evict()
        return not any(is_public(node, cid) for cid in cids)

    eventually("no public block is readable", is_absent)


def master_that_deletes_no_pack(site: Site) -> Member:
    master = site.single_master("--default")
    master.run("remote", "set", REMOTE, "--grace", "1h")
    return master


def private_imports_stage_no_public_blocks(site: Site) -> None:
    master, content = site.master().up(), os.urandom(KIB)
    site.bucket.put("source/file", content)
    source = [f"s3://{BUCKET}/source", *site.location, "--credentials", REMOTE]
    root = master.json("remote", "import", *source, "--private")["root"]
    (file,) = master.json("ls", root)
    assert master.run("cat", file["cid"]) == content
    assert not is_public(master, file["cid"])


def private_imports_resume_as_private(site: Site) -> None:
    master = site.master().up()
    site.bucket.put("source/file", os.urandom(KIB))
    command = ["remote", "import", f"s3://{BUCKET}/source", *site.location, "--credentials", REMOTE]
    (name,) = re.findall(r"remote-import-\w+", master.execute(*command, "--private").stderr.decode())
    # What an interrupted import leaves.
    master.add(site.directory({"0": KIB}), "--private", "--name", name)
    site.bucket.put("source/more", os.urandom(KIB))
    assert not is_public(master, master.json(*command)["root"])


def private_content_is_not_read_from_its_former_public_packs(site: Site) -> None:
    master = master_that_deletes_no_pack(site)
    tree = site.directory({"kept/a": 500 * KIB, "secret/b": KIB})
    whole = master.add(tree)
    master.wait_until_stored(whole)
    # Both use the pack of the tree, which stays mostly used.
    kept, secret = master.add(tree / "kept", "--replicas", 0), master.add(tree / "secret", "--name", "secret")
    master.wait_until_stored(kept, secret)
    eventually("it is archived", lambda: master.is_archived(kept))
    master.run("pin", "rm", whole)
    pin = master.json("pin", "add", secret, "--name", "secret", "--private", "--wait")
    assert pin["size_bytes"] >= KIB, pin
    (leaf,) = master.json("ls", secret)
    wait_until_absent(site, master, secret, leaf["cid"])
    site.assert_content(master, kept, tree / "kept")

    master.wait_until_stored(secret)
    master.run("remote", "backup", REMOTE)
    master = site.restore()
    assert not is_public(master, secret) and not is_public(master, leaf["cid"])
    site.assert_content(master, secret, tree / "secret")
    site.assert_content(master, kept, tree / "kept")


def private_content_is_not_read_from_an_unfinished_public_upload(site: Site) -> None:
    master = master_that_deletes_no_pack(site)
    with site.proxy.delaying():
        files = [site.network.file(size) for size in (KIB, 8 * MIB)]
        cids = [master.add(file, "--name", "secret") for file in files]
        eventually("an upload has begun", lambda: master.usage()["packs"] > 0)
        for cid in cids:
            master.run("pin", "add", cid, "--name", "secret", "--private", "--wait")
    master.wait_until_stored(*cids)
    wait_until_absent(site, master, *cids)
    for cid, file in zip(cids, files, strict=True):
        site.assert_content(master, cid, file)


def private_content_is_not_read_from_the_packs_of_a_removed_pin(site: Site) -> None:
    master = master_that_deletes_no_pack(site)
    tree = site.directory({"kept/a": 500 * KIB, "secret/b": KIB})
    whole = master.add(tree)
    master.wait_until_stored(whole)
    kept = master.add(tree / "kept", "--replicas", 0)
    eventually("it is archived", lambda: master.is_archived(kept))
    master.run("pin", "rm", whole)
    secret = master.add(tree / "secret" / "b", "--private")
    wait_until_absent(site, master, secret)
    site.assert_content(master, kept, tree / "kept")


def private_files_are_not_read_from_their_former_public_packs(site: Site) -> None:
    master = master_that_deletes_no_pack(site)
    root = write(master, "/a")
    eventually("the root is recorded", lambda: any(name.endswith(root) for name in site.objects("files")))
    master.run("files", "private", "true")
    # The snapshots keep replicas of the public root for ten minutes.
    eventually("the packs lack the public root", lambda: master.call("remote.locate", cids=[root])["blocks"] == [[]])
    assert master.run("files", "read", "/a") == b"/a"


CASES = [
    private_imports_stage_no_public_blocks,
    private_imports_resume_as_private,
    private_content_is_not_read_from_its_former_public_packs,
    private_content_is_not_read_from_an_unfinished_public_upload,
    private_content_is_not_read_from_the_packs_of_a_removed_pin,
    private_files_are_not_read_from_their_former_public_packs,
]
