"""An HTTP proxy on loopback in front of one S3 server. It records requests and injects faults."""

import http.client
import re
import socket
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, replace
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, unquote

from harness.nodes import TIMEOUT_SECONDS
from remote_servers import BUCKET

BODY_BYTES_MAX = 256 << 20
HOP_HEADERS = ("connection", "content-length", "expect", "keep-alive", "transfer-encoding")


@dataclass(frozen=True)
class Request:
    # The HTTP method, except that a listing is LIST, and a bulk deletion is DELETE.
    action: str
    # The objects, or the prefix of a listing.
    names: tuple[str, ...]
    # By time.monotonic().
    received: float

    def matches(self, action: str, part: str = "") -> bool:
        """Whether it has this action, and `part` in one of its names."""
        return self.action == action and any(part in name for name in self.names)


@dataclass(frozen=True)
class Response:
    status: int
    headers: list[tuple[str, str]]
    body: bytes


Forward = Callable[[], Response]
# Answers a request, and may call `Forward` to pass it to the server. None closes the connection instead.
Fault = Callable[[Request, Forward], Response | None]


def request_of(method: str, target: str, body: bytes) -> Request:
    path, _, encoded = target.partition("?")
    query = parse_qs(encoded, keep_blank_values=True)
    if method == "POST" and "delete" in query:
        return Request("DELETE", tuple(re.findall("<Key>(.*?)</Key>", body.decode())), time.monotonic())
    name = unquote(path).removeprefix(f"/{BUCKET}").removeprefix("/")
    if method == "GET" and not name:
        return Request("LIST", tuple(query.get("prefix", [""])), time.monotonic())
    return Request(method, (name,), time.monotonic())


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        self.server.connections.add(self.connection)
        # Clients are killed in the middle of requests.
        with suppress(ConnectionError):
            super().handle()
        self.server.connections.discard(self.connection)

    def forward(self, body: bytes) -> Response:
        # The Host header is signed, so it stays that of the proxy.
        headers = {name: value for name, value in self.headers.items() if name.lower() not in HOP_HEADERS}
        port = self.server.proxy.server_port
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request(self.command, self.path, body or None, headers)
            response = connection.getresponse()
            return Response(response.status, response.getheaders(), response.read())

    def respond(self, response: Response) -> None:
        self.send_response_only(response.status)
        for name, value in response.headers:
            if name.lower() not in HOP_HEADERS:
                self.send_header(name, value)
        lengths = [value for name, value in response.headers if name.lower() == "content-length"]
        self.send_header("Content-Length", lengths[0] if lengths else str(len(response.body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(response.body)

    def relay(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        if "Transfer-Encoding" in self.headers or length > BODY_BYTES_MAX:
            self.send_error(400, "the proxy needs a Content-Length within its limit")
            return
        body, response = self.rfile.read(length), None
        if len(body) == length:
            request, fault = request_of(self.command, self.path, body), self.server.proxy.fault
            self.server.proxy.requests.append(request)
            response = fault(request, lambda: self.forward(body)) if fault else self.forward(body)
        if response:
            self.respond(response)
        else:
            self.close_connection = True

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay


class Listener(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, proxy: Proxy) -> None:
        super().__init__(("127.0.0.1", proxy.port), Handler)
        self.proxy, self.connections = proxy, set()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()
        for connection in list(self.connections):
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)


class Proxy:
    def __init__(self, server_port: int) -> None:
        self.server_port = server_port
        # Appending to a list is atomic.
        self.requests: list[Request] = []
        self.fault: Fault | None = None
        # Bound but not listening, so that no other program gets the port while connections are refused.
        self.reserved = socket.socket()
        self.reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.reserved.bind(("127.0.0.1", 0))
        self.port = self.reserved.getsockname()[1]
        self.url = f"http://127.0.0.1:{self.port}"
        self.listener = Listener(self)

    def close(self) -> None:
        self.listener.close()
        self.reserved.close()

    @contextmanager
    def recording(self) -> Iterator[list[Request]]:
        """Yields a list that afterwards has the requests that arrived meanwhile."""
        first, recorded = len(self.requests), []
        yield recorded
        recorded += self.requests[first:]

    @contextmanager
    def injecting(self, fault: Fault) -> Iterator[None]:
        self.fault = fault
        try:
            yield
        finally:
            self.fault = None

    @contextmanager
    def refusing(self) -> Iterator[None]:
        """Closes all connections, and refuses new ones."""
        self.listener.close()
        try:
            yield
        finally:
            self.listener = Listener(self)

    @contextmanager
    def delaying(self) -> Iterator[None]:
        """Holds every request until the block ends, then forwards them in order.

        Otherwise a PUT that has timed out could complete after the DELETE of its pack, and leave an orphan.
        """
        released, queue = threading.Event(), ThreadPoolExecutor(1)
        queue.submit(released.wait)
        with self.injecting(lambda _request, forward: queue.submit(forward).result()):
            try:
                yield
            finally:
                released.set()
                queue.submit(lambda: None).result()


def count(requests: list[Request], action: str, part: str = "") -> int:
    return sum(request.matches(action, part) for request in requests)


def error(status: int, code: str, skew_seconds: int = 0) -> Fault:
    """Answers every request with an S3 error, from a server whose clock is ahead by `skew_seconds`."""

    def answer(_request: Request, _forward: Forward) -> Response:
        headers = [("Content-Type", "application/xml"), ("Date", formatdate(time.time() + skew_seconds, usegmt=True))]
        return Response(status, headers, f"<Error><Code>{code}</Code><Message>Injected.</Message></Error>".encode())

    return answer


def denied(code: str, action: str, part: str = "") -> Fault:
    """Answers the matching requests with status 403, and forwards the others."""
    return lambda request, forward: error(403, code)(request, forward) if request.matches(action, part) else forward()


def flipped(content: bytes) -> bytes:
    """Changes the last byte, which in a pack or in a range of blocks belongs to a block's data."""
    return content[:-1] + bytes([content[-1] ^ 1])


def wrong_bytes(request: Request, forward: Forward) -> Response:
    response = forward()
    if request.matches("GET", "/packs/") and response.status < 300:
        return replace(response, body=flipped(response.body))
    return response


class Interruption:
    """A fault that calls `kill` at a chosen request, which gets no response.

    It is the request number `nth`, from 1, of those that match `action` and `part`. With `is_applied`, the server has
    carried it out.
    """

    def __init__(self, kill: Callable[[], None], action: str, part: str, nth: int, is_applied: bool) -> None:
        self.kill, self.action, self.part, self.left, self.is_applied = kill, action, part, nth, is_applied
        self.lock, self.done = threading.Lock(), threading.Event()

    def __call__(self, request: Request, forward: Forward) -> Response | None:
        if not request.matches(self.action, self.part):
            return forward()
        with self.lock:
            self.left -= 1
            is_chosen = self.left == 0
        if not is_chosen:
            return forward()
        if self.is_applied:
            forward()
        self.kill()
        self.done.set()
        return None
