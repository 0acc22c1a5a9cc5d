"""A node that is reached by its API address, usually on another machine. The kit neither starts nor stops it."""

import dataclasses
import hashlib
import os
import tempfile
import weakref
from collections.abc import Callable, MutableMapping
from pathlib import Path
from typing import Any

from . import _native, daemon
from .errors import IPFSConfigurationError, IPFSConnectionError, of_native
from .settings import Settings

#: Arguments that configure a local node.
_LOCAL = ("role", "ipfs_path", "cluster_name", "token")


@dataclasses.dataclass(frozen=True)
class Endpoint:
    """An API address and its credentials, under the names of the kit's arguments."""

    api: str | None
    api_token: str | None
    api_token_file: str | None
    api_ca_file: str | None = None
    context: str | None = None

    @classmethod
    def take(cls, arguments: MutableMapping[str, Any]) -> Endpoint | None:
        """Removes its keys from a kit's arguments. Returns ``None`` if they name no address."""
        api, token, file, ca_file, context = (arguments.pop(field.name, None) for field in dataclasses.fields(cls))
        if context is not None and (api, token, file, ca_file) != (None,) * 4:
            raise _invalid("a context has its own endpoints and credentials", "omit context, or the api arguments")
        if ca_file is not None and not str(api).startswith("https://"):
            raise _invalid("api_ca_file is given without HTTPS", 'add api="https://HOST:PORT"')
        if api is None and context is None:
            if token is not None or file is not None:
                raise _invalid("an API token is given without an address", 'add api="HOST:PORT"')
            return None
        for name, value in (("api", api), ("api_token", token), ("context", context)):
            if not isinstance(value, (str, type(None))):
                raise TypeError(f"{name} must be a string, not {type(value).__name__}")
        for name in _LOCAL:
            if arguments.get(name) is not None:
                hint = "pass an API token as api_token" if name == "token" else "omit one of them"
                raise _invalid(f"{name} configures a local node and cannot be combined with api", hint)
        if token is not None and file is not None:
            raise _invalid("api_token and api_token_file are both given", "omit one of them")
        # Otherwise the client would use the token of the local leecher.
        if api is not None and token is None and file is None and not api.startswith("unix:"):
            raise _invalid(f"the node at {api} requires a token", "add api_token or api_token_file")
        file, ca_file = (None if it is None else os.path.abspath(Path(it).expanduser()) for it in (file, ca_file))
        return cls(api, token, file, ca_file, context)

    def __repr__(self) -> str:
        # It tells tokens apart without revealing them.
        digest = self.api_token and hashlib.sha256(self.api_token.encode()).hexdigest()[:12]
        shown = {**self.arguments(), "api_token": digest}
        return f"Endpoint({shown!r})"

    @property
    def label(self) -> str:
        """Names the node in messages."""
        return self.api or f"the endpoints of {self.context}"

    def arguments(self) -> dict[str, str]:
        """The arguments with which another kit or a file system attaches to the same node."""
        return {name: value for name, value in dataclasses.asdict(self).items() if value is not None}


@dataclasses.dataclass(frozen=True, kw_only=True)
class AttachedSettings(Settings):
    """The settings of a kit that attaches by address. Those that configure a local node have no effect."""

    endpoint: Endpoint
    #: Not a directory, so that code which takes the node for a local one fails and does not create another.
    folder: Path = Path(os.devnull)


class AttachedNode(daemon.Daemon):
    """Replaces the management of a local node's process with a plain connection."""

    def __init__(self, settings: AttachedSettings) -> None:
        super().__init__(settings)
        endpoint = settings.endpoint
        self._address = endpoint.label
        file = endpoint.api_token_file if endpoint.api_token is None else self._unnamed_file(endpoint.api_token)
        try:
            self.node = _native.Node(
                self.folder, endpoint.api, file, settings.retry_for, endpoint.api_ca_file, endpoint.context
            )
        except _native.NodeError as error:
            raise of_native(error) from None
        except ValueError as error:
            raise _invalid(str(error), "use https://HOST:PORT, HOST:PORT or unix:PATH") from None

    def _unnamed_file(self, token: str) -> str:
        """The client reads its token from a path, and again after a fork. This file has no name in any directory."""
        with tempfile.TemporaryFile() as file:
            file.write(token.encode())
            descriptor = os.dup(file.fileno())
        weakref.finalize(self, os.close, descriptor).atexit = False
        return f"/proc/self/fd/{descriptor}"

    def with_node[T](self, work: Callable[[_native.Node], T]) -> T:
        """Runs a request. If nothing listens at the address, no node is started."""
        try:
            return work(self.node)
        except _native.NodeError as error:
            failure = of_native(error)
        if failure.code == "E_NO_NODE":
            hint = "check that the node runs, and its settings api.listen and api.expose"
            raise IPFSConnectionError(f"no node answers at {self._address}", failure.code, hint, True)
        raise failure

    def attach(self) -> None:
        """Checks the address and the token."""
        self.ask("status")

    def stop(self) -> None:
        """Always fails, because the API has no operation that stops a node."""
        raise _invalid(f"a kit cannot stop the node at {self._address}", "use close() to disconnect")


def _invalid(problem: str, hint: str) -> IPFSConfigurationError:
    return IPFSConfigurationError(problem, "E_CONFIG", hint)
