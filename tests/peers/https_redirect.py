#!/usr/bin/env python3
"""A gateway on loopback that redirects every HTTP request to HTTPS, where it serves one block.

Usage: https_redirect.py DIRECTORY BLOCK

Writes a new certificate authority to DIRECTORY/ca.pem, prints the HTTP port, and runs until standard input is closed.
BLOCK is the text of the block. Needs openssl.
"""

import ssl
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


def make_certificate(directory, name, *options):
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key"]
    command = ["openssl", "req", "-x509", *key, "-subj", f"/CN={name}", "-days", "2", "-out", f"{name}.pem", *options]
    subprocess.run(command, cwd=directory, check=True, capture_output=True)


def tls_context(directory):
    make_certificate(directory, "ca")
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"]
    make_certificate(directory, "server", "-CA", "ca.pem", "-CAkey", "ca.key", *extensions)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "server.pem", directory / "server.key")
    return context


def serve(respond, context=None):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            status, headers, body = respond(self.path)
            self.send_response(status)
            for name, value in {**headers, "Content-Length": str(len(body))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    if context:
        server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_port


def main():
    directory, block = Path(sys.argv[1]), sys.argv[2].encode()
    secure = serve(lambda _: (200, {"Content-Type": "application/vnd.ipld.raw"}, block), tls_context(directory))
    print(serve(lambda path: (301, {"Location": f"https://127.0.0.1:{secure}{path}"}, b"")), flush=True)
    sys.stdin.read()


if __name__ == "__main__":
    main()
