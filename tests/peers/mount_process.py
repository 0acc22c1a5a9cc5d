"""A running `ipfs-kit mount`, for mount.sh and benches/data_sets.sh."""

import json
import signal
import subprocess

from harness.nodes import Node, SetupError
from harness.runner import Network


class Mount:
    """Mounts on a new directory, and unmounts at the end of the case."""

    def __init__(self, network: Network, node: Node, *arguments: object) -> None:
        self.path, self._log = network.path(), network.path()
        self.path.mkdir()
        command = [*node.command, "--output", "json", "mount", *map(str, arguments), self.path]
        with self._log.open("wb") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, env=node.environment)
        network.callback(self.stop)
        text = b""
        while not text.rstrip().endswith(b"}"):
            if not (line := self.process.stdout.readline()):
                raise SetupError(f"the mount failed: {self.log()}")
            text += line
        self.info = json.loads(text)

    def log(self):
        return self._log.read_text()

    def stop(self):
        """Presses Ctrl-C, and returns the exit status."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(30)
