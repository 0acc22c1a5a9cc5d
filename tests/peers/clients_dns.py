"""DNSLink from a name server. Run by clients.sh, in new network and mount namespaces, with the argument PROGRAM."""

import fcntl
import http.client
import socket
import struct
import subprocess
import sys
import threading
from contextlib import closing

from clients_node import expect, workspace
from harness.nodes import wait_for
from harness.skips import report_skip

SIOCSIFFLAGS, IFF_UP = 0x8914, 1
TXT, SERVFAIL, NXDOMAIN = 16, 2, 3


def serve(server, zone):
    """Answers queries from `zone`, which has a TTL and TXT records for each name, or None for a server failure."""
    while True:
        query, client = server.recvfrom(4096)
        labels, end = [], 12
        while length := query[end]:
            labels.append(query[end + 1 : end + 1 + length].decode().lower())
            end += 1 + length
        name = ".".join(labels)
        code = NXDOMAIN if name not in zone else SERVFAIL if zone[name] is None else 0
        ttl, texts = zone.get(name) or (0, [])
        header = query[:2] + struct.pack("!5H", 0x8580 | code, 1, len(texts), 0, 0)
        # 0xC00C points to the name in the question.
        answers = [struct.pack("!3HIHB", 0xC00C, TXT, 1, ttl, len(it) + 1, len(it)) + it.encode() for it in texts]
        server.sendto(header + query[12 : end + 5] + b"".join(answers), client)


def start_name_server(work, zone):
    server = socket.socket(type=socket.SOCK_DGRAM)
    fcntl.ioctl(server, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    server.bind(("127.0.0.1", 53))
    threading.Thread(target=serve, args=(server, zone), daemon=True).start()
    (work / "resolv.conf").write_text("nameserver 127.0.0.1\n")
    if subprocess.run(["mount", "--bind", work / "resolv.conf", "/etc/resolv.conf"], check=False).returncode:
        sys.exit(report_skip("dns", "/etc/resolv.conf can't be replaced in a mount namespace"))


def main(program):
    # Outside its namespaces, the test would replace the machine's resolver. A new namespace has loopback down.
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        if probe.connect_ex(("127.0.0.1", 53)) == 0:
            sys.exit("run this test with clients.sh")
    with workspace(program) as (work, node):
        zone = {"_dnslink.broken.test": None}
        start_name_server(work, zone)
        node.up(dns="true")
        first, second = node.add({"index.html": b"first"}), node.add({"index.html": b"second"})
        zone["_dnslink.site.test"] = (123, ["another record", f"dnslink=/ipfs/{first}"])
        zone["_dnslink.alias.test"] = (45, ["dnslink=/ipns/site.test"])
        zone["_dnslink.moving.test"] = (1, [f"dnslink=/ipfs/{first}"])

        def get(path, host="127.0.0.1"):
            with closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=60)) as connection:
                connection.request("GET", path, headers={"Host": host})
                response = connection.getresponse()
                return response.status, response.read(), response.getheader("Cache-Control")

        expect("a DNSLink path has the record's TTL", get("/ipns/site.test/"), (200, b"first", "public, max-age=123"))
        expect("a DNSLink host", get("/", "site.test")[:2], (200, b"first"))
        expect("a DNSLink subdomain", get("/", "site-test.ipns.localhost")[:2], (200, b"first"))
        expect("a chain has the shortest TTL", get("/ipns/alias.test/"), (200, b"first", "public, max-age=45"))
        expect("a name with a short TTL", get("/ipns/moving.test/")[:2], (200, b"first"))
        zone["_dnslink.moving.test"] = (1, [f"dnslink=/ipfs/{second}"])
        wait_for("the changed record is served", lambda: get("/ipns/moving.test/")[1] == b"second")
        expect("a name without a DNSLink gives 500", get("/ipns/absent.test/")[0], 500)
        expect("a failing name server gives 502", get("/ipns/broken.test/")[0], 502)


if __name__ == "__main__":
    main(*sys.argv[1:])
