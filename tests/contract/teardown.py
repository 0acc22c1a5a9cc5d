"""The ending in which everything is withdrawn, one API after the other, and must be freed."""

import random
from contextlib import suppress
from functools import partial

from checks import check_all, check_claims, check_health, for_each, intact, needed_blocks, stored_digests
from cluster import USERS, Cluster
from dags import CHUNK_BYTES, digest
from events import event, remove_site
from history import History, Step
from restores import files_as_grants

from client import APIS, Failed, NotFound, Refused, require, retry
from model import OPERATOR, Request, now

# Earlier roots of the mutable files that a cluster retains.
RETAINED_ROOTS = 3
# How long a node may keep an upload whose pin was removed before it was replicated.
LEASE_SECONDS = 120


def unpin_through(api: str, history: History) -> None:
    scope, model = history.on_cluster, history.on_cluster.model
    identifiers = {grant.claim: identifier for identifier, grant in scope.requests.items()}
    for claim in sorted(it for it in model.possible() if it.source == api and (api != "pinning" or it in identifiers)):
        client, request = history.cluster.members[0].client(claim.owner), Request()
        model.withdraw(request, claim)
        # A claim that is only possible need not exist.
        with suppress(Refused):
            if api == "native":
                model.withdraw_where(request, model.named(claim.owner, claim.cid, claim.key))
                for listed in client.claims(claim.cid):
                    if listed["name"] == claim.key:
                        client.call("pin.rm", cid=claim.cid, id=listed["id"])
            elif api == "kubo":
                client.json(api, "POST /pin/rm", {"arg": claim.cid})
            else:
                client.json(api, f"DELETE /pins/{identifiers.get(claim, claim.cid)}")
        request.is_acknowledged, request.ended = True, now()


def check_unpinned(history: History) -> None:
    model = history.on_cluster.model
    for cid in {it.claim.cid for it in model.grants} - {it.cid for it in model.possible()}:
        claims = (history.cluster.api.pin(cid) or {}).get("claims", [])
        # The result of a task that was not awaited is unknown to the model.
        names = [it["name"] for it in claims if not it["name"].startswith("task ")]
        require(not names, f"all claims on {cid} were withdrawn or have expired, but it has {names}")


@event(0)
def unpin(cluster: Cluster, histories: list[History], step: Step) -> None:
    for api in random.Random(step.node).sample(APIS, len(APIS)):
        for_each(histories, partial(unpin_through, api))
        for_each(histories, check_claims)
    for_each(histories, lambda it: remove_site(cluster.members[0], it, it.on_cluster.model))
    for_each(histories, check_unpinned)
    check_all(cluster, histories)


def remove_pins(cluster: Cluster) -> None:
    for follow in cluster.api.items("pin.follows"):
        cluster.api.call("pin.unfollow", path=follow["path"])
    # Those of histories that have ended at a violation.
    for site in cluster.api.items("site.ls"):
        cluster.api.call("site.rm", name=site["name"])
    for cid in cluster.pins():
        with suppress(NotFound):
            cluster.api.call("pin.rm", cid=cid, all=True)


@event(0)
def keep_only_files(cluster: Cluster, histories: list[History], _: Step) -> None:
    for history in histories:
        history.on_cluster.model.withdraw_where(Request(), lambda _: True)
    cluster.retry(lambda: remove_pins(cluster))
    check_all(cluster, histories)


@event(1)
def stop_workers(cluster: Cluster, histories: list[History], _: Step) -> None:
    needed = needed_blocks(histories)
    for history in intact(histories):
        for grant in cluster.retry(partial(files_as_grants, history)):
            needed |= dict.fromkeys(grant.blocks, history.describe(grant.claim))
    for node in cluster.members[cluster.setup.masters :]:
        node.kill()
    try:
        check_health(cluster, needed)
    finally:
        cluster.up()


@event(0, "half half all")
def free(cluster: Cluster, histories: list[History], step: Step) -> None:
    """Leases outlast a few of the pins. The shape "half" saves that wait, and ends when half the histories are freed."""
    allowed = len(histories) // 2 if step.shape == "half" else 0

    def empty_files(user: str) -> None:
        client = cluster.members[0].client(user)
        for entry in client.items("files.ls", path="/", names_only=True):
            client.call("files.rm", path=f"/{entry['name']}", recursive=True)
        for number in range(RETAINED_ROOTS):
            client.call("files.mkdir", path=f"/{number}")

    def attempt() -> None:
        # Tasks that were not awaited may still add results.
        remove_pins(cluster)
        cluster.collect_garbage()
        for node in cluster.members:
            left = {blocks[it] for it in stored_digests([node]) if it in blocks}
            require(len(left) <= allowed, f"nothing is claimed, but {node.name} still stores blocks of {sorted(left)}")
        for key, pack in cluster.bucket.packs().items():
            unused = sum(len(it) for it in pack if digest(it) in blocks)
            # A pack is rewritten only if most of it is unused.
            if unused >= CHUNK_BYTES and unused > 0.75 * sum(map(len, pack)):
                raise Failed(f"nothing is claimed, but the bucket still has {key}")

    blocks = {cid[-32:]: f"seed {it.seed}" for it in histories for dag in it.dags.values() for cid in dag.blocks}
    # Spread files keep a few removed bytes until they have been idle for minutes.
    cluster.call("cluster.config.set", values={"files.spread_above": "none"})
    for user in (OPERATOR, *USERS):
        cluster.retry(partial(empty_files, user))
    retry(attempt, LEASE_SECONDS + cluster.patience_seconds)
