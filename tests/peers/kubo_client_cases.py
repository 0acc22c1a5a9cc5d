"""The cases of kubo_client.sh. Those here run kubo_client.mjs against one server, with a second Kubo as its peer."""

import argparse
import shutil
import subprocess
import sys
from pathlib import Path

from kubo_client_uploads import CASES
from kubo_nodes import kubo_rpc, own_rpc, parser_of, stopped_kubo
from swarm_runner import run

SCRIPT_TIMEOUT_SECONDS = 600


def run_script(network, rpc, token=""):
    peer = kubo_rpc(stopped_kubo(network))
    # Node.js resolves imports from the script's own directory.
    directory = network.path()
    directory.mkdir()
    (directory / "node_modules").symlink_to(network.options.modules)
    script = shutil.copy(Path(__file__).with_name("kubo_client.mjs"), directory)
    command = ["node", script, *(f"http://127.0.0.1:{server.port}" for server in (rpc, peer))]
    environment = {**rpc.node.environment, "ADMIN_TOKEN": token}
    subprocess.run(command, env=environment, timeout=SCRIPT_TIMEOUT_SECONDS, check=True)
    # The script ends with `stop`.
    assert rpc.node.process.wait(SCRIPT_TIMEOUT_SECONDS) == 0


def against_kubo(network):
    run_script(network, kubo_rpc(stopped_kubo(network)))


def against_ipfs_kit(network):
    rpc = own_rpc(network)
    run_script(network, rpc, (rpc.node.directory / "api.token").read_text().strip())


if __name__ == "__main__":
    parser = parser_of("kubo_client.sh")
    parser.add_argument("--modules", required=True, type=Path, help=argparse.SUPPRESS)
    sys.exit(run(parser, [against_kubo, against_ipfs_kit, *CASES]))
