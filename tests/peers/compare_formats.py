"""CIDs, IPNS names and CAR files, as far as gateway_compare.py needs them."""

import base64
import hashlib
import io
import re

BASE36 = "0123456789abcdefghijklmnopqrstuvwxyz"
BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"


def read_varint(stream):
    value = shift = 0
    while byte := stream.read(1):
        value |= (byte[0] & 0x7F) << shift
        shift += 7
        if byte[0] < 0x80:
            return value
    raise ValueError("truncated varint")


def read_cid(stream):
    """Reads a binary CID, and returns it in its default text form."""
    start = stream.tell()
    is_v0 = read_varint(stream) == 0x12
    if not is_v0:
        read_varint(stream)
        read_varint(stream)
    stream.read(read_varint(stream))
    cid = stream.getvalue()[start : stream.tell()]
    return encode(cid, BASE58) if is_v0 else base32(cid)


def base32(data):
    return "b" + base64.b32encode(data).decode().lower().rstrip("=")


def encode(data, alphabet):
    """Encodes bytes that don't start with a zero."""
    number, text = int.from_bytes(data, "big"), ""
    while number:
        number, digit = divmod(number, len(alphabet))
        text = alphabet[digit] + text
    return text


def peer_id_to_name(peer_id):
    number = sum(BASE58.index(digit) * 58**place for place, digit in enumerate(reversed(peer_id)))
    # A leading "1" is the zero that starts an identity multihash.
    multihash = number.to_bytes((number.bit_length() + 7) // 8 + peer_id.startswith("1"), "big")
    return "k" + encode(b"\x01\x72" + multihash, BASE36)


def car_sections(car):
    """Yields the header and then each block of a CARv1, as (payload, payload with its length prefix)."""
    stream = io.BytesIO(car)
    while (start := stream.tell()) < len(car):
        length = read_varint(stream)
        payload = stream.read(length)
        if len(payload) < length:
            raise ValueError("truncated section")
        yield payload, car[start : stream.tell()]


def read_car(car):
    """Returns the roots of a CARv1, and its blocks as (CID, data)."""
    sections = [payload for payload, _ in car_sections(car)]
    header = sections and re.fullmatch(rb"\xa2eroots[\x80-\x97](.*)gversion\x01", sections[0], re.DOTALL)
    if not header:
        raise ValueError("no canonical CARv1 header")
    roots, stream = [], io.BytesIO(header[1])
    while stream.read(2) == b"\xd8\x2a":
        # Skips the length of the byte string, and the zero that precedes a CID in dag-cbor.
        stream.read({b"\x58": 2, b"\x59": 3}.get(stream.read(1), 1))
        roots.append(read_cid(stream))
    return roots, [(read_cid(block), block.read()) for block in map(io.BytesIO, sections[1:])]


def raw_cid(data):
    return base32(b"\x01\x55\x12\x20" + hashlib.sha256(data).digest())
