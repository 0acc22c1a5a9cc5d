"""What happens between rounds, because it changes what is promised."""

import random
import time
from contextlib import suppress
from dataclasses import replace

from checks import check_files, check_health, for_each, needed_blocks, verify_remotes
from cluster import USERS, Cluster, Node
from history import History, Scope, Step, Table, has_replica

from client import NotFound, Refused, require
from model import ANY, OPERATOR, SITE, UPLOAD, Model, Request, now

event = Table()


@event(4, "some all")
def lose_packs(cluster: Cluster, histories: list[History], step: Step) -> None:
    """The cluster is not told. It must not release a replica because of a copy that it has not seen since."""
    rng, lost = random.Random(step.node), set()
    for key, blocks in cluster.bucket.packs().items():
        if step.shape == "all" or rng.random() < 0.5:
            cluster.bucket.lose(key)
            lost.update(blocks)
    pins = cluster.pins()
    for grant in (it for history in histories for it in history.on_cluster.model.grants):
        pin = pins.get(grant.claim.cid, {})
        if not (has_replica(pin) and pin["replicas_max"] > 0):
            grant.is_excused |= not lost.isdisjoint(grant.dag.blocks.values())


@event(0, operations="remote.verify")
def verify(cluster: Cluster, histories: list[History], _: Step) -> None:
    verify_remotes(cluster)
    check_health(cluster, needed_blocks(histories))


@event(0, "files files settled both")
def choose_layouts(cluster: Cluster, _: list[History], step: Step) -> None:
    files = {"files.spread_above": "0B"} if step.shape != "settled" else {}
    settled = {"erasure.code": "2+1", "erasure.after": "1s", "erasure.size_min": "0B"} if step.shape != "files" else {}
    cluster.call("cluster.config.set", values=files | settled)


@event(1, operations="user.add user.rm api.token.create")
def purge_user(cluster: Cluster, histories: list[History], _: Step) -> None:
    user, request = USERS[-1], Request()
    remove(cluster.members[0], "user.rm", name=user, purge=True)
    request.ended = now()
    for scope in (it.on_cluster for it in histories):
        scope.model.withdraw_where(request, lambda it: it.owner == user)
        scope.directories = {key: it for key, it in scope.directories.items() if key[0] != user}
    cluster.members[0].add_user(user)


@event(
    0,
    "calm killed leaving retired denied",
    "node.join node.leave node.retire api.token.revoke cluster.token.create deny.add deny.rm pin.local.ls pin.local.rm",
)
def join(cluster: Cluster, histories: list[History], step: Step) -> None:
    if not (node := cluster.standalone):
        return
    users = cluster.retry(lambda: node.api.items("user.ls"))
    suffixes = {OPERATOR: ""} | {it["name"]: f"-u{it['id']}" for it in users}
    token = cluster.join_token("worker")
    denied = deny_roots(cluster, node, histories, step) if step.shape == "denied" else []

    def attempt() -> None:
        if node.api.call("status")["node"] is None:
            for named in node.api.items("api.token.ls"):
                node.api.call("api.token.revoke", name=named["name"])
            try:
                node.api.call("node.join", token=token, role="worker")
            except Refused:
                # Only now, so that a join that leaves content on a remote, or drops a site, shows as a loss.
                for history in histories:
                    remove_site(node, history, history.on_standalone.model)
                for pin in node.api.items("pin.ls"):
                    if pin["replicas_max"] == 0:
                        node.api.call("pin.restore", cid=pin["cid"])
                raise

    cluster.retry(attempt)
    if step.shape == "killed":
        node.kill()
    cluster.members.append(node)
    cluster.standalone, node.user_tokens = None, cluster.user_tokens
    cluster.up()
    if step.shape == "leaving":
        leave(cluster, node)
    if denied:
        remove_local_pins(node, histories, denied[::2], denied[1::2])
        for cid in denied:
            remove(cluster.members[0], "deny.rm", rules=[f"/ipfs/{cid}"])
    for history in histories:
        old, new = history.on_standalone, history.on_cluster
        promised = old.model.promised()
        # The claims arrive at some time from now on.
        request = Request(is_acknowledged=True)
        # The expiring ones are gone, and must not excuse the loss of a claim that the cluster has.
        for grant in (it for it in old.model.grants if not it.is_expiring):
            # Unpinned blocks are only on the node that received them.
            grant.is_excused |= grant.claim.source == UPLOAD and step.shape in ("leaving", "retired")
            claim = grant.claim._replace(owner=OPERATOR, source=UPLOAD if grant.claim.source == UPLOAD else ANY)
            new.model.grant(replace(grant, request=request, claim=claim, is_stored=grant in promised, inherits=None))
        for (user, path), directory in old.directories.items():
            new.directories[OPERATOR, f"/imported/{node.name}{suffixes[user]}{path}"] = directory
        history.on_standalone = Scope(Model(is_standalone=True))
    for_each(histories, check_moved)
    for_each(histories, check_files)
    if step.shape == "retired":
        retire(cluster, node)


def deny_roots(cluster: Cluster, node: Node, histories: list[History], step: Step) -> list[str]:
    """Makes the cluster refuse some of the standalone node's pins."""
    grants = (it for history in histories for it in history.on_standalone.model.promised())
    # A pin is not offered, and so not refused, if the cluster has a claim of its name already.
    named = {(cid, claim["name"]) for cid, pin in cluster.pins().items() for claim in pin["claims"]}
    taken = {it["cid"] for it in cluster.retry(lambda: node.api.items("pin.ls")) if (it["cid"], it["name"]) in named}
    roots = sorted({it.claim.cid for it in grants if it.claim.source not in (UPLOAD, SITE)} - taken)
    roots = random.Random(step.node).sample(roots, min(len(roots), 16))
    for cid in roots:
        cluster.call("deny.add", rules=[f"/ipfs/{cid}"])
    return roots


def remove_local_pins(node: Node, histories: list[History], roots: list[str], kept: list[str]) -> None:
    """The kept pins may share blocks with the removed ones."""
    request = Request()
    for cid in roots:
        remove(node, "pin.local.rm", cid=cid)
    for history in histories:
        history.on_standalone.model.withdraw_where(request, lambda it: it.cid in roots)
    node.kill()
    node.up()
    node.cluster.retry(lambda: node.api.call("store.gc"))
    left = {it["cid"] for it in node.cluster.retry(lambda: node.api.items("pin.local.ls"))}
    require(left.issuperset(kept), f"refused pins are not listed: {set(kept) - left}")
    require(left.isdisjoint(roots), f"removed local pins are back: {left.intersection(roots)}")


def remove(node: Node, operation: str, /, **request: object) -> None:
    def attempt() -> None:
        with suppress(NotFound):
            node.api.call(operation, **request)

    node.cluster.retry(attempt)


def remove_site(node: Node, history: History, model: Model) -> None:
    request = Request(is_acknowledged=True)
    for claim in {it.claim for it in model.grants if it.claim.source == SITE}:
        model.withdraw(request, claim)
    remove(node, "site.rm", name=history.site)
    request.ended = now()


def retire(cluster: Cluster, node: Node) -> None:
    """The cluster may remove the node while it is down only if it has no last replica."""
    node.kill()
    remove(cluster.members[0], "node.retire", node=node.name)
    time.sleep(5)
    node.launch()
    await_removal(cluster, node)


def leave(cluster: Cluster, node: Node) -> None:
    remove(cluster.members[0], "node.leave", node=node.name)
    await_removal(cluster, node)


def await_removal(cluster: Cluster, node: Node) -> None:
    def attempt() -> None:
        require(all(it["name"] != node.name for it in cluster.api.items("node.ls")), f"{node.name} has not left")

    cluster.retry(attempt)
    cluster.members.remove(node)
    node.kill()


def check_moved(history: History) -> None:
    for grant in history.on_cluster.model.promised():
        if grant.claim.source == ANY:
            claims = history.cluster.members[0].client(grant.claim.owner).claims(grant.claim.cid)
            is_kept = any(grant.is_direct or not it.get("direct") for it in claims)
            require(is_kept, f"{history.describe(grant.claim)} has not moved into the cluster")
