"""Small servers on loopback, which end with their case."""

import asyncio
import json
import ssl
import threading
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit

from https_redirect import make_certificate


def self_signed(network):
    """Returns the file of a certificate for localhost, and a context that serves it."""
    directory = network.path().parent
    make_certificate(directory, "own", "-addext", "subjectAltName=DNS:localhost")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "own.pem", directory / "own.key")
    return directory / "own.pem", context


def tls_proxy(network, context, port):
    """Terminates TLS in front of a port, and returns its own."""

    async def pipe(reader, writer):
        with closing(writer), suppress(OSError):
            while data := await reader.read(1 << 16):
                writer.write(data)
                await writer.drain()

    async def forward(reader, writer):
        from_server, to_server = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(pipe(reader, to_server), pipe(from_server, writer))

    loop = asyncio.new_event_loop()
    server = loop.run_until_complete(asyncio.start_server(forward, "127.0.0.1", 0, ssl=context))
    threading.Thread(target=loop.run_forever, daemon=True).start()
    network.callback(loop.call_soon_threadsafe, server.close)
    return server.sockets[0].getsockname()[1]


def http_server(network, respond):
    """Returns its URL. `respond` gets a handler with `body` and `query`, and returns a status, a body and headers."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            length = int(self.headers.get("Content-Length", 0))
            self.body = self.rfile.read(length)
            if len(self.body) < length:
                return
            self.query = dict(parse_qsl(urlsplit(self.path).query, keep_blank_values=True))
            status, body, headers = respond(self)
            body = body if isinstance(body, bytes) else (body if isinstance(body, str) else json.dumps(body)).encode()
            self.send_response_only(status)
            for name, value in {"Content-Length": len(body), **headers}.items():
                if value is not None:
                    self.send_header(name, value)
            with suppress(ConnectionError):
                self.end_headers()
                self.wfile.write(b"" if self.command == "HEAD" else body)

        do_HEAD = do_PUT = do_POST = do_DELETE = do_GET

    server = network.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    server.socket.listen(128)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    network.callback(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"
