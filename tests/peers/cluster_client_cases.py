"""The cases of cluster_client.sh. Each runs cluster_client.mjs against one node, which requires a token."""

import subprocess
import sys
from pathlib import Path

from cluster_nodes import Member, own_cluster
from harness.runner import parser_of, run

SCRIPT_TIMEOUT_SECONDS = 300


def run_script(network, member, peers):
    member.stop()
    member.environment["IPFS_KIT_CLUSTER_API_REQUIRE_TOKEN"] = "true"
    member.up()
    car = network.path()
    root = member.add(network.file(300_000))
    car.write_bytes(member.run("dag", "export", root))
    member.run("pin", "rm", root)
    script = Path(__file__).with_name("cluster_client.mjs")
    arguments = [network.options.client, f"http://127.0.0.1:{member.rest.port}", str(peers), car, root]
    environment = member.environment | {"TOKEN": member.token()}
    subprocess.run(["node", script, *arguments], env=environment, timeout=SCRIPT_TIMEOUT_SECONDS, check=True)


def on_a_cluster(network):
    members = own_cluster(network, ["master", "worker", "worker"])
    run_script(network, members[1], len(members))


def on_a_standalone_node(network):
    run_script(network, Member(network), 1)


if __name__ == "__main__":
    sys.exit(run(parser_of("cluster_client.sh", "--client"), [on_a_cluster, on_a_standalone_node]))
