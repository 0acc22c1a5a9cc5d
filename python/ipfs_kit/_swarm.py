"""Turns the settings ``enable_libp2p`` and ``libp2p_serve`` into settings of a node.

They are passed as variables and never written to ``config.yaml``, so they last for one run of the node.
"""

import warnings
from collections.abc import Iterable, Mapping
from typing import Any

from .settings import Settings

# A client only dials. On other interfaces, anyone could connect as a DHT peer and receive the node's IPNS records.
_CLIENT_LISTEN = "/ip4/127.0.0.1/tcp/0"
_SERVER_LISTEN = "/ip4/0.0.0.0/tcp/0,/ip4/0.0.0.0/udp/0/quic-v1"


def variables(settings: Settings, node_settings: Iterable[Mapping[str, Any]]) -> dict[str, str]:
    """The variables that start the swarm. ``node_settings`` is the output of ``config show --origin``."""
    configured = {entry["key"] for entry in node_settings if entry["origin"] != "default"}
    # The operator's choice stands: a public node must not become a local one because a program sets `enable_libp2p`.
    if "ipfs.network" in configured:
        return {}
    chosen = {"IPFS_KIT_IPFS_NETWORK": "local"}
    if "ipfs.listen" not in configured:
        chosen["IPFS_KIT_IPFS_LISTEN"] = _SERVER_LISTEN if settings.libp2p_serve else _CLIENT_LISTEN
    if not settings.libp2p_serve:
        chosen |= {"IPFS_KIT_IPFS_SERVE": "false", "IPFS_KIT_IPFS_MDNS": "false"}
    return chosen


def warn_if_missing(settings: Settings, swarm: Mapping[str, Any] | None) -> None:
    """Warns if the running node, whose status has ``swarm``, does less than the settings ask for."""
    if swarm is None or swarm["network"] == "off":
        key, problem, setting = "enable_libp2p", "runs without the IPFS network", "ipfs.network"
    elif settings.libp2p_serve and not swarm["serves"]:
        key, problem, setting = "libp2p_serve", "does not serve blocks", "ipfs.serve"
    else:
        return
    # Other programs may be using the node, so it is not restarted.
    warnings.warn(
        f"{key} has no effect: the node in {settings.folder} {problem}; "
        f"stop it with kit.stop() and create the kit again, or check {setting} in its configuration",
        stacklevel=4,
    )
