"""What a request gives back, and why one fails."""

from __future__ import annotations

import re
import time
import uuid
from typing import Any

from . import _native


class IPFSError(Exception):
    """A request that failed. ``code`` is stable; ``ipfs-kit help errors`` lists all of them.

    ``reason`` refines ``E_NOT_FOUND``: ``"missing_block"`` if no reachable node has a block that is needed,
    ``"no_such_path"`` if the directory was read and has no such name. Otherwise it is ``None``.
    """

    error_type = "ipfs_error"

    def __init__(
        self,
        message: str,
        code: str = "E_INTERNAL",
        hint: str | None = None,
        recoverable: bool = False,
        reason: str | None = None,
    ) -> None:
        # `reason` is pickled as an attribute. OSError would take a fifth argument for a file name.
        super().__init__(message, code, hint, recoverable)
        self.message = message
        self.code = code
        self.hint = hint
        self.recoverable = recoverable
        self.reason = reason

    def __str__(self) -> str:
        hint = f"; {self.hint}" if self.hint else ""
        return f"{self.message} ({self.code}){hint}"


class IPFSConnectionError(IPFSError, ConnectionError):
    """The node, or whoever it needed, was not reached."""

    error_type = "connection_error"


class IPFSTimeoutError(IPFSError, TimeoutError):
    """Not finished in time; it may still happen."""

    error_type = "timeout_error"


class IPFSContentNotFoundError(IPFSError, FileNotFoundError):
    """Nobody who can be reached has it."""

    error_type = "content_not_found"


class IPFSValidationError(IPFSError, ValueError):
    """The request is wrong; the same one fails again."""

    error_type = "validation_error"


class IPFSConfigurationError(IPFSError):
    """What the kit was told can't be used."""

    error_type = "configuration_error"


class IPFSPinningError(IPFSError):
    """The content is here, and there are fewer copies than asked for."""

    error_type = "pinning_error"


class IPFSMissingBlockError(IPFSError, OSError):
    """The fsspec file system needs a block that no reachable node has.

    It is not a ``FileNotFoundError``, which libraries answer by skipping the file or by using a fill value.
    """

    error_type = "content_not_found"


class IPFSLinkError(IPFSValidationError, OSError):
    """The fsspec file system met a symbolic link that is absolute, leaves its tree, is dangling or is a loop."""


_BY_CODE: dict[str, type[IPFSError]] = {
    "E_CONFIG": IPFSConfigurationError,
    "E_REPLICATION": IPFSPinningError,
    "E_INCOMPLETE": IPFSPinningError,
    "E_IO": IPFSConnectionError,
    "E_NO_NODE": IPFSConnectionError,
    "E_NETWORK": IPFSConnectionError,
    "E_UNAVAILABLE": IPFSConnectionError,
}

# Kinds as the table of codes has them.
_BY_KIND: dict[str, type[IPFSError]] = {
    "NoQuorum": IPFSConnectionError,
    "NotFound": IPFSContentNotFoundError,
    "Timeout": IPFSTimeoutError,
    "Usage": IPFSValidationError,
}

# A running node may be older than this package and send no reason. Only its hint then identifies a nonexistent path.
_NO_SUCH_PATH_HINTS = ("`ls` lists the entries", "`ls` shows what is there", "ipfs-kit ls shows what is there")


def of_native(error: _native.NodeError) -> IPFSError:
    """The same failure as one of the classes above."""
    message, code, kind, hint, recoverable, reason = error.args
    if reason is None and code == "E_NOT_FOUND" and hint in _NO_SUCH_PATH_HINTS:
        reason = "no_such_path"
    found = _BY_CODE.get(code) or _BY_KIND.get(kind) or IPFSError
    return found(message, code, in_calls(hint) if hint else None, recoverable, reason)


def in_calls(hint: str) -> str:
    """A node's hint with the operations that it names as they are called on a kit."""
    return re.sub(r"`([a-z.]+)(?: ([^`]+))?`", _call, hint)


def _call(named: re.Match[str]) -> str:
    from .names import TABLE

    operation, given = named[1], (named[2] or "").split()
    if operation not in _native.operations():
        return named[0]
    name = operation.replace(".", "_")
    method = f"ipfs_{name}" if f"ipfs_{name}" in TABLE else name
    pairs = (word.rpartition("=") for word in given)
    return f"{method}({', '.join(f'{key}{equals}{value!r}' for key, equals, value in pairs)})"


class Result(dict[str, Any]):
    """The answer to a request: ``success``, ``operation``, ``timestamp``, ``correlation_id``, and what was asked for or
    ``error``, ``error_type``, ``recoverable``, ``code``, ``hint`` and ``reason``.

    Who reads from a failure what only a success has, hears why it failed.
    """

    def __missing__(self, key: str) -> Any:
        if self.get("success", True):
            raise KeyError(key)
        raise KeyError(f"{key}: {self['operation']} failed: {self['error']} ({self['code']})")

    @classmethod
    def begun(cls, operation: str, correlation_id: str | None) -> Result:
        """One that has no outcome yet."""
        return cls(
            success=False,
            operation=operation,
            timestamp=time.time(),
            correlation_id=correlation_id or uuid.uuid4().hex,
        )

    def succeeded(self, answer: Any) -> Result:
        """With what was asked for."""
        self.update(answer if isinstance(answer, dict) else {"data": answer})
        self["success"] = True
        return self

    def failed(self, error: IPFSError) -> Result:
        """With the reason."""
        self.update(
            success=False,
            error=error.message,
            error_type=error.error_type,
            recoverable=error.recoverable,
            code=error.code,
            hint=error.hint,
            reason=error.reason,
        )
        return self
