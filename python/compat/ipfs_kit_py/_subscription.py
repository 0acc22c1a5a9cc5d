"""Receives pubsub messages through ``ipfs-kit pubsub sub``.

The operation ``pubsub.sub`` returns a single message, so calling it in a loop would lose those in between.
"""

import base64
import json
import logging
import subprocess
import threading
import weakref
from collections.abc import Callable
from typing import Any

from ipfs_kit import IPFSError, daemon

_log = logging.getLogger("ipfs_kit_py")


class Subscription:
    """The command's process, and the thread that reads its output. It ends when it is garbage-collected."""

    def __init__(self, arguments: list[str], handler: Callable[[dict[str, Any]], object]) -> None:
        self._handler = handler
        self._process = subprocess.Popen(
            [daemon.program(), "--output", "ndjson", "--quiet", *arguments],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=daemon.environment(),
            text=True,
        )
        self._cancelled = threading.Event()
        # Also runs when the interpreter exits.
        self.cancel: Callable[[], object] = weakref.finalize(self, _kill, self._process, self._cancelled)

    def start(self, is_subscribed: Callable[[], bool]) -> None:
        """Waits until the node has subscribed, and then delivers messages."""

        def is_active() -> bool:
            if self._process.poll() is not None:
                raise _failure(self._process)
            return is_subscribed()

        try:
            daemon.wait_until(is_active, daemon.START_WITHIN, "the node did not subscribe")
        except BaseException:
            self.cancel()
            with self._process:
                raise
        threading.Thread(target=_deliver, args=(self._process, self._handler, self._cancelled), daemon=True).start()


def _kill(process: subprocess.Popen[str], cancelled: threading.Event) -> None:
    cancelled.set()
    process.kill()
    process.wait()


def _failure(process: subprocess.Popen[str]) -> IPFSError:
    return daemon.failure_in(process.stderr.read() if process.stderr else "", "ipfs-kit pubsub sub failed")


def _deliver(
    process: subprocess.Popen[str], handler: Callable[[dict[str, Any]], object], cancelled: threading.Event
) -> None:
    with process:
        for line in process.stdout or ():
            if cancelled.is_set():
                return
            message = json.loads(line)
            try:
                handler({**message, "data": base64.b64decode(message["data"])})
            except Exception:  # noqa: BLE001 - it is logged, and later messages are still delivered
                _log.exception("a pubsub handler failed")
        if not cancelled.is_set():
            _log.error("a pubsub subscription has ended: %s", _failure(process))
