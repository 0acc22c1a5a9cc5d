"""Cases of kubo_client.sh: real clients upload a directory tree to a cluster, and notice a stream that fails."""

import io
import os
import subprocess
import tarfile
from pathlib import Path
from unittest import TestCase

import ipfshttpclient
import requests
from cluster_nodes import Member, own_cluster
from harness.javascript import node_command
from harness.nodes import TIMEOUT_SECONDS
from harness.runner import Network
from kubo_nodes import Rpc, kubo_rpc, stopped_kubo

# `requests` would send loopback traffic to a configured proxy.
os.environ["no_proxy"] = "*"


def javascript(network: Network, rpc: Rpc, action: str, subject: object) -> str:
    command = node_command("kubo_client_uploads.mjs", network.options.modules, network.path())
    command += [f"http://127.0.0.1:{rpc.port}", action, str(subject)]
    return subprocess.check_output(command, env=rpc.node.environment, timeout=2 * TIMEOUT_SECONDS, text=True).strip()


def python(rpc: Rpc) -> ipfshttpclient.Client:
    # `connect` refuses every version of Kubo since 0.9.
    return ipfshttpclient.Client(f"{rpc.multiaddr}/http")


def serve_rpc(member: Member) -> Rpc:
    """Restarts a node with the RPC API, and with a short search for missing blocks."""
    member.stop()
    member.environment["IPFS_KIT_KUBO_LISTEN"] = "127.0.0.1:0"
    return Rpc(member, member.up(timeout="1s").port_of("kubo"))


def files_in(tree: Path) -> dict[str, bytes]:
    return {str(path.relative_to(tree)): path.read_bytes() for path in tree.rglob("*") if path.is_file()}


def download(rpc: Rpc, root: str) -> dict[str, bytes]:
    status, body = rpc.post("get", root)
    assert status == 200, body
    with tarfile.open(fileobj=io.BytesIO(body)) as tar:
        return {entry.name.partition("/")[2]: tar.extractfile(entry).read() for entry in tar if entry.isfile()}


def trees_get_kubos_root_and_outlive_a_holder(network: Network) -> None:
    kubo = kubo_rpc(stopped_kubo(network))
    servers = [serve_rpc(member) for member in own_cluster(network, ["master"] * 3)]
    first = servers[0]
    # A different tree for each client, so that no upload supplies the blocks of another.
    trees = [Path(__file__).parents[2] / "src" / name for name in ("api", "cli", "store")]

    def upload(rpc: Rpc) -> list[str]:
        return [python(rpc).add(trees[0], recursive=True)[-1]["Hash"], javascript(network, rpc, "add", trees[1])]

    roots = upload(first)
    assert roots == upload(kubo), roots
    by_size = sorted(files_in(trees[2]).items(), key=lambda file: len(file[1]))
    parts = [("file", (f"d/{name}", content)) for name, content in by_size]
    url = f"http://127.0.0.1:{first.node.rest.port}/add?stream-channels=false"
    roots.append(requests.post(url, files=parts, timeout=TIMEOUT_SECONDS).json()[-1]["cid"])
    assert roots[2] == kubo.node.text("add", "-rQH", trees[2]), roots

    for root in roots:
        holders = [replica["node"] for replica in first.node.json("pin", "status", root)["replicas"]]
        assert first.node.json("status")["node"] in holders, holders
    first.node.kill()
    for survivor in servers[1:]:
        for root, tree in zip(roots, trees, strict=True):
            assert download(survivor, root) == files_in(tree), tree


def clients_notice_a_late_error(network: Network) -> None:
    kubo, rpc = stopped_kubo(network), serve_rpc(Member(network))
    client, check = python(rpc), TestCase()
    # A file without its last block.
    root = kubo.text("add", "-Q", "--cid-version=1", "--chunker=size-1048576", network.file(6 << 20))
    for cid in [root, *kubo.text("refs", root).split()[:-1]]:
        assert rpc.post("block/put", data=kubo.run("block", "get", cid))[0] == 200

    javascript(network, rpc, "fail", root)
    check.assertRaises(requests.exceptions.ChunkedEncodingError, client.cat, root)
    pinned = client.add_bytes(b"pinned")
    with check.assertRaisesRegex(ipfshttpclient.exceptions.PartialErrorResponse, "not pinned"):
        client.pin.ls(pinned, root, opts={"stream": "true"})
    for command in (["cat"], ["dag", "export"], ["get", "-o", network.path()]):
        message = kubo.error("--api", rpc.multiaddr, *command, root)
        assert "is not stored locally" in message, (command, message)


CASES = [trees_get_kubos_root_and_outlive_a_holder, clients_notice_a_late_error]
