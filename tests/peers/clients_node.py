"""What the tests of clients.sh share: a temporary directory, a standalone node with a gateway, and checks."""

import json
import os
import signal
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

from harness.nodes import IpfsKit, variables


class Gateway(IpfsKit):
    def up(self, api=None, **settings):
        """Starts the node. `api` has `api.*` settings, and the other keywords are `gateway.*` settings."""
        settings |= {"listen": "127.0.0.1:0", "access_log": "true"}
        super().up(**variables("gateway", settings), **variables("api", api or {}), IPFS_KIT_LOG_FORMAT="json")
        self.port = self.port_of("gateway")

    def add(self, files):
        """Adds a directory, given as bytes by path, and returns its CID."""
        tree = Path(tempfile.mkdtemp(dir=self.directory.parent))
        for name, content in files.items():
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tree / name).write_bytes(content)
        return self.json("add", tree)["root"]

    def logged(self, message):
        """Returns the fields of the log events with this message."""
        # The last item is empty, or a line that is still being written.
        lines = self.log.read_text().split("\n")[:-1]
        events = (json.loads(line)["fields"] for line in lines if line.startswith("{"))
        return [fields for fields in events if fields.get("message") == message]


@contextmanager
def workspace(program):
    """Yields a temporary directory, and a node in it that is not started yet."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    # The caller's proxy must not get the clients' requests either.
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    with tempfile.TemporaryDirectory() as work:
        node = Gateway(program, Path(work) / "node", "--api", "127.0.0.1:0", "--listen", "127.0.0.1:0")
        try:
            yield Path(work), node
        except BaseException:
            print(node.log_tail(), file=sys.stderr)
            raise
        finally:
            node.stop()


def expect(title, actual, expected):
    if actual != expected:
        sys.exit(f"{title}: expected {expected!r:.2000}, got {actual!r:.2000}")
    print(f"        {title}", flush=True)
