"""The cases of pinning_compliance.sh.

The suite exits with 0 whatever happens, and leaves a check that aborts out of its total. So only its JSON report counts.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

from harness.runner import parser_of, run
from pinning_nodes import cluster

CHECKS = 9
SUITE_TIMEOUT_SECONDS = 600


def run_guarded(directory, allowed_address, *arguments):
    """Runs Node.js, and returns its output and the targets that it tried to reach."""
    log = directory / "network.log"
    log.touch()
    environment = {"PATH": os.environ["PATH"], "ALLOWED_ADDRESS": allowed_address, "NETWORK_LOG": str(log)}
    preloads = [f"--require={Path(__file__).with_name(name)}" for name in ("pinning_guard.cjs", "pinning_util.cjs")]
    command = ["node", *preloads, *arguments]
    result = subprocess.run(
        command, cwd=directory, env=environment, capture_output=True, timeout=SUITE_TIMEOUT_SECONDS, check=False
    )
    return (result.stdout + result.stderr).decode(errors="replace"), set(log.read_text().splitlines())


def private_copy(network):
    """The suite writes its reports into its own directory, and would download the specification."""
    package, copy = network.options.package, network.path()
    shutil.copytree(package / "dist", copy / "dist")
    shutil.copy(package / "package.json", copy)
    (copy / "node_modules").symlink_to(package.parents[1])
    (copy / "dist/docs").mkdir()
    constants = copy / "dist/src/utils/constants.js"
    location = f"const specLocation = {json.dumps(str(network.options.specification.resolve()))};"
    text, count = re.subn(r"(?m)^const specLocation = .*$", lambda _: location, constants.read_text())
    assert count == 1, f"{constants} does not define specLocation"
    constants.write_text(text)
    return copy


def guard_refuses_other_addresses(network):
    directory = network.path()
    directory.mkdir()
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"
        script = f"fetch('http://{address}/', {{ signal: AbortSignal.timeout(30000) }})"
        output, targets = run_guarded(directory, "none", "--eval", script)
    assert f"the test does not allow {address}" in output, output
    assert targets == {address}


def check(network, service):
    copy = private_copy(network)
    output, targets = run_guarded(copy, service.address, "dist/src/index.js", "-s", service.url, service.token)
    assert targets == {service.address}, f"the suite tried to reach {targets}"
    file = copy / "dist/docs/127.0.0.1.json"
    assert file.exists(), f"the suite wrote no report:\n{output}"
    report = json.loads(file.read_text())
    assert report == {"total": CHECKS, "passed": CHECKS, "failed": 0, "success": True}, f"{report}\n{output}"


def compliance(network):
    """The suite pins content that does not exist, which a standalone node refuses."""
    check(network, cluster(network))


if __name__ == "__main__":
    parser = parser_of("pinning_compliance.sh", "--package", "--specification")
    sys.exit(run(parser, [guard_refuses_other_addresses, compliance]))
