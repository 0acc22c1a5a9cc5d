"""Submits the fan-out of a ``map`` call, follows it, and cleans up however the call ends."""

from __future__ import annotations

import contextlib
import sys
import threading
import time
import uuid
import warnings
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import CancelledError, ThreadPoolExecutor
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from .. import _flags, _quantities, names
from ..errors import IPFSConfigurationError, IPFSError, IPFSValidationError
from . import bundle, job, outcome
from .progress import Progress

if TYPE_CHECKING:
    from ..kit import ipfs_kit

#: The arguments of ``task_run`` that ``map`` passes on.
OPTIONS = frozenset(
    {"name", "namespace", "priority", "label", "cpus", "gpus", "retries", "at_most_once"}
    | {"memory", "disk", "time", "limits", "lease", "keep", "replicas"}
)
#: Minimum TTL of the function's pin. It matches that of the task's file list.
PIN_TTL_MS = 7 * 86_400_000
#: Interval between progress updates and checks for failed items.
POLL_MS = 250
#: Seconds to wait for workers that have just started, or whose leader has.
CHECK_IN_SECONDS = 5.0
#: Seconds without a running item after which the scheduler is asked why.
STALL_SECONDS = 10.0
# The scheduler reports these two conditions only as text.
NO_WORKER, NOT_CHECKED_IN = "no worker can run it", "has not checked in"

#: Stops a call in another thread, which ``KeyboardInterrupt`` cannot reach.
cancellation: ContextVar[threading.Event | None] = ContextVar("cancellation", default=None)


def run(
    kit: ipfs_kit,
    function: Callable[..., Any],
    paths: str | Iterable[str],
    *,
    python: str | None,
    progress: bool | None,
    allow_pickle: bool,
    reuse_process: bool,
    max_result_size: int | str,
    options: dict[str, Any],
) -> list[Any]:
    """See :meth:`ipfs_kit.map`."""
    if not callable(function):
        raise TypeError(f"function must be callable, not {type(function).__name__}")
    if not isinstance(allow_pickle, bool):
        raise TypeError("allow_pickle must be True or False")
    if unknown := options.keys() - OPTIONS:
        raise TypeError(f"map() got an unexpected keyword argument {min(unknown)!r}")
    try:
        limit = _quantities.size_bytes(max_result_size)
    except ValueError as error:
        raise IPFSValidationError("max_result_size is invalid", "E_USAGE", f"use {error}") from None
    given = {name: value for name, value in options.items() if value is not None}
    spec = _flags.request("task.run", {"name": "map", **given}, kit.ask)
    each = [names.text(path, "path") for path in ([paths] if isinstance(paths, str) else paths)]
    if not each:
        return []
    packed, source_files = bundle.pack(function)
    arguments = bundle.arguments(allow_pickle, bool(reuse_process))
    spec["run"] = {"kind": "exec", "program": _interpreter(kit, spec, python), "args": arguments}
    with (
        _pinned(kit, packed, max(PIN_TTL_MS, spec.get("results", {}).get("keep_ms", 0))) as cid,
        contextlib.closing(Progress(progress)) as bar,
    ):
        status = _execute(kit, {**spec, "each": each, "inputs": [f"{job.BUNDLE}={cid}"]}, bar)
    if status["state"] != "succeeded":
        raise outcome.failure(kit, status, source_files)
    return outcome.results(kit, status["id"], limit, allow_pickle, _checkpoint)


def _checkpoint() -> None:
    event = cancellation.get()
    if event is not None and event.is_set():
        raise CancelledError


def _interpreter(kit: ipfs_kit, spec: dict[str, Any], python: str | None) -> str:
    """The most specific name of an interpreter with which some worker can run the task."""
    candidates = [python] if python is not None else [f"python3.{sys.version_info.minor}", "python3", "python"]
    deadline = time.monotonic() + CHECK_IN_SECONDS
    while True:
        workers = {}
        for name in candidates:
            forecast = kit.ask("task.check", {**spec, "run": {"kind": "exec", "program": name}})
            if NO_WORKER not in forecast["reasons"]:
                return name
            workers[name] = forecast["workers"]
        if time.monotonic() > deadline or all(fit["obstacle"] != NOT_CHECKED_IN for fit in workers[candidates[0]]):
            break
        _checkpoint()
        time.sleep(POLL_MS / 1000)
    allowed = sorted(program for kind in kit.ask("task.kinds")["items"] for program in kind["programs"])
    offered = [name for name in candidates if name in allowed]
    obstacles = "; ".join(f"{fit['name']} {fit['obstacle']}" for fit in workers[(offered or candidates)[0]][:5])
    if offered:
        hint = "check label=, cpus=, memory= and disk= against what the workers offer"
        raise IPFSConfigurationError(f"no worker can run the function: {obstacles}", "E_CONFIG", hint)
    hint = f"add the path of a {bundle.VERSION} interpreter to tasks.programs in a worker's config.yaml and restart it"
    if allowed:
        hint += f", or pass python= with an allowed program: {', '.join(allowed)}"
    raise IPFSConfigurationError(f"no available worker allows {' or '.join(candidates)}: {obstacles}", "E_CONFIG", hint)


@contextlib.contextmanager
def _pinned(kit: ipfs_kit, data: bytes, ttl_ms: int) -> Iterator[str]:
    # Concurrent calls may upload identical bundles, so each has its own claim.
    name = f"map function {uuid.uuid4().hex}"
    cid = kit.add_bytes(data, {"name": name, "expires_in_ms": ttl_ms, "no_remote": True})["root"]
    try:
        yield cid
    finally:
        # If this fails, the claim expires.
        with contextlib.suppress(IPFSError):
            kit.ask("pin.rm", {"cid": cid, "name": name})


def _execute(kit: ipfs_kit, spec: dict[str, Any], bar: Progress) -> dict[str, Any]:
    """Runs the task until it ends or an item fails, and returns its status. An unfinished task is cancelled."""
    _checkpoint()
    status = None
    # In a thread, so that Ctrl-C during the submission does not lose the number of a committed task.
    with ThreadPoolExecutor(1) as pool:
        submission = pool.submit(kit.ask, "task.run", spec)
        try:
            if skipped := submission.result().get("skipped_symlinks"):
                warnings.warn(f"matching symbolic links that were skipped: {skipped}", stacklevel=4)
            status = _follow(kit, submission.result()["id"], bar)
            return status
        finally:
            if submission.exception() is None and (status is None or status["ended_ms"] is None):
                _cancel(kit, submission.result()["id"])


def _follow(kit: ipfs_kit, task: int, bar: Progress) -> dict[str, Any]:
    explain_at = time.monotonic() + STALL_SECONDS
    while True:
        _checkpoint()
        status = kit.ask("task.wait", {"id": task, "within_ms": POLL_MS})
        bar.update(task, status["succeeded"], status["items"])
        if status["failed"] or status["ended_ms"] is not None:
            return status
        if status["running"]:
            explain_at = time.monotonic() + STALL_SECONDS
        elif time.monotonic() > explain_at:
            explain_at = time.monotonic() + STALL_SECONDS
            # Not an error: a worker that restarts must not cost the items that have succeeded.
            with contextlib.suppress(IPFSError):
                if NO_WORKER in kit.ask("task.explain", {"id": task})["reasons"]:
                    warnings.warn(f"task {task} is waiting: {NO_WORKER}; see task_explain({task})", stacklevel=5)


def _cancel(kit: ipfs_kit, task: int) -> None:
    try:
        kit.ask("task.cancel", {"id": task})
    except IPFSError as error:
        # A conflict means that the task has finished in the meantime.
        if error.code != "E_CONFLICT":
            warnings.warn(f"task {task} may still be running; call task_cancel({task}): {error}", stacklevel=5)
