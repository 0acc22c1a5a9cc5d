"""What the product has promised: the claims that were acknowledged, less those that a request may have withdrawn.

Requests are intervals on a logical clock. A withdrawal counts against a grant unless it ended before the grant began,
so every order of concurrent requests is allowed. A request with an unknown outcome never ends.
"""

import itertools
import math
import re
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from dags import Dag

OPERATOR = "operator"
# The source of a claim for which the manual does not say which API owns it. Any of them may withdraw it.
ANY = "any"
# The source that stands for whichever claim keeps a file of an upload.
UPLOAD = "upload"
# The sources of a site's version, and of the claim that publishing replaces. No other interface shares them.
SITE, PENDING = "site", "pending"
# The source of a result, which belongs to the user who ran the task.
TASK = "task"
now = itertools.count().__next__


@dataclass(eq=False)
class Request:
    began: int = field(default_factory=now)
    ended: float = math.inf
    is_acknowledged: bool = False
    is_refused: bool = False


class Claim(NamedTuple):
    owner: str
    source: str
    cid: str
    # Distinguishes the claims of a source that allows several on one CID.
    key: str = ""


@dataclass(eq=False)
class Grant:
    request: Request
    claim: Claim
    dag: Dag
    is_direct: bool = False
    is_private: bool = False
    # It expires within seconds, so it promises nothing.
    is_expiring: bool = False
    # The product has said that it has the content, and not only the claim.
    is_stored: bool = True
    # The test may have destroyed the last copy.
    is_excused: bool = False
    # It also ends with this claim.
    parent: Claim | None = None
    # The claims whose options an update may have copied.
    inherits: Callable[[Claim], bool] | None = None

    @property
    def blocks(self) -> dict[bytes, bytes]:
        return {cid: data for cid, data in self.dag.blocks.items() if cid == self.dag.root or not self.is_direct}


class Withdrawal(NamedTuple):
    request: Request
    may_remove: Callable[[Claim], bool]
    # The claim that is certainly gone if the request is acknowledged.
    removes: Claim | None


class Model:
    """The claims of one history on the cluster, or on the standalone node."""

    def __init__(self, is_standalone: bool = False) -> None:
        self.is_standalone = is_standalone
        self.grants: list[Grant] = []
        self.withdrawals: list[Withdrawal] = []
        # Regular expressions for the names under which a claim may be displayed.
        self.names: dict[Claim, list[str]] = defaultdict(list)

    def grant(self, grant: Grant, name_pattern: str = ".*") -> Grant:
        self.names[grant.claim].append(name_pattern)
        self.grants.append(grant)
        if grant.is_expiring:
            self.withdraw(grant.request, grant.claim, is_certain=False)
        return grant

    def inherit(self, grant: Grant, selects: Callable[[Claim], bool], name_pattern: str) -> None:
        """Records an update, which copies the depth and expiry of one of the selected claims."""
        grant.inherits = selects
        self.grant(grant, name_pattern)
        self.withdraw_where(grant.request, lambda it: self.may_be(it, grant.claim) and self.may_be_weak(grant))

    def may_be_weak(self, update: Grant) -> bool:
        """Whether an update may have copied a direct or expiring claim, also through other updates."""
        sources = [update]
        for grant in sources:
            if selects := grant.inherits:
                earlier = (it for it in self.grants if it.request.began < grant.request.ended and it not in sources)
                sources += [it for it in earlier if selects(it.claim) and not it.request.is_refused]
        return any(it.is_direct or it.is_expiring for it in sources[1:])

    def withdraw(self, request: Request, claim: Claim, is_certain: bool = True) -> None:
        self.withdrawals.append(Withdrawal(request, lambda it: self.may_be(it, claim), claim if is_certain else None))

    def withdraw_where(self, request: Request, may_remove: Callable[[Claim], bool]) -> None:
        self.withdrawals.append(Withdrawal(request, may_remove, None))

    def is_shared(self, claim: Claim) -> bool:
        """A standalone node has one pin for each CID, which all of its operator's interfaces share."""
        return claim.source == ANY or (self.is_standalone and claim.owner == OPERATOR)

    def may_be(self, one: Claim, other: Claim) -> bool:
        is_near = (one.owner, one.cid) == (other.owner, other.cid) and not {one.source, other.source} & {SITE, PENDING}
        return one == other or (is_near and (self.is_shared(one) or self.is_shared(other)))

    def may_be_named(self, claim: Claim, name: str) -> bool:
        patterns = (it for other in list(self.names) if self.may_be(claim, other) for it in self.names[other])
        return self.is_shared(claim) or any(re.fullmatch(it, name, re.DOTALL) for it in patterns)

    def named(self, owner: str, cid: str, name: str | None) -> Callable[[Claim], bool]:
        """The claims that the native API selects with a name, or without one."""
        return lambda it: (
            (it.owner, it.cid) == (owner, cid) and it.source != SITE and (name is None or self.may_be_named(it, name))
        )

    def standing(self) -> list[Grant]:
        """The grants that hold in every order of the requests."""

        def is_withdrawn(grant: Grant) -> bool:
            return self.may_be_weak(grant) or any(
                may_remove(grant.claim) or (grant.parent and may_remove(grant.parent))
                for request, may_remove, _ in self.withdrawals
                if request is not grant.request and not request.is_refused and request.ended > grant.request.began
            )

        return [it for it in self.grants if it.request.is_acknowledged and not it.is_expiring and not is_withdrawn(it)]

    def promised(self) -> list[Grant]:
        """The grants whose content must be readable."""
        return [it for it in self.standing() if it.is_stored and not it.is_excused]

    def possible(self) -> set[Claim]:
        """The claims that remain in some order of the requests."""

        def is_gone(grant: Grant) -> bool:
            return grant.is_expiring or any(
                removes == grant.claim and request.is_acknowledged and request.began > grant.request.ended
                for request, _, removes in self.withdrawals
            )

        return {it.claim for it in self.grants if not is_gone(it)}
