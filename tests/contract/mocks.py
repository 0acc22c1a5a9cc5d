"""The services outside the cluster: an S3 `Bucket`, and the gateway `Origin`, from which pins by CID get content."""

import re
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit

from compare_formats import read_car
from dags import Dag, car, text
from encryption import decrypt

ANY_PORT = ("127.0.0.1", 0)
Reply = tuple[int, dict[str, str], bytes]


class Handler(BaseHTTPRequestHandler):
    server: Server

    def serve(self) -> None:
        url, length = urlsplit(self.path), int(self.headers.get("Content-Length", 0))
        self.resource, self.query, self.body = unquote(url.path), dict(parse_qsl(url.query)), self.rfile.read(length)
        if len(self.body) < length:
            return
        with self.server.lock:
            status, headers, body = self.server.respond(self)
        self.send_response_only(status)
        for name, value in (headers | {"Content-Length": str(len(body))}).items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def handle(self) -> None:
        # Nodes are killed in the middle of requests.
        with suppress(ConnectionError):
            super().handle()

    do_GET = do_HEAD = do_PUT = do_DELETE = serve


class Server(ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, address: tuple[str, int] = ANY_PORT) -> None:
        super().__init__(address, Handler)
        self.url, self.lock = f"http://{address[0]}:{self.server_port}", threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_bind(self) -> None:
        # The default also looks up the host's name in the DNS.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)
        self.server_port = self.socket.getsockname()[1]

    def respond(self, request: Handler) -> Reply:
        raise NotImplementedError

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class Origin(Server):
    def __init__(self) -> None:
        self.offered: list[Dag] = []
        super().__init__()

    @contextmanager
    def offering(self, *dags: Dag) -> Iterator[None]:
        """Content is served only while a request needs it, so that the origin does not hide a loss."""
        with self.lock:
            self.offered += dags
        try:
            yield
        finally:
            with self.lock:
                for dag in dags:
                    self.offered.remove(dag)

    def respond(self, request: Handler) -> Reply:
        wanted = request.resource.removeprefix("/ipfs/")
        for dag in self.offered:
            for cid, data in dag.blocks.items():
                if text(cid) == wanted and request.query.get("format") != "car":
                    return 200, {"Content-Type": "application/vnd.ipld.raw"}, data
                if text(cid) == wanted and cid == dag.root:
                    return 200, {"Content-Type": "application/vnd.ipld.car"}, car([dag], dag.blocks.items())
        return 404, {}, b""


class Bucket(Server):
    def __init__(self, address: tuple[str, int] = ANY_PORT) -> None:
        self.objects: dict[str, bytes] = {}
        # What happens to a write: "stored", "refused", or "dropped" after it was acknowledged.
        self.writes = "stored"
        super().__init__(address)

    def packs(self) -> dict[str, list[bytes]]:
        """The blocks in each pack."""
        packs = {key: pack for key, pack in self.objects.copy().items() if key.endswith(".car")}
        packs |= {key: decrypt(key.partition("/")[2], pack) for key, pack in packs.items() if ".enc/" in key}
        return {key: [data for _, data in read_car(pack)[1]] for key, pack in packs.items()}

    def lose(self, prefix: str) -> None:
        with self.lock:
            self.objects = {key: data for key, data in self.objects.items() if not key.startswith(prefix)}

    def respond(self, request: Handler) -> Reply:
        key = request.resource.removeprefix("/bucket").lstrip("/")
        headers = {"ETag": '"0"', "Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT"}
        if request.command in ("PUT", "DELETE") and self.writes == "refused":
            return 403, {}, b"<Error><Code>AccessDenied</Code></Error>"
        if request.command == "PUT":
            if self.writes == "stored":
                self.objects[key] = request.body
            return 200, headers, b""
        if request.command == "DELETE":
            self.objects.pop(key, None)
            return 204, {}, b""
        if not key:
            return 200, {}, self.listing(request.query).encode()
        if (data := self.objects.get(key)) is None:
            return 404, {}, b"<Error><Code>NoSuchKey</Code></Error>"
        if wanted := re.fullmatch(r"bytes=(\d+)-(\d*)", request.headers.get("Range", "")):
            first, last = int(wanted[1]), min(int(wanted[2] or len(data)), len(data) - 1)
            return 206, headers | {"Content-Range": f"bytes {first}-{last}/{len(data)}"}, data[first : last + 1]
        return 200, headers, data

    def listing(self, query: dict[str, str]) -> str:
        prefix, entries = query.get("prefix", ""), []
        for key, data in sorted(self.objects.items()):
            if key.startswith(prefix) and key > query.get("start-after", ""):
                name, slash, _ = key.removeprefix(prefix).partition("/")
                if slash and "delimiter" in query:
                    entries.append(f"<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>")
                else:
                    time = "<LastModified>2026-01-01T00:00:00Z</LastModified>"
                    entries.append(f"<Contents><Key>{key}</Key><Size>{len(data)}</Size>{time}</Contents>")
        return f"<ListBucketResult>{''.join(dict.fromkeys(entries))}</ListBucketResult>"
