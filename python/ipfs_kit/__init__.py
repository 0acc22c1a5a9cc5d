"""IPFS clusters from Python: :class:`ipfs_kit` for everything that a node does, :class:`IPFSSimpleAPI` for the usual, and
files by ``ipfskit://CID/path`` wherever fsspec is used."""

from importlib.metadata import version as _version

from .errors import (
    IPFSConfigurationError,
    IPFSConnectionError,
    IPFSContentNotFoundError,
    IPFSError,
    IPFSLinkError,
    IPFSMissingBlockError,
    IPFSPinningError,
    IPFSTimeoutError,
    IPFSValidationError,
    Result,
)
from .kit import ipfs_kit
from .simple import AsyncIPFSSimpleAPI, IPFSSimpleAPI

IPFSKit = ipfs_kit
__version__ = _version("ipfskit")

__all__ = [
    "AsyncIPFSSimpleAPI",
    "IPFSConfigurationError",
    "IPFSConnectionError",
    "IPFSContentNotFoundError",
    "IPFSError",
    "IPFSKit",
    "IPFSLinkError",
    "IPFSMissingBlockError",
    "IPFSPinningError",
    "IPFSSimpleAPI",
    "IPFSTimeoutError",
    "IPFSValidationError",
    "Result",
    "ipfs_kit",
]
