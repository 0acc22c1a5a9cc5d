"""Small writes through a worker of three masters and two workers, with the default replicas."""

import json
import os
import socket
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from compare_report import Row
from harness.nodes import IpfsKit, listen_options, wait_for
from harness.runner import Network

FORM = b'--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n%b\r\n--b--\r\n'
HEAD = b"POST %b HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: multipart/form-data; boundary=b\r\n"


def start(network: Network, program: Path) -> IpfsKit:
    """Returns the last worker."""
    nodes: list[IpfsKit] = []
    for number, role in enumerate(["master"] * 3 + ["worker"] * 2):
        options = nodes[0].join_options(role) if nodes else ["--role", role]
        node = network.keep(IpfsKit(program, network.path(), "--name", f"{role}{number}", *listen_options(), *options))
        nodes.append(node.up(IPFS_KIT_KUBO_LISTEN="127.0.0.1:0", IPFS_KIT_CLUSTER_API_LISTEN="127.0.0.1:0"))
        wait_for("a node joins", node.has_joined)
    wait_for("three voters", lambda: json.dumps(nodes[0].json("node", "ls")).count('"voter"') == 3)
    return nodes[-1]


def rate(port: int, path: Callable[[], str], clients: int, each: int) -> float:
    """Requests per second, each with 4 KiB of new content. `http.client` would take as much CPU time as a node."""

    def client(_: int) -> None:
        with socket.create_connection(("127.0.0.1", port)) as connection, connection.makefile("rb") as responses:
            for _ in range(each):
                target = path().encode()
                body = b"" if target.startswith(b"/pins") else FORM % os.urandom(4096)
                connection.sendall(HEAD % target + b"Content-Length: %d\r\n\r\n%b" % (len(body), body))
                assert b" 200 " in (status := responses.readline()), status
                head = b"".join(iter(responses.readline, b"\r\n"))
                if b"content-length: " in head:
                    responses.read(int(head.split(b"content-length: ")[1].split()[0]))
                    continue
                while length := int(responses.readline(), 16):
                    responses.read(length + 2)
                assert (trailer := responses.readline()) == b"\r\n", trailer

    begun = time.monotonic()
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(client, range(clients)))
    return clients * each / (time.monotonic() - begun)


def add_rate(worker: IpfsKit, clients: int, each: int) -> float:
    return rate(worker.port_of("kubo"), lambda: "/api/v0/add", clients, each)


def writes(network: Network) -> Iterator[Row]:
    with Network(network.options) as inner:
        worker = start(inner, network.options.program)
        add_rate(worker, 1, 50)
        adds = add_rate(worker, 1, 500)
        path = "/api/v0/files/write?create=true&arg=/{}"
        files = rate(worker.port_of("kubo"), lambda: path.format(os.urandom(8).hex()), 1, 200)
        commits = rate(worker.port_of("cluster_api"), lambda: f"/pins/f01550008{os.urandom(8).hex()}", 1, 500)
        concurrent = add_rate(worker, 64, 100)
    yield Row("Adds, 1 client", "/s", adds, "Commits", commits)
    yield Row("File writes, 1 client", "/s", files, "Commits", commits)
    if network.options.before:
        before = add_rate(start(network, network.options.before), 64, 25)
        yield Row("Adds, 64 clients", "/s", concurrent, "The previous release", before)
    else:
        yield Row("Adds, 64 clients", "/s", concurrent, "1 client", adds)
