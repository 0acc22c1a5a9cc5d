"""Uploads of new content whose roots are not predicted. Each file of an acknowledged one must stay readable."""

import random
import time
from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import quote

from actions_uploads import BOUNDARY, MULTIPART, multipart
from dags import Dag, file, text
from history import Call, action

from client import Failed, NotFound, Query
from model import UPLOAD, Claim, Grant

PATHS = [None, "", "", "a", "a", "b", ".b", "d/a", "d/b", "d/e/a", "f/a", "/a", "/d/a", "./a", "d/", "d//a", "ü %"]
# How long blocks stay after an upload without a pin.
UNPINNED_SECONDS = 90


def part(rng: random.Random, path: str | None, data: bytes, media: str | None) -> bytes:
    field = rng.choice(["file", "file", "file-1", "path"])
    name = "" if path is None else f'; filename="{quote(path, safe=rng.choice(["", "/"]))}"'
    head = f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="{field}"{name}\r\n'
    return (head + (f"Content-Type: {media}\r\n" if media else "") + "\r\n").encode() + data + b"\r\n"


def with_garbage_collection(call: Call, pieces: list[bytes]) -> Iterator[bytes]:
    for piece in pieces:
        yield piece
        with suppress(Failed):
            call.node.api.call("store.gc")


def send_form(call: Call, api: str, query: Query) -> None:
    rng = random.Random(repr(call.step))
    files: list[Dag] = []
    parts = []
    for path in rng.choices(PATHS, k=rng.randint(1, 4)):
        if rng.random() < 0.2:
            parts.append(part(rng, (path or "").rpartition("/")[0], b"", "application/x-directory"))
        files.append(file(rng.randbytes(100)))
        parts.append(part(rng, path, files[-1].tree[""], rng.choice(["application/octet-stream", "text/plain", None])))
    parts.append(f"--{BOUNDARY}--\r\n".encode())
    query |= {"raw-leaves": True, "wrap-with-directory": call.shape == "wrapped", "progress": rng.random() < 0.3}
    with call.request() as request:
        for dag in files:
            call.model.grant(Grant(request, Claim(call.step.user, UPLOAD, dag.cid), dag))
        body = with_garbage_collection(call, parts) if call.shape == "slow" else b"".join(parts)
        lines = call.client.json(api, "POST /add", query, body, MULTIPART)
    # A lease would keep the blocks for longer than the test runs, so this looks for the pins.
    reported = {cid for line in lines if (cid := line.get("Hash") or line.get("cid"))}
    pinned = {text(it) for cid in reported if call.client.claims(cid) for it in call.client.export(cid).blocks}
    if unpinned := (reported | {dag.cid for dag in files}) - pinned:
        heads = [it.partition(b"\r\n\r\n")[0].partition(b";")[2] for it in parts[:-1]]
        call.history.violation = f"no pin keeps {unpinned} after the upload of {heads}, whose response is {lines}"


@action(5, "plain plain wrapped slow")
def kubo_form(call: Call) -> None:
    send_form(call, "kubo", {"pin-name": call.name or None})


@action(5, "plain plain wrapped slow")
def cluster_form(call: Call) -> None:
    send_form(call, "cluster", {"name": call.name})


@action(1, "native kubo")
def store_unpinned(call: Call) -> None:
    rng, began, process = random.Random(repr(call.step)), time.monotonic(), call.node.process
    files = [rng.randbytes(100) for _ in range(2)]
    if call.shape == "kubo":
        body = multipart(list(zip("ab", files, strict=True)))
        call.client.json("kubo", "POST /add", {"pin": False, "raw-leaves": True}, body, MULTIPART)
    else:
        for data in files:
            call.client.json("native", "PUT /add", {"pin": False}, data, "application/octet-stream")
    call.node.api.call("store.gc")
    try:
        for data in files:
            call.client.send("native", f"GET /block/{file(data).cid}")
    except NotFound as error:
        if time.monotonic() - began < UNPINNED_SECONDS and call.node.process is process:
            call.history.violation = f"an upload without a pin was collected early: {error}"
