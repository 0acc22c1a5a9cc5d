"""Publishing a site, of which each history has one on the cluster and one on the standalone node."""

from collections.abc import Iterator
from contextlib import contextmanager

from history import EXPIRY_MS, Call, action

from client import Failed, Refused
from model import OPERATOR, PENDING, SITE, Claim, Grant, Request


@contextmanager
def change(call: Call) -> Iterator[tuple[Request, list[Claim]]]:
    """Yields the site's versions, the current one first. Its changes are sequential."""
    with call.scope.site_lock:
        sites = [it for it in call.node.api.items("site.ls") if it["name"] == call.history.site]
        with call.request() as request:
            try:
                yield request, [Claim(OPERATOR, SITE, it["root"]) for site in sites for it in site["versions"]]
            except Failed:
                # Unless it was refused, it may yet be applied to other versions.
                call.model.withdraw_where(request, lambda it: it.source == SITE)
                raise


@action(12, "pending pending pinned", "site.publish")
def site_publish(call: Call) -> None:
    """The shape "pending" pins as `ipfs-kit publish` does. The other takes the options of any claim that exists."""
    api, dag, site, keep = call.node.api, call.dag, call.history.site, 2 if call.step.node else 1
    claim, pending = Claim(OPERATOR, SITE, dag.cid), Claim(OPERATOR, PENDING, dag.cid)
    if call.shape == "pending":
        options = call.native_options() | {"name": f"site {site} (pending)", "expires_in_ms": EXPIRY_MS["late"]}
        with call.cluster.origin.offering(dag):
            with call.request() as request:
                call.model.grant(Grant(request, pending, dag, is_stored=False), r"site .* \(pending\)")
                api.call("pin.add", cid=dag.cid, source="site", **options)
            # The model does not have this grant, because only publishing promises the content.
            call.await_content(Grant(request, pending, dag))
    with change(call) as (request, versions):
        call.model.grant(Grant(request, claim, dag), f"site {site}")
        for old in [pending, *[it for it in versions if it != claim][keep - 1 :]]:
            call.model.withdraw(request, old)
        api.call("site.publish", name=site, root=dag.cid, keep=keep)


@action(4, operations="site.rollback")
def site_rollback(call: Call) -> None:
    site = call.history.site
    with change(call) as (request, versions):
        if not versions:
            raise Refused("nothing is published yet")
        dag = next(it.dag for it in call.model.grants if it.claim == versions[-1])
        call.model.grant(Grant(request, versions[-1], dag), f"site {site}")
        call.node.api.call("site.rollback", name=site, root=dag.cid)


@action(2, operations="site.rm")
def site_remove(call: Call) -> None:
    with change(call) as (request, versions):
        for claim in versions:
            call.model.withdraw(request, claim)
        call.master.api.call("site.rm", name=call.history.site)
