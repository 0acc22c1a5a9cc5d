"""Uploads of files, directories, CARs and blocks. An API may refuse a shape, but must keep all that it acknowledges."""

import io
import os
import struct
import tarfile
from dataclasses import replace
from urllib.parse import quote

from dags import CHUNK_BYTES, DAG_CBOR, RAW, Dag, car, directory
from history import Call, action

from client import NotFound, Query

BOUNDARY = "contract-5c1e7a90d3b24f68"
MULTIPART = f"multipart/form-data; boundary={BOUNDARY}"
FILE_SHAPES = "one several same-name unnamed wrapped implicit interleaved reversed chunked quiet truncated"
CAR_SHAPES = "one several files reversed repeated v2 incomplete"
# A path and its content, which is None for a directory.
Part = tuple[str, bytes | None]


def multipart(parts: list[Part]) -> bytes:
    body = b""
    for name, data in parts:
        media = "application/x-directory" if data is None else "application/octet-stream"
        head = f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="file"; filename="{quote(name, safe="")}"\r\n'
        body += f"{head}Content-Type: {media}\r\n\r\n".encode() + (data or b"") + b"\r\n"
    return body + f"--{BOUNDARY}--\r\n".encode()


def parts_of(name: str, dag: Dag, shape: str) -> list[Part]:
    files = sorted(dag.tree.items(), reverse=shape == "reversed")
    if shape == "interleaved":
        files = files[::2] + files[1::2]
    parts: dict[str, bytes | None] = {}
    for path, data in files:
        if shape != "implicit":
            parts |= {name + path[:end]: None for end, letter in enumerate(path) if letter == "/"}
        parts[name + path] = data
    return list(parts.items())


def uploadable(call: Call) -> Dag:
    return call.dag if call.dag.tree else call.history.dags["outer"]


def add_files(call: Call, api: str, query: Query) -> None:
    first = uploadable(call)
    is_usable = call.other.tree and call.other.is_v0 == first.is_v0
    second = call.other if is_usable else call.history.dags["file-v0" if first.is_v0 else "longer"]
    # Two directories of one name could also mean a single one.
    are_files = "" in first.tree and "" in second.tree
    names = {"same-name": ["p", "p"], "unnamed": ["", ""]}.get(call.shape, ["p", "q"]) if are_files else ["p", "q"]
    dags = [first] if call.shape in ("one", "truncated") else [first, second]
    body = multipart([it for name, dag in zip(names, dags, strict=False) for it in parts_of(name, dag, call.shape)])
    if call.shape == "truncated":
        body = body[: -len(BOUNDARY) - 20]
    if call.shape == "wrapped":
        dags, query = [directory(p=first, q=second)], query | {"wrap-with-directory": True}
    if not first.is_v0:
        query |= {"cid-version": 1, "raw-leaves": True, "chunker": f"size-{CHUNK_BYTES}"}
    with call.request() as request:
        for dag in dags:
            call.grant(request, api, dag)
        pieces = [body[start : start + 61] for start in range(0, len(body), 61)]
        call.client.json(api, "POST /add", query, pieces if call.shape == "chunked" else body, MULTIPART)


@action(5, FILE_SHAPES)
def kubo_add(call: Call) -> None:
    add_files(call, "kubo", {"pin-name": call.name or None, "quieter": call.shape == "quiet"})


@action(5, f"{FILE_SHAPES} local")
def cluster_add(call: Call) -> None:
    query = {"local": call.shape == "local", "stream-channels": call.shape != "quiet"}
    add_files(call, "cluster", call.cluster_options() | query)


@action(5, "one one local implicit interleaved reversed", "add")
def native_add(call: Call) -> None:
    dag, archive = uploadable(call), io.BytesIO()
    query = call.native_options() | {"ack": "local" if call.shape == "local" else None}
    query |= {"profile": "unixfs-v0-2015"} if dag.is_v0 else {"chunker": f"size-{CHUNK_BYTES}"}
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, data in parts_of(".", dag, call.shape):
            entry = tarfile.TarInfo(name)
            entry.type, entry.size = (tarfile.DIRTYPE, 0) if data is None else (tarfile.REGTYPE, len(data))
            tar.addfile(entry, io.BytesIO(data or b""))
    body, media = (dag.tree[""], "octet-stream") if "" in dag.tree else (archive.getvalue(), "x-tar")
    with call.request() as request:
        call.grant(request, "native", dag)
        call.client.json("native", "PUT /add", query, body, f"application/{media}")


def import_cars(call: Call, api: str, route: str, query: Query) -> None:
    roots = [call.dag, call.other] if call.shape in ("several", "files") else [call.dag]
    blocks = [block for dag in roots for block in dag.blocks.items()]
    blocks = {"reversed": blocks[::-1], "repeated": blocks * 2, "incomplete": blocks[:-1]}.get(call.shape, blocks)
    cars = [car(roots, blocks)]
    if call.shape == "v2":
        cars = [b"\x0a\xa1gversion\x02" + struct.pack("<16xQQQ", 51, len(cars[0]), 0) + cars[0]]
    if call.shape == "files" and api != "native":
        cars = [car([dag], dag.blocks.items()) for dag in roots]
    body, media = (cars[0], "") if api == "native" else (multipart([("a.car", it) for it in cars]), MULTIPART)
    with call.request() as request:
        for dag in roots:
            call.grant(request, api, dag)
        call.client.json(api, route, query, body, media)


@action(3, CAR_SHAPES, "dag.import")
def native_import(call: Call) -> None:
    import_cars(call, "native", "PUT /dag/import", call.native_options())


@action(2, CAR_SHAPES)
def kubo_import(call: Call) -> None:
    call.name = ""
    import_cars(call, "kubo", "POST /dag/import", {})


@action(2, CAR_SHAPES)
def cluster_import(call: Call) -> None:
    import_cars(call, "cluster", "POST /add", call.cluster_options() | {"format": "car"})


def root_block(call: Call) -> tuple[Dag, str]:
    """A DAG of which only the root is sent, and its codec. Such a pin has no options, and is recursive."""
    call.name, call.step = "", replace(call.step, expiry="")
    dag = call.history.dags["leaf"] if call.dag.is_v0 else call.dag
    return dag, {RAW: "raw", DAG_CBOR: "dag-cbor"}.get(dag.root[:2], "dag-pb")


@action(1, "block dag", "block.put dag.put")
def native_put(call: Call) -> None:
    dag, codec = root_block(call)
    query = {"codec": codec, "input_codec": codec if call.shape == "dag" else None, "pin": True}
    with call.request() as request:
        call.grant(request, "native", dag)
        call.client.json("native", "PUT /block", query, dag.blocks[dag.root])


@action(1, operations="store.lease")
def store_lease(call: Call) -> None:
    """A leased block outlasts garbage collection. A short lease on a DAG must not keep it from being freed."""
    api = call.node.api
    cid = api.json("native", "PUT /block", None, os.urandom(32))[0]["cid"]
    api.call("store.lease", cid=cid, id=1, expires_in_ms=600_000)
    try:
        api.call("store.gc")
        try:
            api.call("block.stat", cid=cid)
        except NotFound:
            call.history.violation = f"the leased block {cid} was collected"
    finally:
        api.call("store.lease", cid=cid, id=1, expires_in_ms=0)
    api.call("store.lease", cid=call.dag.cid, id=2, expires_in_ms=1000)


@action(2, "block dag")
def kubo_put(call: Call) -> None:
    dag, codec = root_block(call)
    dags = [dag, call.other] if call.other.blocks and call.other.root[:2] == dag.root[:2] else [dag]
    query = {"cid-codec": codec} if call.shape == "block" else {"input-codec": codec, "store-codec": codec}
    with call.cluster.origin.offering(*dags), call.request() as request:
        for dag in dags:
            call.grant(request, "kubo", dag)
        body = multipart([("", dag.blocks[dag.root]) for dag in dags])
        call.client.json("kubo", f"POST /{call.shape}/put", query | {"pin": True}, body, MULTIPART)
