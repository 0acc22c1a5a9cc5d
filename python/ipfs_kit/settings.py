"""What a kit is told: by its arguments, the environment, and a file, in that order."""

from __future__ import annotations

import contextlib
import json
import math
import os
import warnings
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .errors import IPFSConfigurationError

ROLES = ("master", "worker", "leecher")

#: Where a node of each role has its folder, if nobody says.
FOLDERS = {
    "master": "~/.ipfs-kit-master",
    "worker": "~/.ipfs-kit-worker",
    "leecher": "~/.ipfs-kit",
}

#: Variables of the kit itself. A node that it starts does not see them.
VARIABLES = {
    "IPFS_KIT_ROLE": "role",
    "IPFS_KIT_CLUSTER_NAME": "cluster_name",
    "IPFS_KIT_FOLDER": "ipfs_path",
    "IPFS_KIT_JOIN_TOKEN": "token",
}
CONFIG_VARIABLE = "IPFS_KIT_CONFIG_PATH"

#: True for every node, so that there is nothing to enable.
_ALWAYS = frozenset({"enable_metadata_index", "enable_monitoring"})

_TRUE = ("true", "yes", "y", "on", "1")
_FALSE = ("false", "no", "n", "off", "0")


@dataclass(frozen=True)
class Settings:
    """All of it, checked."""

    @property
    def wants_cluster(self) -> bool:
        """Whether the node is to join one: every worker, and a leecher that has a token."""
        return self.role == "worker" or (self.role == "leecher" and self.token is not None)

    role: str = "leecher"
    #: Whether somebody asked for the role.
    role_was_said: bool = False
    #: A master founds a cluster of this name, a worker looks for it.
    cluster_name: str = ""
    #: The node's folder.
    folder: Path = Path()
    #: A join token for a worker or a leecher.
    token: str | None = None
    #: Whether a node is started where none runs.
    auto_start: bool = True
    #: Seconds after which a leecher that was started for kits ends when nobody uses it.
    idle_exit: float = 60.0
    #: Seconds for which a request is tried again while that may help, as when no master leads for a moment.
    retry_for: float = 10.0
    #: Whether masters and workers offer `kit.cluster_manager`.
    cluster_management: bool = True
    #: Whether a node that is started here runs the IPFS swarm, in `local` mode.
    libp2p: bool = False
    #: Whether that swarm accepts peers from other machines and serves blocks. It implies `libp2p`.
    libp2p_serve: bool = False


def load(given: Mapping[str, Any], file: str | os.PathLike[str] | None = None) -> Settings:
    """Lays arguments over variables over the file. Keys that mean nothing here are named in a warning."""
    file = file or os.environ.get(CONFIG_VARIABLE)
    below = _read(Path(file).expanduser()) if file else {}
    told = merge(below, _of_environment())
    told = merge(told, {key: value for key, value in given.items() if value is not None})
    role = told.pop("role", None)
    if role is not None and role not in ROLES:
        raise _wrong(f"there is no role {role!r}", f"one of {', '.join(ROLES)}")
    cluster_management = told.pop("enable_cluster_management", True)
    folder = told.pop("ipfs_path", None) or FOLDERS[role or "leecher"]
    libp2p_serve = _boolean("libp2p_serve", told.pop("libp2p_serve", False))
    settings = Settings(
        role=role or "leecher",
        role_was_said=role is not None,
        cluster_name=_text(told, "cluster_name") or "",
        folder=_path(folder),
        token=_text(told, "token"),
        auto_start=_boolean("auto_start_daemons", told.pop("auto_start_daemons", True)),
        idle_exit=_seconds("idle_exit", told.pop("idle_exit", 60)),
        retry_for=_seconds("retry_for", told.pop("retry_for", 10)),
        cluster_management=_boolean("enable_cluster_management", cluster_management),
        libp2p=_boolean("enable_libp2p", told.pop("enable_libp2p", False)) or libp2p_serve,
        libp2p_serve=libp2p_serve,
    )
    unknown = sorted(key for key in told if key not in _ALWAYS)
    if unknown:
        warnings.warn(f"ipfs_kit does not know {', '.join(unknown)}", stacklevel=4)
    return settings


def merge(below: Mapping[str, Any], above: Mapping[str, Any]) -> dict[str, Any]:
    """Lays one over the other: of what both have, mappings are merged and all else is replaced."""
    merged = dict(below)
    for key, value in above.items():
        under = merged.get(key)
        if isinstance(value, Mapping) and isinstance(under, Mapping):
            value = merge(under, value)
        merged[key] = value
    return merged


def _of_environment() -> dict[str, Any]:
    values = {key: os.environ.get(name) for name, key in VARIABLES.items()}
    return {key: value for key, value in values.items() if value}


def _read(path: Path) -> dict[str, Any]:
    try:
        data = path.read_bytes()
        # Windows tools write a byte order mark or UTF-16. YAML detects its encoding by the same rules as JSON.
        text = data.decode(json.detect_encoding(data))
        told = json.loads(text) if path.suffix.lower() == ".json" else _yaml(text, path)
    except (OSError, ValueError) as error:
        raise _wrong(f"{path} can't be read: {error}", "a YAML or JSON file") from error
    if not isinstance(told, dict):
        raise _wrong(f"{path} holds no settings", "keys and values, such as role: worker")
    return told


def _yaml(text: str, path: Path) -> Any:
    try:
        import yaml
    except ImportError as error:
        raise _wrong(f"{path} is YAML, and PyYAML is not here", "pip install pyyaml, or JSON") from error
    try:
        document = yaml.safe_load(text)
        return {} if document is None else document
    except yaml.YAMLError as error:
        raise ValueError(error) from error


def _path(value: Any) -> Path:
    if not isinstance(value, (str, os.PathLike)):
        raise TypeError(f"ipfs_path is a path, not {type(value).__name__}")
    return Path(os.path.abspath(Path(value).expanduser()))


def _text(told: dict[str, Any], key: str) -> str | None:
    value = told.pop(key, None)
    if value is not None and not isinstance(value, str):
        raise TypeError(f"{key} is text, not {type(value).__name__}")
    return value


def _boolean(key: str, value: Any) -> bool:
    word = str(value).strip().lower()
    if word not in _TRUE + _FALSE:
        raise _wrong(f"{key} is {value!r}", "true or false")
    return word in _TRUE


def _seconds(key: str, value: Any) -> float:
    if isinstance(value, (int, float, str)) and not isinstance(value, bool):
        with contextlib.suppress(ValueError, OverflowError):
            if 0 < float(value) < math.inf:
                return float(value)
    raise _wrong(f"{key} is {value!r}", "seconds, more than 0")


def _wrong(problem: str, expected: str) -> IPFSConfigurationError:
    return IPFSConfigurationError(problem, "E_CONFIG", f"give {expected}")
