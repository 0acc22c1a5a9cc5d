"""The format of encrypted objects as the manual describes it. It decrypts, and leaves the tags to the product."""

import ctypes
import ctypes.util
import hmac
from functools import cache, lru_cache

HEADER_BYTES, TAG_BYTES = 44, 16
FRAME_BYTES = HEADER_BYTES + 65536 + TAG_BYTES
# By their IDs.
SECRETS = {hmac.digest(it, b"ipfs-kit-key-id-1", "sha256")[:8].hex(): it for it in (b"1" * 32, b"2" * 32)}
KEYS = ",".join(f"{key_id}-{secret.hex()}" for key_id, secret in SECRETS.items())


@cache
def openssl() -> ctypes.CDLL:
    """Python has no AES, but needs this library for hashlib."""
    library = ctypes.CDLL(ctypes.util.find_library("crypto"))
    library.EVP_CIPHER_CTX_new.restype = library.EVP_aes_256_ctr.restype = ctypes.c_void_p
    return library


def aes_ctr(key: bytes, counter: bytes, data: bytes) -> bytes:
    library = openssl()
    context, cipher = ctypes.c_void_p(library.EVP_CIPHER_CTX_new()), ctypes.c_void_p(library.EVP_aes_256_ctr())
    output, length = ctypes.create_string_buffer(len(data)), ctypes.c_int()
    assert library.EVP_DecryptInit_ex(context, cipher, None, key, counter)
    assert library.EVP_DecryptUpdate(context, output, ctypes.byref(length), data, len(data))
    library.EVP_CIPHER_CTX_free(context)
    return output.raw


@lru_cache(maxsize=4096)
def decrypt(name: str, stored: bytes) -> bytes:
    """`name` begins with the remote's prefix."""
    extracted = hmac.digest(stored[12:HEADER_BYTES], SECRETS[stored[4:12].hex()], "sha256")
    key, plain = hmac.digest(extracted, f"ipfs-kit-object-1:{name}\x01".encode(), "sha256"), []
    for number, start in enumerate(range(0, len(stored), FRAME_BYTES)):
        is_last = start + FRAME_BYTES >= len(stored)
        # GCM encrypts in counter mode, from 2.
        counter = number.to_bytes(11, "big") + bytes([is_last, 0, 0, 0, 2])
        plain.append(aes_ctr(key, counter, stored[start : start + FRAME_BYTES][HEADER_BYTES:-TAG_BYTES]))
    return b"".join(plain)
