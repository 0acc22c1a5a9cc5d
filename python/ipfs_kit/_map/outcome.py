"""Reads a task's results, or the reason for its failure. Both come from other machines."""

from __future__ import annotations

import json
import linecache
import re
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

from ..errors import IPFSError
from . import job

if TYPE_CHECKING:
    from ..kit import ipfs_kit

#: Results that are downloaded concurrently.
READERS = 8
#: How much of the end of a log an error shows.
LOG_CHARACTERS, LOG_LINES = 16_384, 200


def _items(kit: ipfs_kit, task: int) -> Iterator[dict[str, Any]]:
    start = 0
    while start is not None:
        page = kit.ask("task.items", {"id": task, "from": start})
        yield from page["items"]
        start = page["next"]


def _describe(kit: ipfs_kit, task: int, item: dict[str, Any]) -> str:
    numbers = f"task {task}, item {item['item']}, node {item['node']}"
    try:
        paths = json.loads(kit.read(kit.ask("task.items", {"id": task})["list"]))
    except IPFSError:
        return numbers
    return f"{paths[item['item']]} ({numbers})"


def results(kit: ipfs_kit, task: int, limit: int, allow_pickle: bool, checkpoint: Callable[[], None]) -> list[Any]:
    """The values of all items, in order. Nothing is parsed unless all of them fit in ``limit`` bytes."""
    lock, abandoned, total = threading.Lock(), threading.Event(), 0

    def download(item: dict[str, Any]) -> bytes:
        nonlocal total
        if item["result"] is None:
            raise IPFSError("the job stored none", "E_TASK")
        pieces = []
        with kit.stream(f"{item['result']}/{job.RESULT}") as stream:
            for piece in stream:
                with lock:
                    total += len(piece)
                if total > limit:
                    hint = "return less data, or raise max_result_size"
                    raise IPFSError(f"the results exceed {limit} bytes in total", "E_TOO_LARGE", hint)
                if abandoned.is_set():
                    break
                pieces.append(piece)
        return b"".join(pieces)

    items = list(_items(kit, task))
    values: list[Any] = []
    pool = ThreadPoolExecutor(READERS)
    try:
        for data in pool.map(download, items):
            checkpoint()
            values.append(data)
    except IPFSError as error:
        message = f"cannot read the result for {_describe(kit, task, items[len(values)])}: {error.message}"
        raise type(error)(message, error.code, error.hint, error.recoverable, error.reason) from None
    finally:
        abandoned.set()
        pool.shutdown(wait=False, cancel_futures=True)
    for at, item in enumerate(items):
        try:
            values[at] = job.decode(values[at], allow_pickle)
        except Exception as error:
            raise IPFSError(f"cannot parse the result for {_describe(kit, task, item)}", "E_TASK") from error
    return values


def failure(kit: ipfs_kit, status: dict[str, Any], source_files: set[str]) -> IPFSError:
    """The error for a task that has a failed item, or that was cancelled or has expired."""
    task = status["id"]
    item = next((item for item in _items(kit, task) if item["state"] == "failed"), None)
    if item is None:
        reason = f": {status['failure']['reason']}" if status["failure"] else ""
        return IPFSError(f"task {task} ended in the state {status['state']}{reason}", "E_TASK")
    log = "\n".join(_with_source(_log_tail(kit, task, item["item"]), source_files))
    message = f"the function failed on {_describe(kit, task, item)}: {item['failure']['reason']}\n\n{log}".rstrip()
    hint = "pass memory=, disk=, time= or limits=" if item["failure"]["class"] == "resource" else None
    # Control characters could rewrite the caller's terminal.
    return IPFSError(re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", "\ufffd", message), "E_TASK", hint)


def _log_tail(kit: ipfs_kit, task: int, item: int) -> str:
    text, request = "", {"id": task, "item": item}
    while request is not None:
        try:
            part = kit.ask("task.logs", request)
        except IPFSError as error:
            return f"the log is unavailable: {error.message}"
        if part.get("lost"):
            return f"the log is unavailable: {part['lost']}"
        text, request = (text + part["text"])[-LOG_CHARACTERS:], part["next"]
    return text


def _with_source(log: str, source_files: set[str]) -> Iterator[str]:
    """Adds source lines, which the worker lacks, to a traceback. Only the files of the pickled code are read."""
    lines = log.splitlines()[-LOG_LINES:]
    for line, following in zip(lines, [*lines[1:], ""], strict=False):
        yield line
        frame = re.match(r'  File "(.+)", line ([0-9]{1,9}), in ', line)
        if frame and frame[1] in source_files and not following.startswith("    "):
            source = linecache.getline(frame[1], int(frame[2])).strip()
            if source:
                yield f"    {source}"
