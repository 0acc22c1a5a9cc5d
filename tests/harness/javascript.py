"""Runs the Node.js scripts of tests/peers with cached npm packages."""

import json
import select
import shutil
import subprocess
from pathlib import Path
from typing import Any

from harness.nodes import TIMEOUT_SECONDS, SetupError


def node_command(script: str, modules: Path, directory: Path) -> list[str]:
    # Node.js resolves imports from the script's own directory, and ignores NODE_PATH for them.
    directory.mkdir()
    (directory / "node_modules").symlink_to(modules)
    return ["node", str(shutil.copy(Path(__file__).parents[1] / "peers" / script, directory))]


class Script:
    """A process that answers each line of JSON with another."""

    def __init__(self, command: list[str]) -> None:
        self.name = Path(command[1]).name
        self.process: Any = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def stop(self) -> None:
        if not self.process.stdout.closed:
            self.process.kill()
            self.process.communicate()

    def call(self, command: str, *arguments: object) -> Any:
        self.process.stdin.write(json.dumps([command, *arguments], default=str).encode() + b"\n")
        self.process.stdin.flush()
        if not select.select([self.process.stdout], [], [], TIMEOUT_SECONDS)[0]:
            raise SetupError(f"{self.name} did not finish {command} within {TIMEOUT_SECONDS} s")
        answer = json.loads(self.process.stdout.readline() or '{"error": "the process exited"}')
        if "error" in answer:
            raise SetupError(f"{self.name}: {command}: {answer['error']}")
        return answer["result"]
