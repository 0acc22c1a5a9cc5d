"""One seed's `History`: its `Step`s, the table of actions that carry them out, and what they have been promised."""

import re
import threading
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from cluster import Cluster
from dags import Dag, Tree, pool

from client import Failed, Query, Refused, require, retry
from model import OPERATOR, Claim, Grant, Model, Request, now

EXPIRY_MS = {"soon": 1500, "late": 86_400_000}
# How long an action waits for a response or for background work. Giving up is no failure; less is promised then.
WAIT_SECONDS = 15
# Begin the names of two more sets of DAGs: those that are added privately, and those that are made private.
PRIVATE, CHANGED = "private ", "changed "


@dataclass(frozen=True)
class Step:
    """A request of a history, or without a seed an event of the whole cluster. Actions ignore what they cannot use."""

    round: int
    do: str
    seed: int | None = None
    # The steps of one burst are concurrent. For a fault: the percentage of the round after which it begins.
    burst: int = 0
    shape: str = ""
    node: int = 0
    standalone: bool = False
    user: str = OPERATOR
    dag: str = "file"
    other: str = "file"
    # "@" stands for the displayed name of a claim that the DAG has at that time.
    name: str = ""
    direct: bool = False
    expiry: str = ""
    replicas: int | None = None
    remote: str = ""
    # "spread" or an erasure code.
    layout: str = ""


class Action(NamedTuple):
    run: Callable[..., None]
    weight: int
    shapes: list[str]
    # The operations of the registry that it calls.
    operations: list[str]


class Table(dict[str, Action]):
    def __call__(self, weight: int, shapes: str = "", operations: str = "") -> Callable[[Any], Any]:
        def register(run: Any) -> Any:
            self[run.__name__] = Action(run, weight, shapes.split(" "), operations.split())
            return run

        return register


action = Table()


@dataclass
class Directory:
    """A history's part of a namespace. Its changes are sequential, and concurrent with those of other histories."""

    # More than one after a change with an unknown outcome, until a check has seen which it is.
    trees: list[Tree] = field(default_factory=lambda: [{}])
    lock: threading.Lock = field(default_factory=threading.Lock)


@dataclass
class Scope:
    """What a history has on the cluster, or on the standalone node."""

    model: Model
    # By user and path.
    directories: dict[tuple[str, str], Directory] = field(default_factory=dict)
    # The claims of the Pinning Service API, by request ID.
    requests: dict[str, Grant] = field(default_factory=dict)
    followed: str = ""
    follow_name: str | None = None
    is_follow_stuck: bool = False
    follow_lock: threading.Lock = field(default_factory=threading.Lock)
    site_lock: threading.Lock = field(default_factory=threading.Lock)


class History:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.seed, self.dags = cluster, seed, pool(seed)
        self.dags |= {PRIVATE + name: dag for name, dag in pool(-1 - seed).items()}
        self.dags |= {CHANGED + name: dag for name, dag in pool(-(2**32) - seed).items()}
        self.site = f"h{seed}"
        # Until a task has succeeded.
        self.dags["result"] = self.dags["file"]
        self.on_cluster, self.on_standalone = Scope(Model()), Scope(Model(is_standalone=True))
        self.outcomes: dict[Step, list[str]] = defaultdict(list)
        self.stage = self.violation = ""

    def run(self, step: Step) -> None:
        try:
            action[step.do].run(Call(self, step))
            self.outcomes[step].append("ok")
        except Failed as error:
            self.outcomes[step].append(f"{'refused' if isinstance(error, Refused) else 'failed'}: {error}")

    def describe(self, claim: Claim) -> str:
        name = next((name for name, dag in self.dags.items() if dag.cid == claim.cid), "")
        return f"{claim.owner}'s {claim.source} claim {claim.key!r} on {name} ({claim.cid})"


class Call:
    """A step with its arguments resolved."""

    def __init__(self, history: History, step: Step) -> None:
        self.history, self.step, self.cluster, self.shape = history, step, history.cluster, step.shape
        is_standalone = step.standalone and not step.do.startswith(("task", "private"))
        self.node = (is_standalone and self.cluster.standalone) or self.cluster.member(step.node)
        self.scope = history.on_standalone if self.node is self.cluster.standalone else history.on_cluster
        self.model = self.scope.model
        self.client = replace(self.node.client(step.user), timeout_seconds=WAIT_SECONDS, reads_trailers=step.node < 2)
        # The node for operations that a worker may not run.
        self.master = self.node if self.model.is_standalone else self.cluster.members[0]
        self.dag, self.other = history.dags[step.dag], history.dags[step.other]
        if self.model.is_standalone and step.replicas:
            self.step = replace(step, replicas=1)
        self.expiry_ms = EXPIRY_MS.get(self.step.expiry)
        self.name = step.name
        if step.name == "@":
            claims = (self.node.api.pin(self.dag.cid) or {}).get("claims") or [{"name": ""}]
            self.name = claims[step.node % len(claims)]["name"]

    @contextmanager
    def request(self) -> Iterator[Request]:
        request = Request()
        try:
            yield request
        except Refused:
            request.is_refused, request.ended = True, now()
            raise
        request.is_acknowledged, request.ended = True, now()

    def claim(self, source: str, dag: Dag) -> Claim:
        return Claim(self.step.user, source, dag.cid, self.name if source == "native" else "")

    def grant(self, request: Request, source: str, dag: Dag, **terms: Any) -> Grant:
        """Records a pin with the step's name and expiry."""
        prefix = {"native": "", "kubo": "kubo", "cluster": "ipfs-cluster"}[source]
        is_expiring = self.step.expiry == "soon" and source != "kubo"
        grant = Grant(request, self.claim(source, dag), dag, is_expiring=is_expiring, **terms)
        return self.model.grant(grant, re.escape(":".join(filter(None, (prefix, self.name)))))

    def await_content(self, grant: Grant) -> None:
        """For requests that return when the claim is committed: content is promised once the status says so."""

        def attempt() -> None:
            if not (pin := self.node.api.pin(grant.claim.cid)) or (pin.get("direct") and not grant.is_direct):
                return
            if pin["status"] == "failed":
                self.node.api.call("pin.recover", cid=grant.claim.cid)
            if not has_replica(pin):
                require(has_copy(pin) and pin["replicas_max"] == 0, "the content is not stored yet")
                grant.is_excused = any(it.is_excused and it.claim.cid == grant.claim.cid for it in self.model.grants)
            grant.is_stored = True

        if self.model.is_standalone:
            grant.is_stored = True
        elif grant.dag.blocks:
            with suppress(Failed):
                retry(attempt, WAIT_SECONDS)

    def metadata(self) -> dict[str, str] | None:
        metadata = {"ipfs-kit.remote": self.step.remote, "ipfs-kit.layout": self.step.layout}
        return {key: value for key, value in metadata.items() if value} or None

    def native_options(self) -> Query:
        replicas = {"replicas_min": self.step.replicas, "replicas_max": self.step.replicas}
        options = replicas | {"name": self.name, "expires_in_ms": self.expiry_ms, "metadata": self.metadata()}
        return {name: value for name, value in options.items() if value is not None}

    def cluster_options(self) -> Query:
        expiry = self.expiry_ms and f"{self.expiry_ms}ms"
        options = {"name": self.name, "replication": self.step.replicas, "expire-in": expiry}
        return options | {f"meta-{key}": value for key, value in (self.metadata() or {}).items()}


def has_replica(pin: Any) -> bool:
    return bool(pin) and any(it["state"] == "pinned" for it in pin["replicas"])


def has_copy(pin: Any) -> bool:
    return bool(pin) and any(it["state"] == "stored" for it in pin.get("remotes", []))
