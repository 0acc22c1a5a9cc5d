"""HTTPS, and certificate renewal without a restart. Run by clients.sh with the argument PROGRAM."""

import http.client
import os
import ssl
import subprocess
import sys
from contextlib import closing

from clients_node import expect, workspace

CONTENT = os.urandom(3 << 20)


def generate(work, name):
    """Returns a self-signed certificate for localhost and its key, in PEM format."""
    certificate, key = work / f"{name}.crt", work / f"{name}.key"
    options = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2"
    names = ["-subj", f"/CN={name}", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1"]
    command = ["openssl", *options.split(), *names, "-out", certificate, "-keyout", key]
    subprocess.run(command, check=True, capture_output=True)
    return certificate.read_text(), key.read_text()


def replace(path, text):
    """The gateway compares modification times, which quick writes may share on a coarse file system."""
    modified = path.stat().st_mtime + 2
    path.write_text(text)
    os.utime(path, (modified, modified))


def main(program):
    with workspace(program) as (work, node):
        (old, _), (new, new_key) = generate(work, "old"), generate(work, "new")
        certificate, key = work / "old.crt", work / "old.key"
        files = {"tls_certificate": certificate, "tls_key": key}
        node.up(api=files | {"listen": "127.0.0.1:0"}, **files)
        cid = node.add({"file": CONTENT})
        context = ssl.create_default_context(cadata=old + new)

        def connect(port=node.port):
            connection = http.client.HTTPSConnection("127.0.0.1", port, context=context, timeout=30)
            connection.connect()
            return closing(connection)

        def read(connection):
            """Returns the name in the certificate, and whether the file arrived intact."""
            name = connection.sock.getpeercert()["subject"][0][0][1]
            connection.request("GET", f"/ipfs/{cid}/file")
            return name, connection.getresponse().read() == CONTENT

        def read_again():
            with connect() as connection:
                return read(connection)

        with connect() as first:
            expect("HTTPS serves a file", read(first), ("old", True))
            replace(certificate, new[: len(new) // 2])
            expect("a half-written certificate leaves the old one in use", read_again(), ("old", True))
            replace(certificate, new)
            expect("so does a certificate whose key is not written yet", read_again(), ("old", True))
            expect("both are logged", len(node.logged("the previous certificate stays in use")), 2)
            replace(key, new_key)
            expect("the new certificate is served without a restart", read_again(), ("new", True))
            expect("an open connection continues", read(first), ("old", True))

        with connect() as connection:
            connection.request("GET", f"/ipfs/{cid}/", headers={"Host": "localhost"})
            location = connection.getresponse().getheader("Location")
        expect("the redirect to a subdomain keeps HTTPS", location, f"https://{cid}.ipfs.localhost/")

        address, token = ((node.directory / name).read_text().strip() for name in ("api.addr", "api.token"))
        with connect(int(address.rpartition(":")[2])) as connection:
            name = connection.sock.getpeercert()["subject"][0][0][1]
            connection.request("GET", f"/api/v1/cat/{cid}/file", headers={"Authorization": f"Bearer {token}"})
            intact = connection.getresponse().read() == CONTENT
        expect("the native API serves HTTPS with the new certificate", (name, intact), ("new", True))


if __name__ == "__main__":
    main(*sys.argv[1:])
