"""Following an IPNS name, of which each history has one on the cluster and one on the standalone node."""

from history import WAIT_SECONDS, Call, action

from client import Failed, Refused, require, retry
from model import ANY, OPERATOR, Claim, Grant


@action(9, "follow publish", "key.gen name.publish pin.follow")
def follow_version(call: Call) -> None:
    api, scope, dag, key = call.master.api, call.scope, call.other, f"h{call.history.seed}"

    def state() -> list[str]:
        return [it["current"] for it in api.items("pin.follows") if it["path"] == scope.followed and not it["ending"]]

    with scope.follow_lock, call.cluster.origin.offering(dag), call.request() as request:
        scope.followed = scope.followed or f"/ipns/{api.call('key.gen', name=key)['id']}"
        claim = Claim(OPERATOR, "follow", dag.cid, scope.followed)
        grant = call.model.grant(Grant(request, claim, dag, is_stored=False), r".* \(follow .*")
        # A version that cannot be fetched releases nothing.
        if dag.blocks:
            call.model.withdraw_where(request, lambda it: it.key == claim.key and it != claim)
        scope.is_follow_stuck = not dag.blocks
        api.call("name.publish", key=key, path=dag.cid, ttl_ms=0)
        try:
            if not (is_following := bool(state())) or call.shape == "follow":
                scope.follow_name = scope.follow_name if is_following else call.name or None
                api.call("pin.follow", path=scope.followed, name=scope.follow_name, metadata=call.metadata())
            if dag.blocks:
                retry(lambda: require(state() == [dag.cid], "the version is not current yet"), WAIT_SECONDS)
                # After `pin rm`, a version is current before it is pinned again.
                retry(lambda: require(is_claimed(call, dag.cid), "the version is not pinned yet"), WAIT_SECONDS)
                call.await_content(grant)
        except Refused as error:
            raise Failed(f"after publishing: {error}") from error


def is_claimed(call: Call, cid: str) -> bool:
    claims = call.master.api.claims(cid)
    return any(call.model.is_standalone or "(follow " in it["name"] for it in claims)


@action(3, "remove keep", "pin.unfollow")
def follow_end(call: Call) -> None:
    with call.scope.follow_lock, call.request() as request:
        if not (path := call.scope.followed):
            raise Refused("nothing is followed yet")
        if call.shape == "keep":
            promised = call.model.promised()
            for old in [it for it in call.model.grants if it.claim.key == path]:
                claim = Claim(OPERATOR, ANY, old.claim.cid, "kept")
                call.model.grant(Grant(request, claim, old.dag, is_stored=old in promised), r".* \(kept .*")
        call.model.withdraw_where(request, lambda it: it.key == path)
        call.master.api.call("pin.unfollow", path=path, keep=call.shape == "keep")
