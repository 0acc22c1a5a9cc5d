"""Compares the product with the model, while no request runs.

A check is repeated until it passes or the cluster's patience has run out, so a slow machine only makes it take longer.
"""

import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace

from actions_follows import follow_version
from cluster import REMOTES, USERS, Cluster, Node, concurrently
from dags import binary, digest, text
from history import EXPIRY_MS, Call, History, Scope, Step

from client import APIS, Client, Failed, NotFound, require
from model import SITE, TASK, Grant, Request, now


class WrongHealth(Failed):
    """A violation after which the histories can continue."""


def for_each(histories: list[History], check: Callable[[History], None]) -> None:
    """A history ends at its first violation, and the others continue."""

    def run(history: History) -> None:
        try:
            history.cluster.retry(lambda: check(history))
        except Failed as error:
            history.violation = str(error)

    concurrently(run, intact(histories))


def intact(histories: list[History]) -> list[History]:
    return [it for it in histories if not it.violation]


def scopes(history: History) -> list[tuple[Node, Scope]]:
    """Each scope, with a node through which to check it."""
    cluster = history.cluster
    standalone = [(cluster.standalone, history.on_standalone)] if cluster.standalone else []
    return [(cluster.member(history.seed), history.on_cluster), *standalone]


def check_claims(history: History) -> None:
    """Finds a lost claim even while other claims keep its blocks."""
    for node, scope in scopes(history):
        sources = (*APIS, SITE, TASK)
        standing = {(it.claim, it.is_direct) for it in scope.model.standing() if it.claim.source in sources}
        for claim, is_direct in standing:
            listed = node.client(claim.owner).claims(claim.cid)
            if claim.source == SITE:
                # A standalone node shows no sources.
                expected = (f"site {history.site}", SITE, None)
                listed = [it for it in listed if (it["name"], it.get("source", SITE), it["expires_ms"]) == expected]
            names = [it["name"] for it in listed if is_direct or not it.get("direct")]
            if not any(scope.model.may_be_named(claim, name) for name in names):
                history.violation = f"{history.describe(claim)} is gone; {node.name} lists {names}"


def check_pins(history: History) -> None:
    """Finds losses that would show only after an expiry, or after the lease of an upload has ended."""
    for grant in {it.claim.cid: it for it in history.on_cluster.model.promised()}.values():
        pin = history.cluster.api.pin(grant.claim.cid) or {}
        if pin.get("replicas_max") == 0 and not pin["replicas"]:
            is_packed = {cid[-32:] for cid in grant.blocks} <= packed_digests(history.cluster)
            require(is_packed, f"{history.describe(grant.claim)} has no replica, and the bucket lacks its blocks")
        # Nothing is promised for less than a day.
        if expires_ms := pin.get("expires_ms"):
            left_ms = expires_ms - int(time.time() * 1000)
            require(left_ms > EXPIRY_MS["late"] / 2, f"{history.describe(grant.claim)} expires in {left_ms} ms")


def check_expired(history: History) -> None:
    """A standalone node has joined before the teardown, which checks this for the cluster."""
    if node := history.cluster.standalone:
        for claim in {it.claim for it in history.on_standalone.model.grants if it.is_expiring}:
            soon_ms = time.time() * 1000 + EXPIRY_MS["late"] / 2
            expiries = filter(None, (it["expires_ms"] for it in node.client(claim.owner).claims(claim.cid)))
            require(all(it > soon_ms for it in expiries), f"{history.describe(claim)} has not expired")


def check_grants(history: History, client: Client, grants: Iterable[Grant]) -> None:
    for grant in {(it.claim.cid, it.is_direct): it for it in grants}.values():
        try:
            if grant.is_direct:
                blocks = [client.send("native", f"GET /block/{grant.claim.cid}")]
            else:
                blocks = list(client.export(grant.claim.cid).blocks.values())
        except Failed as error:
            raise Failed(f"{history.describe(grant.claim)} is unreadable: {error}") from error
        if not set(grant.blocks.values()) <= set(blocks):
            history.violation = f"{history.describe(grant.claim)} has other bytes than were stored"


def check_content(history: History) -> None:
    for node, scope in scopes(history):
        check_grants(history, node.api, scope.model.promised())


def check_privacy(history: History) -> None:
    """A user reads a block only if the user has sent it, or somebody has sent it as public content."""
    model, node = history.on_cluster.model, history.cluster.member(history.seed)
    private = {cid for it in model.grants if it.is_private for cid in it.blocks}
    for user in USERS if private else ():
        client = node.client(user)
        check_grants(history, client, (it for it in model.promised() if it.is_private and it.claim.owner == user))
        sent = {cid[-32:] for it in model.grants if not it.is_private or it.claim.owner == user for cid in it.blocks}
        for cid in (text(it) for it in private if it[-32:] not in sent):
            with suppress(Failed):
                client.send("native", f"GET /block/{cid}")
                history.violation = f"{user} has read the private block {cid} on {node.name}"


def check_files(history: History) -> None:
    for node, scope in scopes(history):
        for (user, path), directory in scope.directories.items():
            cid = None
            with suppress(NotFound):
                cid = node.client(user).call("files.stat", path=path)["cid"]
            tree = node.api.tree(cid) if cid else {}
            sizes = [{name: len(data) for name, data in it.items()} for it in (tree, *directory.trees)]
            require(tree in directory.trees, f"{user}'s {path} on {node.name} has {sizes[0]}, not any of {sizes[1:]}")
            # A change with an unknown outcome that is not visible may still be applied.
            if tree == directory.trees[-1]:
                directory.trees = [tree]


def stored_digests(nodes: list[Node]) -> set[bytes]:
    return {binary(it["cid"])[-32:] for node in nodes if node.is_running() for it in node.api.items("store.ls")}


def packed_digests(cluster: Cluster) -> set[bytes]:
    return {digest(block) for pack in cluster.bucket.packs().values() for block in pack}


def check_health(cluster: Cluster, needed: dict[bytes, str]) -> None:
    """Health is critical if a needed block is on no running member, in no pack, and cannot be decoded.

    `needed` describes them by CID.
    """

    def is_decoded(cid: bytes) -> bool:
        with suppress(Failed):
            client = replace(cluster.api, timeout_seconds=2)
            return has_parity and digest(client.send("native", f"GET /block/{text(cid)}")) == cid[-32:]
        return False

    has_parity = any(it["code"] != "spread" for pin in cluster.pins().values() for it in pin.get("layouts", []))

    def attempt() -> None:
        # A cached block would pass for a decoded one.
        for node in (it for it in cluster.members if has_parity and it.is_running()):
            node.api.call("cache.evict", all=True)
        present = stored_digests(cluster.members) | packed_digests(cluster)
        if missing := next((it for cid, it in needed.items() if cid[-32:] not in present and not is_decoded(cid)), ""):
            health = cluster.api.call("cluster.overview")["health"]
            require(health["level"] == "critical", f"health is {health}, but no copy is left of {missing}")

    try:
        cluster.retry(attempt)
    except Failed as error:
        raise WrongHealth(error) from error


def needed_blocks(histories: list[History]) -> dict[bytes, str]:
    grants = ((history, it) for history in intact(histories) for it in history.on_cluster.model.standing())
    return {cid: history.describe(it.claim) for history, it in grants if it.is_stored for cid in it.blocks}


def remove_absent(history: History) -> None:
    """A pin that cannot complete makes health critical, which would hide that a loss does not."""
    for _, scope in scopes(history):
        if scope.is_follow_stuck:
            with suppress(Failed):
                follow_version(Call(history, Step(0, "follow_version", standalone=scope.model.is_standalone)))
    cid, request = history.dags["absent"].cid, Request()
    history.on_cluster.model.withdraw_where(request, lambda it: it.cid == cid)
    with suppress(NotFound):
        history.cluster.api.call("pin.rm", cid=cid, all=True)
    request.ended = now()


def verify_remotes(cluster: Cluster) -> None:
    cluster.retry(lambda: [cluster.api.pages("remote.verify", name=name) for name in REMOTES])


def check_all(cluster: Cluster, histories: list[History]) -> None:
    cluster.up()
    for_each(histories, check_expired)
    cluster.collect_garbage()
    for check in (check_claims, check_pins, check_content, check_privacy, check_files, remove_absent):
        for_each(histories, check)
