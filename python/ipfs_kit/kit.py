"""The class that people begin with."""

from __future__ import annotations

import contextlib
import html
import json
import os
import time
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, TypeVar

from . import _flags, _native, _running, daemon, names, settings
from ._attached import AttachedNode, AttachedSettings, Endpoint
from ._operations import Operations
from .components import COMPONENTS, Component
from .errors import IPFSError, Result, of_native
from .tables import Table, Tables

#: Seconds between two looks for a cluster that is not there yet.
JOIN_LOOK = 2.0

_T = TypeVar("_T")


class Ready:
    """Whether a node has its place in a cluster; if not, what it waits for."""

    def __init__(self, waits_for: str | None) -> None:
        self.waits_for = waits_for

    def __bool__(self) -> bool:
        return self.waits_for is None

    def __repr__(self) -> str:
        return "ready" if self else f"not ready: waits for {self.waits_for}"


class ipfs_kit(Operations, contextlib.AbstractContextManager["ipfs_kit"]):
    """A node, and everything that it does, under one roof.

    It attaches to the node that runs in its folder and starts one where none does. A leecher that was started for it
    ends a while after its last user; masters and workers stay until :meth:`stop`.

    With ``api="HOST:PORT"`` and ``api_token`` or ``api_token_file``, it attaches to the node at that address instead.
    The address may be an ``https`` URL, with ``api_ca_file`` for a private CA. ``context`` names a saved context.

    :param metadata: ``role``, ``cluster_name``, ``ipfs_path`` and others, see the README.
    :param config: A YAML or JSON file with the same keys; ``metadata`` and the environment go before it.
    :param arguments: The same keys once more, before all others.
    """

    def __init__(
        self,
        metadata: Mapping[str, Any] | None = None,
        resources: Mapping[str, Any] | None = None,
        *,
        config: str | os.PathLike[str] | None = None,
        **arguments: Any,
    ) -> None:
        if metadata is not None and not isinstance(metadata, Mapping):
            raise TypeError(f"metadata is a mapping, not {type(metadata).__name__}")
        told = settings.merge(settings.merge(resources or {}, metadata or {}), arguments)
        endpoint = Endpoint.take(told)
        loaded = settings.load(told, config)
        if endpoint is not None:
            loaded = AttachedSettings(
                endpoint=endpoint, retry_for=loaded.retry_for, cluster_management=loaded.cluster_management
            )
        self._open(loaded)

    def _open(self, of: settings.Settings) -> None:
        self.settings = of
        self._is_closed = False
        self._endpoint = of.endpoint if isinstance(of, AttachedSettings) else None
        self._daemon = AttachedNode(of) if isinstance(of, AttachedSettings) else daemon.Daemon(of)
        self._join_at = 0.0
        #: Why no cluster takes this node.
        self._refused: str | None = None
        self._daemon.attach()
        self._role = self._known_role()
        if self._role == "master" and self._endpoint is None:
            daemon.remember_master(self.settings.folder, self.settings.cluster_name)
        ready = self.cluster_ready
        if self.settings.wants_cluster and not ready:
            warnings.warn(
                f"this {self.settings.role} works alone for now: it waits for {ready.waits_for}", stacklevel=3
            )
        _running.add(self)

    # Operations.

    def __call__(self, operation: str, /, *args: Any, **arguments: Any) -> Result:
        """Runs an operation by name.

        There are three refusals: ``ValueError`` if there is none of that name, ``PermissionError`` if it is not for the
        node's role, ``AttributeError`` if what would do it is not running. All else is in the result.
        """
        correlation_id = arguments.pop("correlation_id", None)
        run = self._find(operation)
        result = Result.begun(operation, correlation_id)
        try:
            return result.succeeded(run(*args, **arguments))
        except IPFSError as error:
            refusal = _REFUSALS.get(error.code)
            if refusal is not None:
                raise refusal(error.message) from None
            return result.failed(error)

    def ask(
        self,
        operation: str,
        request: Mapping[str, Any] | None = None,
        on_bytes: Callable[[int], object] | None = None,
    ) -> Any:
        """Runs an operation of the registry and returns what the node says; a failure is raised."""
        text = json.dumps(_flags.request(operation, dict(request or {}), self.ask))
        return self._with_node(lambda node: _call(node, operation, text, on_bytes))

    def add_bytes(self, data: bytes, options: Mapping[str, Any]) -> Any:
        """Adds bytes as one file; what the node says."""
        text = json.dumps(_flags.request("add", options, self.ask))
        return json.loads(self._with_node(lambda node: node.add_bytes(text, data)))

    def read(self, path: str, offset: int = 0, length: int | None = None) -> bytes:
        """A file's bytes, or some of them."""
        return self._with_node(lambda node: node.cat(path, offset, length))

    def _read_open(self, file: _native.File, path: str, offset: int, length: int) -> bytes:
        return self._with_node(lambda node: node.cat(path, offset, length, file))

    @contextlib.contextmanager
    def stream(self, path: str, offset: int = 0, length: int | None = None) -> Iterator[Iterator[bytes]]:
        """The same, piece by piece."""
        download = self._with_node(lambda node: node.open(path, offset, length))
        try:
            yield iter(download.read, b"")
        except _native.NodeError as error:
            raise of_native(error) from None

    def map(
        self,
        function: Callable[[Path], _T],
        paths: str | Iterable[str],
        *,
        python: str | None = None,
        progress: bool | None = None,
        allow_pickle: bool = False,
        reuse_process: bool = False,
        max_result_size: int | str = "256MiB",
        **options: Any,
    ) -> list[_T]:
        """Calls a function on the workers, once for each matching file, and returns the results in input order.

        The first failure cancels the task and raises an ``IPFSError`` with the remote traceback. Ctrl-C cancels it too.

        :param function: Receives the path of a read-only copy of its file. Every member can read what it captures.
        :param paths: A file, directory or pattern such as ``"CID/**/*.csv"``, or several. Matches are sorted by path.
        :param python: The interpreter's file name in ``tasks.programs``. Default: ``python3.N``, ``python3`` or
            ``python``. Its minor version must be the caller's.
        :param progress: Whether to draw a progress bar on standard error. Default: in a terminal or notebook.
        :param allow_pickle: Allows results other than plain data. A worker can then run code in this process.
        :param reuse_process: Lets several files share a process, and so the state of imported modules. It is faster.
        :param max_result_size: Limit on the total size of the serialised results.
        :param options: ``label``, ``cpus``, ``memory``, ``disk``, ``time``, ``limits``, ``retries``, ``at_most_once``,
            ``lease``, ``name``, ``namespace``, ``priority``, ``keep`` and ``replicas``, as for :meth:`task_run`.
        """
        from ._map import task

        return task.run(
            self,
            function,
            paths,
            python=python,
            progress=progress,
            allow_pickle=allow_pickle,
            reuse_process=reuse_process,
            max_result_size=max_result_size,
            options=options,
        )

    @property
    def tables(self) -> Tables:
        """The cluster's tables by name, each a ``pyarrow.Table``."""
        return Tables(self._table)

    @property
    def index(self) -> Table:
        """The metadata index; see :meth:`Table.query`."""
        return Table(self._table, "content")

    def _table(self, request: str) -> bytes:
        return self._with_node(lambda node: node.table(request))

    def _with_node(self, work: Callable[[_native.Node], Any]) -> Any:
        if self._is_closed:
            raise RuntimeError("this kit is closed; make a new one")
        self._look_for_cluster()
        return self._daemon.with_node(work)

    def _find(self, name: str) -> Callable[..., Any]:
        """What a name means here, or the refusal."""
        if not isinstance(name, str):
            raise TypeError(f"an operation has a name, not {type(name).__name__}")
        entry = names.TABLE.get(name)
        if entry is None:
            operation = name.replace("_", ".")
            if operation not in _native.operations():
                raise ValueError(f"there is no operation {name!r}; dir(kit) names all")
            return lambda **request: self.ask(operation, request)
        if self.role not in entry.roles:
            roles = " and ".join(f"{role}s" for role in sorted(entry.roles))
            raise PermissionError(f"{name} is for {roles}; this node is a {self.role}")
        if entry.needs_cluster and not self.cluster_ready:
            raise AttributeError(f"{name} needs a cluster, and this node is in none")
        return lambda *args, **arguments: entry.run(self, *args, **arguments)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        if name in COMPONENTS:
            return self._component(name)
        if name in names.TABLE or name.replace("_", ".") in _native.operations():
            return lambda *args, **arguments: self(name, *args, **arguments)
        raise AttributeError(f"ipfs_kit has no {name!r}")

    def _component(self, name: str) -> Component:
        offered = COMPONENTS[name]
        if self.role not in offered.roles:
            raise AttributeError(f"a {self.role} has no {name}")
        if offered.needs_cluster and not (self.settings.cluster_management and self.cluster_ready):
            raise AttributeError(f"there is no {name} without a cluster")
        return Component(self, name, offered.prefixes)

    def __dir__(self) -> list[str]:
        components = [name for name in COMPONENTS if hasattr(self, name)]
        return sorted({*object.__dir__(self), *components, *names.TABLE})

    # The node.

    @property
    def role(self) -> str:
        """What the node is: ``master``, ``worker`` or ``leecher``."""
        if not self._is_closed:
            self._role = self._known_role()
        return self._role

    def _known_role(self) -> str:
        status = self._daemon.ask("status")
        # A worker that waits for its cluster works alone meanwhile.
        return self.settings.role if status["cluster"] is None else str(status["role"])

    @property
    def cluster_ready(self) -> Ready:
        """Whether the node is in a cluster; tells what it waits for."""
        self._look_for_cluster()
        if self._daemon.ask("status")["cluster"] is not None:
            return Ready(None)
        if not self.settings.wants_cluster:
            return Ready("nothing, since it asked for no place in a cluster")
        if self._refused is not None:
            return Ready(f"another join token: {self._refused}")
        name = self.settings.cluster_name
        which = f"a master of {name!r}" if name else "a master"
        return Ready(f"{which} on this machine, or a join token")

    def _look_for_cluster(self) -> None:
        """Takes a node that waits for its cluster there, as soon as there is a way."""
        if not self.settings.wants_cluster or time.monotonic() < self._join_at:
            return
        if self._daemon.ask("status")["cluster"] is not None:
            self._join_at = float("inf")
            return
        self._join_at = time.monotonic() + JOIN_LOOK
        token = self.settings.token or _token_of_local_master(self.settings)
        if token is None:
            return
        try:
            self._daemon.join(token)
        except IPFSError as error:
            # It works alone, as before. What can't pass is not tried again, since each try restarts the node.
            if error.recoverable:
                return
            self._refused = error.message
        self._join_at = float("inf")

    def stop(self) -> None:
        """Ends the node in order, and closes this kit. It fails for a node that was attached by address."""
        if self._endpoint is not None:
            return self._daemon.stop()
        self._is_closed = True
        _running.remove(self)
        self._daemon.stop()

    stop_daemons = stop

    def close(self) -> None:
        """Ends the use of the node. It goes on, if it is no leecher that was started for kits."""
        self._is_closed = True
        _running.remove(self)
        self._daemon.release()

    def __exit__(self, *_: object) -> None:
        self.close()

    def __reduce__(self) -> tuple[Any, ...]:
        # Another process attaches to the same node.
        return _again, (self.settings,)

    # For people.

    def __repr__(self) -> str:
        if self._is_closed:
            return f"<ipfs_kit of {self._endpoint.label if self._endpoint else self.settings.folder}: closed>"
        told = ", ".join(f"{key} {value}" for key, value in self._glance().items())
        return f"<ipfs_kit: {told}>"

    def _repr_html_(self) -> str:
        if self._is_closed:
            return html.escape(repr(self))
        cells = "".join(
            f"<tr><th>{html.escape(key)}</th><td>{html.escape(str(value))}</td></tr>"
            for key, value in self._glance().items()
        )
        return f"<table>{cells}</table>"

    def _glance(self) -> dict[str, Any]:
        status = self._daemon.ask("status")
        view = status["view"]
        glance = {
            "role": self.role,
            **({"api": self._endpoint.label} if self._endpoint else {"folder": self.settings.folder}),
            "cluster": f"{view['alive']} members, {view['pins']} pins" if view else "none",
            "stored": f"{status['usage']['used_bytes'] / 1e6:.1f} MB",
        }
        if status["warnings"]:
            glance["warnings"] = "; ".join(status["warnings"])
        return glance


_REFUSALS: dict[str, type[Exception]] = {
    "E_UNKNOWN_OPERATION": ValueError,
    "E_NOT_PERMITTED": PermissionError,
    "E_NOT_RUNNING": AttributeError,
}


def _call(node: _native.Node, operation: str, request: str, on_bytes: Callable[[int], object] | None) -> Any:
    if on_bytes is None:
        return json.loads(node.call(operation, request))
    return json.loads(node.call_telling(operation, request, on_bytes))


def _token_of_local_master(wanted: settings.Settings) -> str | None:
    """Of a master of the same user on this machine, if one runs."""
    for folder in daemon.masters(wanted.cluster_name):
        try:
            answer = json.loads(_native.Node(folder).call("cluster.token.create", '{"role":"worker"}'))
        except _native.NodeError:
            # It does not run, or can't decide anything now. There is another look soon.
            continue
        return str(answer["token"])
    return None


def _again(of: settings.Settings) -> ipfs_kit:
    kit = ipfs_kit.__new__(ipfs_kit)
    kit._open(of)
    return kit
