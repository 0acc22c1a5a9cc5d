"""The content of a history. It is encoded here, so that no expected CID or byte comes from the product."""

import base64
import hashlib
import io
import random
from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from compare_formats import BASE58, read_cid

CHUNK_BYTES = 1024
V0, RAW, DAG_PB, DAG_CBOR = b"", b"\x01\x55", b"\x01\x70", b"\x01\x71"
# Files by their path, which begins with a slash. A single file has the empty path.
Tree = dict[str, bytes]


@dataclass(frozen=True)
class Dag:
    root: bytes
    # By binary CID, the root first.
    blocks: dict[bytes, bytes]
    # What to upload to get this root. Empty if only a CAR can carry it.
    tree: Tree = field(default_factory=dict)
    # The cumulative size, as dag-pb links state it.
    size: int = 0

    @property
    def cid(self) -> str:
        return text(self.root)

    @property
    def is_v0(self) -> bool:
        return self.root[0] != 1


def text(cid: bytes) -> str:
    return read_cid(io.BytesIO(cid))


def binary(cid: str) -> bytes:
    if cid.startswith("Qm"):
        return sum(BASE58.index(digit) * 58**place for place, digit in enumerate(reversed(cid))).to_bytes(34, "big")
    return base64.b32decode(cid[1:].upper() + "=" * (-len(cid[1:]) % 8))


def digest(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def protobuf(*fields: tuple[int, int | bytes]) -> bytes:
    return b"".join(
        varint(tag << 3) + varint(value) if isinstance(value, int) else varint(tag << 3 | 2) + prefixed(value)
        for tag, value in fields
    )


def prefixed(data: bytes) -> bytes:
    return varint(len(data)) + data


def block(codec: bytes, data: bytes, *children: Dag) -> Dag:
    root = codec + b"\x12\x20" + digest(data)
    blocks = {root: data} | {cid: it for child in children for cid, it in child.blocks.items()}
    return Dag(root, blocks, size=len(data) + sum(child.size for child in children))


def unixfs(codec: bytes, data: bytes, links: list[tuple[str, Dag]], tree: Tree) -> Dag:
    encoded = [(2, protobuf((1, dag.root), (2, name.encode()), (3, dag.size))) for name, dag in links]
    return replace(block(codec, protobuf(*encoded, (1, data)), *(dag for _, dag in links)), tree=tree)


def file(*chunks: bytes) -> Dag:
    data = b"".join(chunks)
    if len(chunks) == 1:
        return replace(block(RAW, data), tree={"": data})
    header = protobuf((1, 2), (3, len(data)), *((4, len(chunk)) for chunk in chunks))
    return unixfs(DAG_PB, header, [("", block(RAW, chunk)) for chunk in chunks], {"": data})


def file_v0(data: bytes) -> Dag:
    return unixfs(V0, protobuf((1, 2), (2, data), (3, len(data))), [], {"": data})


def directory(**entries: Dag) -> Dag:
    links = sorted(entries.items())
    tree = {f"/{name}{path}": data for name, dag in links for path, data in dag.tree.items()}
    return unixfs(V0 if links[0][1].is_v0 else DAG_PB, protobuf((1, 1)), links, tree)


def cbor_links(dags: list[Dag]) -> bytes:
    links = (b"\xd8\x2a\x58" + bytes([len(dag.root) + 1, 0]) + dag.root for dag in dags)
    return bytes([0x80 + len(dags)]) + b"".join(links)


def car(roots: list[Dag], blocks: Iterable[tuple[bytes, bytes]]) -> bytes:
    header = b"\xa2eroots" + cbor_links(roots) + b"gversion\x01"
    return prefixed(header) + b"".join(prefixed(cid + data) for cid, data in blocks)


def pool(seed: int) -> dict[str, Dag]:
    """DAGs that share blocks with each other, and none with those of another seed."""
    rng = random.Random(f"content {seed}")
    a, b, c, d, e, f = (rng.randbytes(CHUNK_BYTES) for _ in range(6))
    inner = directory(a=file(a, b), b=file(d))
    shared = inner.blocks[inner.root]
    return {
        "leaf": file(a),
        "file": file(a, b),
        "longer": file(a, b, c, a),
        "inner": inner,
        "outer": directory(sub=inner, x=file(e)),
        "file-v0": file_v0(a),
        "directory-v0": directory(a=file_v0(a), b=file_v0(b)),
        "cbor": block(DAG_CBOR, cbor_links([inner, file(c)]), inner, file(c)),
        # The same block under two more CIDs, of which one has no links.
        "inner-as-v0": block(V0, shared, file(a, b), file(d)),
        "inner-as-raw": file(shared),
        # Nobody has this block, so a pin of it never completes.
        "absent": Dag(file(f).root, {}),
    }
