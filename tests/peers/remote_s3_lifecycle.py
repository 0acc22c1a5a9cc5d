"""The case `lifecycle` of remote_s3.sh: content is archived, read, restored, repaired and deleted, and survives the
loss of every node."""

import json
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from harness.nodes import KuboPeer
from remote_nodes import GRACE_SECONDS, KIB, MIB, REMOTE, Member, Site, assert_same, eventually

# Longer than the grace period, and than the interval at which the leader looks for work.
IDLE_SECONDS = GRACE_SECONDS + 1
TREE = {"large": 3 * MIB + 17, "medium": MIB + 1, "empty": 0} | {f"a/b/{number}": 4 * KIB for number in range(50)}


def archive(site: Site, master: Member, cids: list[str]) -> None:
    for cid in cids:
        master.run("pin", "archive", cid, "--no-wait")
    for cid in cids:
        eventually(f"{cid} has no replicas", lambda cid=cid: master.is_archived(cid))
        assert master.copies(cid) == {REMOTE: "stored"}
    rows = master.text("index", "export", "pins", "--where", "remotes.state == stored", "--columns", "cid,remotes")
    listed = {row["cid"]: [copy["remote"] for copy in row["remotes"]] for row in map(json.loads, rows.splitlines())}
    assert listed == {cid: [REMOTE] for cid in cids}, rows
    site.wait_until_empty()


def read_archived(site: Site, cid: str, tree: Path) -> None:
    master, first, second, leecher = site.members
    large, medium = (tree / "large").read_bytes(), (tree / "medium").read_bytes()
    with site.reading_remote():
        assert master.run("cat", f"{cid}/large", "--offset", 2 * MIB - 5, "--length", 10) == large[2 * MIB - 5 :][:10]
    with site.reading_remote():
        site.assert_content(first, cid, tree)
    with site.reading_remote():
        assert second.gateway(f"/ipfs/{cid}/medium") == medium
    with site.reading_remote():
        assert leecher.run("cat", f"{cid}/large") == large


def restore_pin(site: Site, master: Member, cid: str, file: Path) -> Member:
    """Returns the only holder."""
    site.evict()
    master.run("pin", "restore", cid)
    pin = master.json("pin", "status", cid, "--wait=max")
    assert (pin["replicas_max"], pin["replicas_live"]) == (1, 1), pin
    assert "ipfs-kit.archived" not in pin["metadata"], pin
    holder = next(member for member in site.members if member.name == pin["replicas"][0]["name"])
    assert holder is not master, pin
    with site.reading_replicas():
        site.assert_content(holder, cid, file)
    return holder


def repair(site: Site, master: Member, holder: Member, cid: str, file: Path) -> None:
    def is_repaired() -> bool:
        return any(it["state"] == "pinned" and it["name"] != holder.name for it in master.pin(cid)["replicas"])

    holder.destroy()
    with site.reading_remote():
        eventually(
            "the holder is removed", lambda: master.run("-y", "node", "rm", holder.name, check=False) is not None
        )
        eventually("another member has a replica", is_repaired)
    with site.reading_replicas():
        site.assert_content(master, cid, file)


def import_into_kubo(site: Site, packs: Iterable[bytes], content: dict[str, Path]) -> None:
    kubo = site.network.keep(KuboPeer(site.network.options.kubo, site.network.path()))
    for pack in packs:
        kubo.run("--offline", "dag", "import", stdin=pack)
    for cid, expected in content.items():
        actual = site.network.path()
        kubo.run("--offline", "get", cid, "--output", actual)
        assert_same(actual, expected)


def unpin(site: Site, master: Member, kept: dict[str, int]) -> None:
    cid = master.add(site.network.file(2 * MIB), "--remote", REMOTE)
    master.wait_until_stored(cid)
    assert site.packs().keys() > kept.keys()
    with site.proxy.recording() as requests:
        unpinned = time.monotonic()
        master.run("pin", "rm", cid)
        eventually("the packs are deleted", lambda: site.packs() == kept)
    deleted = min(request.received for request in requests if request.matches("DELETE", "/packs/"))
    # Cluster time may lag behind this clock.
    assert deleted - unpinned > GRACE_SECONDS - 1, f"a pack was deleted after {deleted - unpinned:.1f} s"
    assert site.settle(master) == kept


def publish(master: Member, cid: str) -> str:
    name = master.text("-q", "key", "gen", "site")
    master.run("name", "publish", "--key", "site", cid)
    return name


def state_of(node: Member) -> tuple[dict[str, Any], dict[str, str]]:
    """The pins and the IPNS records."""
    fields = ("name", "size_bytes", "replicas_min", "replicas_max", "metadata", "remotes")
    pins = {pin["cid"]: {name: pin[name] for name in fields} for pin in node.json("pin", "ls")}
    return pins, {record["name"]: record["record"] for record in node.json("name", "ls")}


def lifecycle(site: Site) -> None:
    master = site.master().up()
    workers = [site.joiner(master, "worker", name) for name in ("w1", "w2")]
    site.join(*workers, site.joiner(master, "leecher", "l1", has_credentials=False))
    site.add_remote(master)
    master.run("remote", "check", REMOTE)

    tree, file = site.directory(TREE), site.network.file(3 * MIB)
    tree_cid = workers[0].add(tree, "--name", "tree", "--meta", "year=2001", "--replicas", 2, "--remote", REMOTE)
    file_cid = workers[1].add(file, "--name", "file", "--remote", REMOTE)
    content = {tree_cid: tree, file_cid: file}
    archive(site, master, list(content))
    packs = site.settle(master)
    assert len(packs) > 2, packs

    read_archived(site, tree_cid, tree)
    repair(site, master, restore_pin(site, master, file_cid, file), file_cid, file)
    import_into_kubo(site, (site.bucket.get(site.prefix + name) for name in packs), content)
    unpin(site, master, packs)

    name = publish(master, tree_cid)
    assert master.json("remote", "backup", REMOTE)["name"] in site.objects("backups")
    with site.proxy.recording() as requests:
        time.sleep(IDLE_SECONDS)
    assert not requests, f"an idle cluster made requests: {requests}"

    pins, records = state_of(master)
    assert pins.keys() == content.keys() and name in records, (pins, records)
    restored = site.restore()
    assert state_of(restored) == (pins, records), (state_of(restored), pins, records)
    assert restored.text("-q", "name", "resolve", name) == f"/ipfs/{tree_cid}"
    for cid, expected in content.items():
        site.assert_content(restored, cid, expected)
