"""Pinning, renaming, updating and unpinning by CID, through the four APIs. Pinning under another name is a rename."""

import json
import re
from collections.abc import Callable
from dataclasses import replace

from dags import Dag
from encryption import SECRETS
from history import Call, action

from client import Client, Refused, require
from model import ANY, SITE, Claim, Grant, Request, Withdrawal


def targets(call: Call) -> list[Dag]:
    return [call.dag, call.other] if call.shape in ("several", "stream") and call.other.blocks else [call.dag]


def path(call: Call, dag: Dag) -> str:
    return f"/ipfs/{dag.cid}" if call.shape == "path" else dag.cid


@action(6, "one one several stream", "pin.add pins.add pin.recover")
def native_pin(call: Call) -> None:
    dags, direct = targets(call), call.step.direct
    pins = [call.native_options() | {"cid": dag.cid, "direct": direct} for dag in dags]
    with call.cluster.origin.offering(*dags):
        with call.request() as request:
            grants = [call.grant(request, "native", dag, is_direct=direct, is_stored=False) for dag in dags]
            if call.shape == "several":
                results = call.client.call("pins.add", pins=pins)["items"]
                require(not any("error" in it for it in results), str(results))
            elif call.shape == "stream":
                call.client.json("native", "POST /pins/add", None, [f"{json.dumps(it)}\n".encode() for it in pins])
            else:
                call.client.call("pin.add", **pins[0])
        for grant in grants:
            call.await_content(grant)


@action(5, "one path several progress")
def kubo_pin(call: Call) -> None:
    dags = targets(call)
    with call.cluster.origin.offering(*dags), call.request() as request:
        for dag in dags:
            call.grant(request, "kubo", dag, is_direct=call.step.direct)
        query = {"arg": [path(call, dag) for dag in dags], "name": call.name or None, "recursive": not call.step.direct}
        call.client.json("kubo", "POST /pin/add", query | {"progress": call.shape == "progress"})


@action(5, "one path")
def cluster_pin(call: Call) -> None:
    with call.cluster.origin.offering(call.dag):
        with call.request() as request:
            grant = call.grant(request, "cluster", call.dag, is_direct=call.step.direct, is_stored=False)
            query = call.cluster_options() | {"mode": "direct" if call.step.direct else None}
            call.client.json("cluster", f"POST /pins/{path(call, call.dag).lstrip('/')}", query)
        call.await_content(grant)


@action(4, "name name name only id all", "pin.rm")
def native_unpin(call: Call) -> None:
    cid, user = call.dag.cid, call.step.user
    with call.request() as request:
        if call.shape == "all":
            call.model.withdraw_where(request, lambda it: it.cid == cid and it.source != SITE)
            call.master.client(user).call("pin.rm", cid=cid, all=True)
        elif call.shape == "id":
            for claim in call.client.claims(cid)[-1:]:
                call.model.withdraw_where(request, call.model.named(user, cid, claim["name"]))
                call.client.call("pin.rm", cid=cid, id=claim["id"])
        else:
            name = None if call.shape == "only" else call.name
            selects, claim = call.model.named(user, cid, name), call.claim("native", call.dag)
            call.model.withdraw_where(request, selects)
            call.client.call("pin.rm", cid=cid, name=name)
            if {it.claim for it in call.model.grants if selects(it.claim)} == {claim}:
                call.model.withdrawals.append(Withdrawal(request, selects, claim))


@action(3, "one path several")
def kubo_unpin(call: Call) -> None:
    dags = targets(call)
    with call.request() as request:
        for dag in dags:
            call.model.withdraw(request, call.claim("kubo", dag))
        try:
            call.client.json("kubo", "POST /pin/rm", {"arg": [path(call, dag) for dag in dags]})
        except Refused as error:
            # As in Kubo, the arguments before the refused one have taken effect.
            require(len(dags) == 1, str(error))
            raise


@action(3, "one path")
def cluster_unpin(call: Call) -> None:
    with call.request() as request:
        call.model.withdraw(request, call.claim("cluster", call.dag))
        call.client.json("cluster", f"DELETE /pins/{path(call, call.dag).lstrip('/')}")


def update(call: Call, selects: Callable[[Claim], bool], new: Claim, send: Callable[[Client], object]) -> None:
    """Pins `call.other` with the options of one of the selected claims, which is removed unless the shape is "keep"."""
    # The old claim must outlast an update that cannot complete, whose client gives up.
    client = call.client if call.other.blocks else replace(call.client, timeout_seconds=2)
    with call.cluster.origin.offering(call.other):
        with call.request() as request:
            grant = Grant(request, new, call.other, is_stored=False)
            call.model.inherit(grant, selects, re.escape(new.key) if new.source == "native" else ".*")
            if call.shape != "keep" and call.other.blocks:
                call.model.withdraw_where(request, lambda it: it != new and selects(it))
            send(client)
        call.await_content(grant)


def selected_source(call: Call) -> str:
    """A name of the product's own form may select the claim of another API."""
    return ANY if re.match(r"kubo|ipfs-cluster|pinning|task |.* \(", call.name) else "native"


@action(2, operations="pin.set")
def native_set(call: Call) -> None:
    options = call.native_options()
    with call.request() as request:
        if call.step.expiry == "soon":
            claim = Claim(call.step.user, selected_source(call), call.dag.cid, call.name)
            call.model.grant(Grant(request, claim, call.dag, is_expiring=True), re.escape(call.name))
        else:
            options.pop("expires_in_ms", None)
        call.client.call("pin.set", cid=call.dag.cid, **options)


@action(3, "move move keep rename", "pin.update")
def native_update(call: Call) -> None:
    name = "renamed" if call.shape == "rename" else call.name
    request = {"from": call.dag.cid, "to": call.other.cid, "name": call.name, "unpin": call.shape != "keep"}
    update(
        call,
        call.model.named(call.step.user, call.dag.cid, call.name),
        Claim(call.step.user, selected_source(call), call.other.cid, name),
        lambda client: client.call("pin.update", new_name=name if name != call.name else None, **request),
    )


@action(2, "move move keep")
def kubo_update(call: Call) -> None:
    query = {"arg": [call.dag.cid, call.other.cid], "unpin": call.shape != "keep"}
    update(
        call,
        lambda it: call.model.may_be(it, call.claim("kubo", call.dag)),
        call.claim("kubo", call.other),
        lambda client: client.json("kubo", "POST /pin/update", query),
    )


@action(2, "keep")
def cluster_update(call: Call) -> None:
    query = {"pin-update": call.dag.cid, "name": call.name}
    update(
        call,
        lambda it: call.model.may_be(it, call.claim("cluster", call.dag)),
        call.claim("cluster", call.other),
        lambda client: client.json("cluster", f"POST /pins/{call.other.cid}", query),
    )


def post_request(call: Call, request: Request, route: str, dag: Dag) -> Grant:
    claim = Claim(call.step.user, "pinning", dag.cid, str(request.began))
    grant = call.model.grant(Grant(request, claim, dag, is_stored=False), "pinning:.*")
    body = json.dumps({"cid": dag.cid} | ({"name": call.name} if call.name else {})).encode()
    call.scope.requests[call.client.json("pinning", route, None, body, "application/json")[0]["requestid"]] = grant
    return grant


def earlier_request(call: Call) -> tuple[str, Grant]:
    """One of the last two, which may be another user's. It must then not be found."""
    if not (requests := list(call.scope.requests.items())[-2:]):
        raise Refused("there is no request yet")
    return requests[call.step.node % len(requests)]


@action(6)
def pinning_pin(call: Call) -> None:
    with call.cluster.origin.offering(call.dag):
        with call.request() as request:
            grant = post_request(call, request, "POST /pins", call.dag)
        call.await_content(grant)


@action(4)
def pinning_update(call: Call) -> None:
    identifier, old = earlier_request(call)
    with call.cluster.origin.offering(call.other):
        with call.request() as request:
            was_promised = old in call.model.promised()
            call.model.withdraw(request, old.claim._replace(owner=call.step.user))
            # The old content stays until the new one is pinned, and at most for a day.
            kept = Grant(request, old.claim._replace(source="replaced"), old.dag, is_stored=False)
            call.model.grant(kept, "pinning.*")
            grant = post_request(call, request, f"POST /pins/{identifier}", call.other)
            kept.parent, kept.is_stored = grant.claim, was_promised and not call.other.blocks
        call.await_content(grant)


@action(3)
def pinning_unpin(call: Call) -> None:
    identifier, old = earlier_request(call)
    with call.request() as request:
        call.model.withdraw(request, old.claim._replace(owner=call.step.user))
        call.client.json("pinning", f"DELETE /pins/{identifier}")


@action(9, "archive archive restore", "pin.archive pin.restore")
def remote_move(call: Call) -> None:
    remote = (call.step.remote or "r1") if call.shape == "archive" else None
    call.node.api.call(f"pin.{call.shape}", cid=call.dag.cid, remote=remote)


@action(3, operations="remote.key.rotate remote.key.reencrypt")
def remote_rekey(call: Call) -> None:
    name = call.step.remote or "r1"
    call.node.api.call("remote.key.rotate", name=name, key=list(SECRETS)[call.step.node % 2])
    call.node.api.call("remote.key.reencrypt", name=name)


@action(3, "store.gc block.rm cache.warm cache.move kubo cluster", "store.gc block.rm cache.warm cache.move")
def store_maintain(call: Call) -> None:
    if route := {"kubo": "POST /repo/gc", "cluster": "POST /ipfs/gc"}.get(call.shape):
        call.client.send(call.shape, route)
    else:
        call.node.api.call(call.shape, cid=None if call.shape == "store.gc" else call.dag.cid)
