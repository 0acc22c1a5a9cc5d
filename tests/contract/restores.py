"""Endings in which a new master restores a backup: from a file with the former members, or from the bucket alone."""

import json
from contextlib import suppress

from checks import (
    check_all,
    check_claims,
    check_content,
    check_files,
    check_health,
    check_privacy,
    for_each,
    intact,
    needed_blocks,
    packed_digests,
    verify_remotes,
)
from cluster import REMOTES, Cluster, Node
from events import event
from history import WAIT_SECONDS, History, Step, has_copy, has_replica

from client import Failed, NotFound, require, retry
from model import Claim, Grant, Request, now

# How far the remote copy of mutable files may be behind.
FILES_LAG_SECONDS = 60


@event(0, operations="cluster.backup")
def backup(cluster: Cluster, _: list[History], step: Step) -> None:
    contents = {"round": step.round, "time": now(), "roots": list(cluster.pins())}
    (cluster.directory / "backup").write_bytes(cluster.retry(lambda: cluster.api.send("native", "GET /cluster/backup")))
    (cluster.directory / "backup.json").write_text(json.dumps(contents))


def restore(cluster: Cluster, survivors: list[Node], *source: str) -> None:
    keys = {
        it["id"]: cluster.call("site.key.export", name=it["name"])["key"] for it in cluster.call("site.ls")["items"]
    }
    for node in cluster.members:
        node.kill()
    master = Node(cluster, "restored", "--role", "master")
    master.run("cluster", "restore", *source)
    cluster.members = [master]
    cluster.up()
    for node in survivors:
        node.run("cluster", "rejoin", "--join", cluster.join_token("worker"))
    cluster.members += survivors
    cluster.up()
    for site in cluster.call("site.ls")["items"]:
        has_keys = cluster.setup.is_encrypted and "--remote" in source
        require(site["has_key"] == has_keys, f"only an encrypted backup has the keys of sites, but it restored {site}")
        if not has_keys and (key := keys.get(site["id"])):
            imported = cluster.call("site.key.import", name=site["name"], key=key)
            require(imported["has_key"] and imported["versions"] == site["versions"], f"{site} became {imported}")
    cluster.retry(lambda: [cluster.api.pages("remote.reconcile", name=name, action="adopt") for name in REMOTES])
    # Replicas are moved and released in the meantime. Pins without content never get there.
    with suppress(Failed):
        retry(lambda: require(all(it["status"] == "pinned" for it in cluster.pins().values()), "repairing"), 5)
    cluster.collect_garbage()


def files_as_grants(history: History) -> list[Grant]:
    grants = []
    for user, path in history.on_cluster.directories:
        with suppress(NotFound):
            cid = history.cluster.members[0].client(user).call("files.stat", path=path)["cid"]
            dag = history.cluster.api.export(cid)
            grants.append(Grant(Request(is_acknowledged=True), Claim(user, "files", cid, path), dag))
    return grants


@event(0, operations="remote.reconcile site.key.export site.key.import")
def restore_file(cluster: Cluster, histories: list[History], step: Step) -> None:
    contents, pins = json.loads((cluster.directory / "backup.json").read_text()), cluster.pins()
    is_current = contents["round"] == step.round

    def allow_for_age(history: History) -> None:
        """Of what came after the backup, only the roots that it lacks and a member holds are recovered."""
        model = history.on_cluster.model
        for grant in model.grants:
            if grant.request.ended > contents["time"]:
                grant.is_excused |= grant.claim.cid in contents["roots"] or not has_replica(pins.get(grant.claim.cid))
        for grant in files_as_grants(history):
            model.grant(grant)

    if not is_current:
        for_each(histories, allow_for_age)
    restore(cluster, cluster.members, str(cluster.directory / "backup"))
    if is_current:
        check_all(cluster, histories)
    else:
        for_each(histories, check_content)
        for_each(histories, check_privacy)


@event(0, operations="remote.backup")
def restore_bucket(cluster: Cluster, histories: list[History], _: Step) -> None:
    def await_files() -> None:
        needed = {cid[-32:] for history in intact(histories) for it in files_as_grants(history) for cid in it.blocks}
        require(needed <= packed_digests(cluster), "the mutable files have no copy on the default remote")

    def await_pins() -> None:
        require(not any(it["pending_pins"] for it in cluster.api.items("remote.status")), "copies are pending")

    verify_remotes(cluster)
    if cluster.setup.has_default_remote:
        retry(await_files, FILES_LAG_SECONDS + cluster.patience_seconds)
    # A pin without content stays pending.
    with suppress(Failed):
        retry(await_pins, WAIT_SECONDS)
    pins = cluster.pins()
    for grant in (it for history in histories for it in history.on_cluster.model.grants):
        grant.is_excused |= not has_copy(pins.get(grant.claim.cid))
    cluster.call("remote.backup", name=REMOTES[0])
    restore(cluster, [], "--remote", f"s3://bucket/{REMOTES[0]}", "--endpoint", cluster.bucket.url)
    for check in (check_claims, check_content, check_privacy, *[check_files] * cluster.setup.has_default_remote):
        for_each(histories, check)
    check_health(cluster, needed_blocks(histories))
