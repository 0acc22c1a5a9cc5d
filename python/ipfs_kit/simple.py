"""The usual, as plain calls: what goes wrong is raised."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import io
import json
import os
import threading
import warnings
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, BinaryIO, TypeVar

from . import names
from .errors import IPFSContentNotFoundError, IPFSValidationError
from .kit import ipfs_kit

_T = TypeVar("_T")


class IPFSSimpleAPI(contextlib.AbstractContextManager["IPFSSimpleAPI"]):
    """Files in and out, pins, and the cluster, in one line each.

    :param config_path: A YAML or JSON file with the settings of :class:`ipfs_kit`.
    :param arguments: The same settings, before those of the file.
    """

    def __init__(self, config_path: str | os.PathLike[str] | None = None, **arguments: Any) -> None:
        self.kit = ipfs_kit(config=config_path, **arguments)

    def add(self, content: Any, *, progress: bool = False, **options: Any) -> dict[str, Any]:
        """Adds a path (text or ``os.PathLike``), bytes, or a file that is open for reading bytes.

        With ``progress`` there is a bar, where ``tqdm`` is installed.
        """
        if isinstance(content, (bytes, bytearray, memoryview)):
            return names.add_bytes(self.kit, bytes(content), **options)
        if isinstance(content, io.IOBase):
            return names.add_bytes(self.kit, content.read(), **options)
        with _Bar(progress, "adding") as on_bytes:
            return names.add(self.kit, content, on_bytes=on_bytes, **options)

    def add_json(self, data: Any, **options: Any) -> dict[str, Any]:
        """Adds a value as a JSON file."""
        return names.add_bytes(self.kit, json.dumps(data), **options)

    def get(self, path: str, to: Any = None, *, progress: bool = False) -> Any:
        """A file's bytes; with ``to``, a file or folder as files there, and what was written."""
        if to is None:
            return self.cat(path)
        with _Bar(progress, "getting") as on_bytes:
            return names.get(self.kit, path, to, on_bytes=on_bytes)

    def cat(self, path: str, offset: int = 0, length: int | None = None) -> bytes:
        """A file's bytes, or some of them."""
        return self.kit.read(names.text(path, "path"), offset, length)

    read = cat

    def open(self, path: str, mode: str = "rb") -> BinaryIO:
        """A file to read from, anywhere in it."""
        from .filesystem import _SimpleAPIFileSystem

        settings = self.kit.settings
        if self.kit._endpoint is not None:
            return _SimpleAPIFileSystem(**self.kit._endpoint.arguments(), retry_for=settings.retry_for).open(path, mode)
        return _SimpleAPIFileSystem(
            folder=settings.folder,
            auto_start_daemons=settings.auto_start,
            idle_exit=settings.idle_exit,
            retry_for=settings.retry_for,
        ).open(path, mode)

    def exists(self, path: str) -> bool:
        """For a CID, whether a reachable node has it. For ``CID/path``, whether the tree has that path.

        If a missing block prevents the lookup of ``CID/path``, the answer is unknown and the error is raised.
        """
        path = names.text(path, "path")
        try:
            self.kit.ask("stat", {"path": path})
            return True
        except IPFSContentNotFoundError as error:
            is_root = "/" not in path.removeprefix("ipfs://").removeprefix("/ipfs/").rstrip("/")
            if error.reason != "no_such_path" and not is_root:
                raise
            return False
        except IPFSValidationError as error:
            # The path does not start with a CID.
            if error.code != "E_USAGE":
                raise
            return False

    def ls(self, path: str) -> list[dict[str, Any]]:
        """A folder's entries."""
        return names.ls(self.kit, path)["items"]

    def pin(self, cid: str, **options: Any) -> dict[str, Any]:
        """Keeps a CID."""
        return names.pin_add(self.kit, cid, **options)

    def unpin(self, cid: str) -> dict[str, Any]:
        """Ends a pin."""
        return names.pin_rm(self.kit, cid)

    def list_pins(self) -> dict[str, Any]:
        """All pins, by CID."""
        return names.pin_ls(self.kit)["pins"]

    def publish(
        self, cid: str, key: str = "self", lifetime: str | float | None = None, ttl: str | float | None = None
    ) -> dict[str, Any]:
        """Points the IPNS name of ``key`` to a CID or path. The result has the name as ``name`` and ``ipns_name``.

        ``self`` exists once the IPFS network has been on; ``kit.key_gen(name=...)`` generates other keys. Durations are
        seconds or text such as ``"24h"``. If the record did not reach everyone it should, a warning says so.
        """
        durations = {name: value for name, value in (("lifetime", lifetime), ("ttl", ttl)) if value is not None}
        answer = self.kit.ask("name.publish", {"path": names.text(cid, "cid"), "key": key, **durations})
        for warning in answer["warnings"]:
            warnings.warn(warning, stacklevel=2)
        return {**answer, "ipns_name": answer["name"]}

    def resolve(self, name: str, *, nocache: bool = False) -> dict[str, Any]:
        """Resolves an IPNS or DNSLink name. The result's ``path`` begins with ``/ipfs/``."""
        return self.kit.ask("name.resolve", {"name": names.text(name, "name"), "nocache": nocache})

    def connect(self, peer: str) -> dict[str, Any]:
        """Connects to an IPFS peer, by a multiaddr that ends in ``/p2p/PEER_ID``. Needs ``enable_libp2p``."""
        return self.kit.ask("swarm.connect", {"peer": names.text(peer, "peer")})

    def peers(self) -> list[dict[str, Any]]:
        """The connected IPFS peers. Needs ``enable_libp2p``; :meth:`cluster_peers` lists the cluster's members."""
        return self.kit.ask("swarm.peers")["items"]

    def cluster_add(self, content: Any, replication: int | None = None, **options: Any) -> dict[str, Any]:
        """Adds with a number of copies."""
        return self.add(content, **_copies(replication), **options)

    def cluster_pin(self, cid: str, replication: int | None = None, **options: Any) -> dict[str, Any]:
        """Keeps a CID with a number of copies."""
        return self.pin(cid, **_copies(replication), **options)

    def cluster_status(self, cid: str | None = None) -> dict[str, Any]:
        """The cluster at a glance, or one pin with its copies."""
        return names.cluster_status(self.kit, cid)

    def cluster_peers(self) -> list[dict[str, Any]]:
        """The cluster's members."""
        return names.peers(self.kit)["peers"]

    def map(self, function: Callable[[Path], _T], paths: str | Iterable[str], **options: Any) -> list[_T]:
        """Calls a function on the workers, once for each matching file; see :meth:`ipfs_kit.map`."""
        return self.kit.map(function, paths, **options)

    def close(self) -> None:
        """Ends the use of the node."""
        self.kit.close()

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return repr(self.kit).replace("ipfs_kit", "IPFSSimpleAPI", 1)

    def _repr_html_(self) -> str:
        return self.kit._repr_html_()


class AsyncIPFSSimpleAPI:
    """The same for ``asyncio``: ``await api.add(path)``. ``async with`` starts and ends it."""

    def __init__(self, config_path: str | os.PathLike[str] | None = None, **arguments: Any) -> None:
        self._make = lambda: IPFSSimpleAPI(config_path, **arguments)
        self._api: IPFSSimpleAPI | None = None

    async def __aenter__(self) -> AsyncIPFSSimpleAPI:
        self._api = await asyncio.to_thread(self._make)
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._api is not None:
            await asyncio.to_thread(self._api.close)

    async def map(self, function: Callable[[Path], _T], paths: str | Iterable[str], **options: Any) -> list[_T]:
        """See :meth:`ipfs_kit.map`. Cancelling the call cancels the cluster's task."""
        from ._map.task import cancellation

        if self._api is None:
            self._api = await asyncio.to_thread(self._make)
        cancelled, context = threading.Event(), contextvars.copy_context()
        context.run(cancellation.set, cancelled)
        # A future and not a task, because `asyncio.run` cancels all tasks when it exits, even shielded ones.
        work = functools.partial(self._api.map, function, paths, **options)
        call = asyncio.get_running_loop().run_in_executor(None, context.run, work)
        try:
            return await asyncio.shield(call)
        except asyncio.CancelledError:
            cancelled.set()
            # The thread needs the kit for its cleanup, and the caller may close it next.
            await asyncio.gather(call, return_exceptions=True)
            raise

    def __getattr__(self, name: str) -> Callable[..., Any]:
        if name.startswith("_") or not callable(getattr(IPFSSimpleAPI, name, None)):
            raise AttributeError(name)

        async def run(*args: Any, **arguments: Any) -> Any:
            if self._api is None:
                await self.__aenter__()
            return await asyncio.to_thread(getattr(self._api, name), *args, **arguments)

        return run

    def __dir__(self) -> list[str]:
        return dir(IPFSSimpleAPI)


class _Bar:
    """A bar on the terminal or in the notebook, if there is one to be had."""

    def __init__(self, wanted: bool, label: str) -> None:
        self._bar: Any = None
        if wanted:
            try:
                from tqdm.auto import tqdm
            except ImportError:
                return
            self._bar = tqdm(desc=label, unit="B", unit_scale=True)

    def __enter__(self) -> Callable[[int], object] | None:
        if self._bar is None:
            return None
        return lambda done: self._bar.update(done - self._bar.n)

    def __exit__(self, *_: object) -> None:
        if self._bar is not None:
            self._bar.close()


def _copies(replication: int | None) -> dict[str, Any]:
    # -1 is how other clients ask for what is usual.
    if replication is None or replication < 1:
        return {}
    return {"replicas_min": replication, "replicas_max": replication}
