"""Private claims of different owners on overlapping DAGs, and a public one on a block that they share."""

from dags import car
from history import CHANGED, PRIVATE, Call, action

from model import OPERATOR, Claim, Grant, Request

# Each root has one owner, because the events find a claim's pin by its CID.
OWNERS = {"leaf": OPERATOR, "file-v0": OPERATOR}
OWNERS |= dict.fromkeys(["longer", "inner", "inner-as-v0", "directory-v0"], "alice")
OWNERS |= dict.fromkeys(["file", "outer", "cbor", "inner-as-raw"], "bob")
PUBLIC = "leaf"


def claim_of(call: Call) -> tuple[str, Claim]:
    name = call.step.dag if call.step.dag in OWNERS else PUBLIC
    return name, Claim(OWNERS[name], "native", call.history.dags[PRIVATE + name].cid, "p")


@action(12, operations="dag.import")
def private_import(call: Call) -> None:
    name, claim = claim_of(call)
    dag, is_private = call.history.dags[PRIVATE + name], name != PUBLIC
    query = call.native_options() | {"name": claim.key, "pin_roots": True, "private": is_private}
    with call.request() as request:
        grant = Grant(request, claim, dag, is_expiring=call.step.expiry == "soon", is_private=is_private)
        call.model.grant(grant, claim.key)
        call.node.client(claim.owner).json("native", "PUT /dag/import", query, car([dag], dag.blocks.items()))


@action(3, operations="pin.rm")
def private_unpin(call: Call) -> None:
    _, claim = claim_of(call)
    with call.request() as request:
        call.model.withdraw(request, claim)
        call.node.client(claim.owner).call("pin.rm", cid=claim.cid, name=claim.key)


@action(4, "archive archive restore", "pin.archive pin.restore")
def private_move(call: Call) -> None:
    remote = "r1" if call.shape == "archive" else None
    call.cluster.api.call(f"pin.{call.shape}", cid=claim_of(call)[1].cid, remote=remote)


@action(6, "replace remove", "pin.add pin.rm")
def private_change(call: Call) -> None:
    """The content stays readable at every step, also if the public claim ends before the private pin has a replica."""
    name, claim = claim_of(call)
    dag = call.history.dags[CHANGED + name]
    claim, query = claim._replace(cid=dag.cid), {"name": "p", "pin_roots": True, "private": False}
    # One of the two claims always exists, so the first stands for both and the second is only possible.
    call.model.grant(Grant(Request(), claim._replace(key="q"), dag), "q")
    with call.request() as request:
        call.model.grant(Grant(request, claim, dag), "p|q")
        call.node.client(claim.owner).json("native", "PUT /dag/import", query, car([dag], dag.blocks.items()))
    client = call.cluster.member(call.step.node + 1).client(claim.owner)
    client.call("pin.add", cid=dag.cid, name="p" if call.shape == "replace" else "q", private=True)
    if call.shape == "remove":
        client.call("pin.rm", cid=dag.cid, name="p")
