"""Requests to the node on background threads, with retries and detection of stalls."""

import contextlib
import queue
import threading
import time
from collections.abc import Callable
from concurrent import futures
from typing import Any

from .._nodes import Nodes
from .._tree import Tree
from ..errors import IPFSContentNotFoundError, IPFSError, IPFSMissingBlockError, IPFSTimeoutError, IPFSValidationError
from ..kit import ipfs_kit

#: Longer ranges take several requests, so that a slow transfer shows progress.
REQUEST_BYTES_MAX = 8 << 20
#: Seconds before each repetition of a request that failed with a transient error.
RETRY_DELAYS = (0.1, 0.5, 2.0)
THREADS = 8


def malformed(what: str, problem: str) -> IPFSValidationError:
    """The error for content that is not in the expected format."""
    return IPFSValidationError(f"{what}: {problem}", "E_CONTENT")


def kit_of(given: Any) -> ipfs_kit:
    """Accepts a kit or an ``IPFSSimpleAPI``. ``None`` is the kit of ``ipfskit://files/``."""
    if given is None:
        return Nodes({}, None).primary()
    return getattr(given, "kit", given)


class Reader(contextlib.AbstractContextManager["Reader"]):
    """A pool of threads that read from one node.

    They are daemon threads, unlike those of ``ThreadPoolExecutor``, so a stalled request cannot keep the process from
    exiting.
    """

    def __init__(self, kit: ipfs_kit, timeout: float, threads: int = THREADS) -> None:
        self.kit = kit
        self.tree = Tree(lambda: kit, IPFSMissingBlockError)
        self._timeout = timeout
        self._threads = threads
        self._started = 0
        self._tasks: queue.SimpleQueue[tuple[futures.Future[Any], Callable[[], Any]] | None] = queue.SimpleQueue()
        self._responses = 0
        self._is_closed = False

    def __exit__(self, *_: object) -> None:
        self._is_closed = True
        for _thread in range(self._started):
            self._tasks.put(None)

    def submit[T](self, work: Callable[[], T]) -> futures.Future[T]:
        """Queues a task. Tasks start in the order of submission."""
        future: futures.Future[T] = futures.Future()
        self._tasks.put((future, work))
        if self._started < self._threads:
            self._started += 1
            threading.Thread(target=self._serve, name="ipfs-kit-data", daemon=True).start()
        return future

    def wait[T](self, future: futures.Future[T]) -> T:
        """The task's result. Raises if no request of this pool completes within the timeout."""
        while not future.done():
            responses = self._responses
            if not futures.wait([future], self._timeout).done and responses == self._responses:
                message = f"the node has delivered no data for {self._timeout:g} s"
                raise IPFSTimeoutError(message, "E_TIMEOUT", "check the node and its peers, or raise `timeout`", True)
        return future.result()

    def run[T](self, work: Callable[[], T]) -> T:
        """Runs one task under the timeout."""
        return self.wait(self.submit(work))

    def read(self, path: str, start: int, end: int) -> bytes:
        """Exactly these bytes of a file. Call it from a task."""
        starts = range(start, end, REQUEST_BYTES_MAX)
        return b"".join([self._read(path, at, min(end - at, REQUEST_BYTES_MAX)) for at in starts])

    def ask(self, operation: str, request: dict[str, Any]) -> Any:
        """Runs an operation that changes nothing. Call it from a task."""
        return self._request(lambda: self.kit.ask(operation, request))

    def _read(self, path: str, offset: int, length: int) -> bytes:
        data = self._request(lambda: self.kit.read(path, offset, length))
        if len(data) != length:
            raise malformed(path, f"expected {length} bytes at offset {offset}, but it has {len(data)}")
        return data

    def _request[T](self, send: Callable[[], T]) -> T:
        delays = iter(RETRY_DELAYS)
        while not self._is_closed:
            try:
                response = send()
            except IPFSContentNotFoundError as error:
                if error.reason == "no_such_path":
                    raise
                # Not a FileNotFoundError, which callers tend to answer by skipping the sample.
                raise IPFSMissingBlockError(
                    error.message, error.code, error.hint, error.recoverable, error.reason
                ) from None
            except IPFSError as error:
                delay = next(delays, None)
                if delay is None or not (error.recoverable or isinstance(error, ConnectionError)):
                    raise
                time.sleep(delay)
            else:
                self._responses += 1
                return response
        raise futures.CancelledError

    def _serve(self) -> None:
        while (task := self._tasks.get()) is not None and not self._is_closed:
            try:
                task[0].set_result(task[1]())
            except BaseException as error:  # noqa: BLE001 - `wait` raises it
                task[0].set_exception(error)
            # An idle thread must not keep the last result in memory.
            del task
