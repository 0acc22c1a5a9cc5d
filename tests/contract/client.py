"""HTTP requests to the four APIs, and whether a response is an acknowledgement, a refusal or neither."""

import http.client
import io
import json
import tarfile
import time
from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from compare_formats import read_car
from dags import Dag, Tree, binary

APIS = ("native", "kubo", "cluster", "pinning")
Query = dict[str, Any]


class Failed(Exception):
    """The request may have taken effect, or may still do so."""


class Refused(Failed):
    """The request has ended, and has withdrawn nothing."""


class NotFound(Refused):
    """Status 404."""


class Response(http.client.HTTPResponse):
    """Reads the trailer in which Kubo's and ipfs-cluster's streams report an error."""

    def _read_and_discard_trailer(self) -> None:
        if error := http.client.parse_headers(self.fp).get("X-Stream-Error"):
            raise Failed(error)


@dataclass(frozen=True)
class Client:
    # The APIs listen on consecutive ports.
    first_port: int
    token: str
    timeout_seconds: float = 30
    # Browsers and most HTTP libraries do not.
    reads_trailers: bool = True

    def send(
        self, api: str, route: str, query: Query | None = None, body: Iterable[bytes] | bytes = b"", media: str = ""
    ) -> bytes:
        method, path = route.split(" ")
        values = {
            name: json.dumps(value) if isinstance(value, bool | dict) else value
            for name, value in (query or {}).items()
            if value is not None
        }
        path = {"native": "/api/v1", "kubo": "/api/v0"}.get(api, "") + path
        headers = {"Authorization": f"Bearer {self.token}"}
        connection = http.client.HTTPConnection("127.0.0.1", self.first_port + APIS.index(api), self.timeout_seconds)
        if self.reads_trailers:
            connection.response_class, headers["TE"] = Response, "trailers"
        try:
            with closing(connection):
                target = f"{path}?{urlencode(values, doseq=True)}" if values else path
                connection.request(method, target, body, headers | ({"Content-Type": media} if media else {}))
                response = connection.getresponse()
                content = response.read()
        except ConnectionRefusedError as error:
            raise Refused(f"{route}: the node is down") from error
        except (OSError, http.client.HTTPException) as error:
            raise Failed(f"{route}: {error!r}") from error
        if response.status < 300:
            return content
        message = f"{route}: {response.status} {content.decode(errors='replace').strip()[:300]}"
        # Kubo's API has status 500 for every error. Those in Kubo's own words, without a code, are refusals.
        is_refused = response.status < 500 or (api == "kubo" and b"E_" not in content)
        raise (NotFound if response.status == 404 else Refused if is_refused else Failed)(message)

    def json(
        self, api: str, route: str, query: Query | None = None, body: Iterable[bytes] | bytes = b"", media: str = ""
    ) -> list[Any]:
        """Returns the lines of the response, unless one reports an error."""
        lines = [json.loads(line) for line in self.send(api, route, query, body, media).splitlines() if line]
        for line in lines:
            if isinstance(line, dict) and (line.get("error") or line.get("Root", {}).get("PinErrorMsg")):
                raise Failed(f"{route}: {line}")
        return lines

    def call(self, operation: str, /, **request: Any) -> Any:
        body = json.dumps({name.rstrip("_"): value for name, value in request.items() if value is not None})
        return json.loads(self.send("native", f"POST /call/{operation}", None, body.encode(), "application/json"))

    def pages(self, operation: str, /, **request: Any) -> list[Any]:
        pages = [self.call(operation, **request)]
        while pages[-1].get("next"):
            pages.append(self.call(operation, after=pages[-1]["next"], **request))
        return pages

    def items(self, operation: str, /, **request: Any) -> list[Any]:
        return [item for page in self.pages(operation, **request) for item in page["items"]]

    def export(self, cid: str) -> Dag:
        _, blocks = read_car(self.send("native", f"GET /dag/export/{cid}"))
        return Dag(binary(cid), {binary(cid): data for cid, data in blocks})

    def tree(self, cid: str) -> Tree:
        with tarfile.open(fileobj=io.BytesIO(self.send("native", f"GET /get/{cid}"))) as tar:
            files = ((it.name, tar.extractfile(it)) for it in tar)
            return {f"/{name}": file.read() for name, file in files if file}

    def claims(self, cid: str) -> list[Any]:
        return [it["claim"] for it in self.items("pin.claims", cid=cid)]

    def pin(self, cid: str) -> Any:
        """Returns None if the CID has no pin."""
        with suppress(NotFound):
            return self.call("pin.status", cid=cid)
        return None


def require(condition: object, complaint: str) -> None:
    if not condition:
        raise Failed(complaint)


def retry[Result](attempt: Callable[[], Result], seconds: float) -> Result:
    """Repeats `attempt` until it does not fail. The last attempt begins after the deadline, however slow the others."""
    deadline, pause = time.monotonic() + seconds, 0.05
    while time.monotonic() < deadline:
        with suppress(Failed):
            return attempt()
        time.sleep(pause)
        pause = min(1.5 * pause, 1)
    return attempt()
