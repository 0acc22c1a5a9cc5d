"""Kubo and ipfs-kit as servers of the Kubo RPC API, for the kubo_*.sh scripts."""

import http.client
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from urllib.parse import urlencode

from harness.nodes import TIMEOUT_SECONDS, KuboPeer, OwnPeer

BOUNDARY = "kubo-tests-5f1c9a7e3b2d4068"
EMPTY_DIRECTORY = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"


class Rpc:
    """The RPC API of a running node."""

    def __init__(self, node, port, headers=()):
        self.node, self.port, self.headers = node, port, dict(headers)
        self.multiaddr = f"/ip4/127.0.0.1/tcp/{port}"

    def with_token(self, token):
        return Rpc(self.node, self.port, {"Authorization": f"Bearer {token}"})

    def post(self, command, *arguments, data=None, **options):
        """Returns the status and the body. `data` is sent as the command's file."""
        pairs = [("arg", argument) for argument in arguments]
        pairs += [(name.replace("_", "-"), str(value).lower()) for name, value in options.items()]
        body, headers = None, {}
        if data is not None:
            head = f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="file"; filename=""\r\n'
            head += "Content-Type: application/octet-stream\r\n\r\n"
            body = head.encode() + data + f"\r\n--{BOUNDARY}--\r\n".encode()
            headers = {"Content-Type": f"multipart/form-data; boundary={BOUNDARY}"}
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_SECONDS)) as connection:
            # A server that refuses an upload responds and closes without reading the rest.
            with suppress(BrokenPipeError, ConnectionResetError):
                connection.request("POST", f"/api/v0/{command}?{urlencode(pairs)}", body, headers | self.headers)
            response = connection.getresponse()
            return response.status, response.read()


def stopped_kubo(network):
    """A new repository without pins; `ipfs init` pins the empty directory."""
    kubo = network.keep(KuboPeer(network.options.kubo, network.path()))
    kubo.run("pin", "rm", EMPTY_DIRECTORY, check=False)
    return kubo


def kubo_rpc(kubo):
    """Starts the daemon of a stopped Kubo."""
    kubo.up()
    return Rpc(kubo, int((kubo.directory / "api").read_text().rpartition("/")[2]))


def own_rpc(network, *init):
    own = network.keep(OwnPeer(network.options.program, network.path(), *init))
    own.environment["IPFS_KIT_KUBO_LISTEN"] = "127.0.0.1:0"
    return Rpc(own, own.up(bootstrap=None).port_of("kubo"))


def on_both(network, work):
    """Runs `work(rpc)` against a new Kubo and a new ipfs-kit at once, and returns the results in that order."""
    servers = [kubo_rpc(stopped_kubo(network)), own_rpc(network)]
    with ThreadPoolExecutor(len(servers)) as pool:
        return list(pool.map(work, servers))
