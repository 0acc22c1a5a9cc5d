"""The cases of kubo_client.sh. Those here run kubo_client.mjs against one server, with a second Kubo as its peer."""

import subprocess
import sys

from harness.javascript import node_command
from harness.runner import parser_of, run
from kubo_client_uploads import CASES
from kubo_nodes import kubo_rpc, own_rpc, stopped_kubo

SCRIPT_TIMEOUT_SECONDS = 600


def run_script(network, rpc, token=""):
    peer = kubo_rpc(stopped_kubo(network))
    command = node_command("kubo_client.mjs", network.options.modules, network.path())
    command += [f"http://127.0.0.1:{server.port}" for server in (rpc, peer)]
    environment = {**rpc.node.environment, "ADMIN_TOKEN": token}
    subprocess.run(command, env=environment, timeout=SCRIPT_TIMEOUT_SECONDS, check=True)
    # The script ends with `stop`.
    assert rpc.node.process.wait(SCRIPT_TIMEOUT_SECONDS) == 0


def against_kubo(network):
    run_script(network, kubo_rpc(stopped_kubo(network)))


def against_ipfs_kit(network):
    rpc = own_rpc(network)
    run_script(network, rpc, rpc.node.token())


if __name__ == "__main__":
    sys.exit(run(parser_of("kubo_client.sh", "--kubo", "--modules"), [against_kubo, against_ipfs_kit, *CASES]))
