"""Calls the function on a worker, and defines the format of its result.

This file is sent with every task, so it may import only the standard library and cloudpickle.
"""

import base64
import collections
import contextlib
import functools
import json
import os
import pickle
import signal
import sys
import threading
import zipimport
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


def _load(pickled: bytes) -> Callable[[Path], Any]:
    try:
        return pickle.loads(pickled)
    except ModuleNotFoundError as error:
        raise ModuleNotFoundError(
            f"{error}; install it on the workers, or send it with cloudpickle.register_pickle_by_value(module)"
        ) from None


def _call(directory: str, pickled: bytes, allow_pickle: bool) -> int:
    """Calls the function on the job's file, and returns an exit status."""
    try:
        files = (f"{parent}/{name}" for parent, _, names in os.walk(f"{directory}/inputs") for name in names)
        [path] = (file for file in files if file != f"{directory}/inputs/{BUNDLE}")
        os.chdir(f"{directory}/scratch")
        data = _encode(_load(pickled)(Path(path)), allow_pickle)
        with open(f"{directory}/output/partial", "wb") as file:
            file.write(data)
        os.rename(f"{directory}/output/partial", f"{directory}/output/{RESULT}")
    except BaseException as error:  # noqa: BLE001 - SystemExit is a failure too.
        import traceback

        frames = error.__traceback__
        while frames and frames.tb_frame.f_globals is globals():
            frames = frames.tb_next
        traceback.print_exception(type(error), error, frames, file=sys.__stderr__)
        return 1
    return 0


def _is_reusable(process: int) -> bool:
    """Whether a call has left nothing behind that would disturb the next."""
    try:
        os.waitpid(-1, os.WNOHANG)
    except ChildProcessError:
        is_open = not (sys.stdout.closed or sys.stderr.closed)
        return is_open and os.getpid() == process and threading.active_count() == 1
    return False


def _start(call: Callable[[], int], reuse_process: bool) -> int:
    """Calls the function in a child process, so that the job fails if the function exits with status 0."""
    if child := os.fork():
        return child
    status, process = 1, os.getpid()
    try:
        os.setpgid(0, 0)
        while (status := call()) == 0 and reuse_process and _is_reusable(process):
            signal.raise_signal(signal.SIGSTOP)
    finally:
        # Threads that the function left running must not delay the job.
        os._exit(status)


def _finish(child: int, result: str) -> bool:
    """Waits for the result, and exits if there is none. Returns whether the child waits for the next job."""
    while os.WIFSTOPPED(change := os.waitpid(child, os.WUNTRACED)[1]):
        if os.path.exists(result):
            return True
    status = os.waitstatus_to_exitcode(change)
    if status < 0:
        # The signal decides whether the node retries the item. SIGKILL has no handler to reset.
        with contextlib.suppress(OSError):
            signal.signal(-status, signal.SIG_DFL)
        signal.raise_signal(-status)
    if status == 0 and not os.path.exists(result):
        sys.exit("the function exited the process without returning a result")
    if status == 0:
        try:
            os.killpg(child, 0)
        except ProcessLookupError:
            return False
    # The worker kills the processes that are left.
    os._exit(status)


def main(allow_pickle: bool, reuse_process: bool) -> None:
    """Runs the jobs of a batch, if the worker offers that. The function is unpickled again for each."""
    import cloudpickle  # noqa: F401 - every child needs it

    directory, repeat = os.getcwd(), os.environ.pop("JOB_REPEAT_FILE", None)
    pickled = zipimport.zipimporter(f"{directory}/inputs/{BUNDLE}").get_data(FUNCTION)
    call = functools.partial(_call, directory, pickled, allow_pickle)
    child = _start(call, reuse_process and repeat is not None)
    while True:
        is_waiting = _finish(child, f"{directory}/output/{RESULT}")
        if repeat is None:
            return
        os.close(os.open(repeat, os.O_CREAT))
        signal.raise_signal(signal.SIGSTOP)
        if is_waiting:
            os.kill(child, signal.SIGCONT)
        else:
            child = _start(call, reuse_process)
