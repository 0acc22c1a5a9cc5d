"""Calls the function on a worker, and defines the format of its result.

This file is sent with every task, so it may import only the standard library and cloudpickle.
"""

from __future__ import annotations

import base64
import collections
import contextlib
import json
import os
import pickle
import signal
import sys
import traceback
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

#: The bundle's name in ``inputs/``.
BUNDLE = ".ipfs-kit-map.zip"
#: The pickled function's name in the bundle.
FUNCTION = "function.pickle"
#: The result's name in ``output/``.
RESULT = "result"

_DECODERS: dict[str, Callable[[Any], Any]] = {
    "bytes": base64.b64decode,
    "tuple": tuple,
    "set": set,
    "frozenset": frozenset,
    "dict": dict,
    "defaultdict": dict,
    "Counter": lambda pairs: collections.Counter(dict(pairs)),
}


def decode(data: bytes, allow_pickle: bool) -> Any:
    """Parses a result. The caller chooses the format, so a worker cannot cause unpickling."""
    return pickle.loads(data) if allow_pickle else json.loads(data, object_pairs_hook=_untag)


def _untag(pairs: list[tuple[str, Any]]) -> Any:
    [(tag, value)] = pairs
    return _DECODERS[tag](value)


def _encode(value: Any, allow_pickle: bool) -> bytes:
    if allow_pickle:
        import cloudpickle

        return cloudpickle.dumps(value)
    return json.dumps(_tag(value), separators=(",", ":")).encode()


def _tag(value: Any) -> Any:
    """Writes the types that JSON lacks as ``{type: contents}``. Subclasses are rejected, not silently converted."""
    kind = type(value)
    if value is None or kind in (bool, int, float, str):
        return value
    if kind is list:
        return [_tag(item) for item in value]
    if kind is bytes:
        return {"bytes": base64.b64encode(value).decode()}
    if kind in (tuple, set, frozenset):
        return {kind.__name__: [_tag(item) for item in value]}
    if kind in (dict, collections.defaultdict, collections.Counter):
        return {kind.__name__: [[_tag(key), _tag(item)] for key, item in value.items()]}
    numpy = sys.modules.get("numpy")
    if numpy and isinstance(value, numpy.generic) and value.dtype.kind in "biuf" and value.itemsize <= 8:
        return value.item()
    raise TypeError(
        f"the result contains a {kind.__module__}.{kind.__qualname__}; "
        "return plain data, or pass allow_pickle=True if you trust the workers"
    )


def _load(bundle: Path) -> Callable[[Path], Any]:
    try:
        with zipfile.ZipFile(bundle) as archive:
            return pickle.loads(archive.read(FUNCTION))
    except ModuleNotFoundError as error:
        raise ModuleNotFoundError(
            f"{error}; install it on the workers, or send it with cloudpickle.register_pickle_by_value(module)"
        ) from None


def _call(directory: Path, allow_pickle: bool) -> None:
    bundle = directory / "inputs" / BUNDLE
    [path] = (path for path in bundle.parent.rglob("*") if path.is_file() and path != bundle)
    os.chdir(directory / "scratch")
    function = _load(bundle)
    value = function(path)
    partial = directory / "output" / "partial"
    partial.write_bytes(_encode(value, allow_pickle))
    partial.rename(partial.with_name(RESULT))


def main(allow_pickle: bool) -> None:
    """Calls the function in a child process, so that the job fails if the function exits with status 0."""
    directory = Path.cwd()
    child = os.fork()
    if child == 0:
        status = 1
        try:
            _call(directory, allow_pickle)
            status = 0
        except BaseException as error:  # noqa: BLE001 - SystemExit is a failure too.
            frames = error.__traceback__
            while frames and frames.tb_frame.f_globals is globals():
                frames = frames.tb_next
            traceback.print_exception(type(error), error, frames, file=sys.__stderr__)
        finally:
            # Threads that the function left running must not delay the job.
            os._exit(status)
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    if status < 0:
        # The signal decides whether the node retries the item. SIGKILL has no handler to reset.
        with contextlib.suppress(OSError):
            signal.signal(-status, signal.SIG_DFL)
        signal.raise_signal(-status)
    if status == 0 and not (directory / "output" / RESULT).exists():
        sys.exit("the function exited the process without returning a result")
    sys.exit(status)
