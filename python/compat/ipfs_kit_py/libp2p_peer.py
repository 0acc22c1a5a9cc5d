"""``from ipfs_kit_py.libp2p_peer import IPFSLibp2pPeer``"""

import base64
from collections.abc import Callable
from typing import Any, ClassVar

from ipfs_kit import names

from ._base import KitClient
from ._subscription import Subscription

__all__ = ["IPFSLibp2pPeer"]


class IPFSLibp2pPeer(KitClient):
    """The node as an IPFS peer. It serves blocks only with the setting ``libp2p_serve``. Failures are raised."""

    _DEFAULTS: ClassVar = {"enable_libp2p": True}

    def __init__(self, *args: Any, **arguments: Any) -> None:
        super().__init__(*args, **arguments)
        self._subscriptions: dict[str, Subscription] = {}

    def get_peer_id(self) -> str:
        """The ID on the IPFS network, which is not the node's ID in its cluster."""
        return self.kit.ask("id")["id"]

    def get_multiaddrs(self) -> list[str]:
        """The addresses that other peers can dial."""
        return self.kit.ask("id")["addrs"]

    def connect_peer(self, peer_addr: str) -> bool:
        """Connects to a multiaddr that ends in ``/p2p/PEER_ID``, and returns true."""
        self.kit.ask("swarm.connect", {"peer": peer_addr})
        return True

    def is_connected(self, peer_id: str) -> bool:
        """Whether there is a connection to the peer now."""
        return any(peer["peer"] == peer_id for peer in self.kit.ask("swarm.peers")["items"])

    def store_content(self, data: bytes) -> str:
        """Adds and pins a file, and returns its CID."""
        return names.add_bytes(self.kit, data)["cid"]

    def request_content(self, cid: str) -> bytes:
        """Reads a file. Blocks that the cluster lacks are fetched from connected peers, and verified."""
        return self.kit.read(cid)

    def announce_content(self, cid: str) -> dict[str, Any]:
        """Announces a stored block in the DHT, once."""
        return self.kit.ask("routing.provide", {"cid": cid})

    def find_providers(self, cid: str, count: int = 20) -> list[dict[str, Any]]:
        """The peers that announce a CID, each with its ``id`` and ``addrs``."""
        found = self.kit.ask("routing.findprovs", {"cid": cid, "limit": count})["items"]
        return [{**provider, "id": provider["peer"]} for provider in found]

    def publish_to_topic(self, topic: str, data: bytes | str) -> None:
        """Publishes a pubsub message. Delivery is not confirmed."""
        self.kit.ask("pubsub.pub", {"topic": topic, "data": base64.b64encode(names.as_bytes(data)).decode()})

    def subscribe_to_topic(self, topic: str, handler: Callable[[dict[str, Any]], object]) -> None:
        """Calls ``handler`` on another thread with each message: ``from``, ``topic``, and ``data`` as bytes.

        It replaces this object's earlier handler of the topic.
        """
        self.unsubscribe_from_topic(topic)
        subscription = Subscription(self._command("pubsub", "sub", "--", topic), handler)
        subscription.start(lambda: topic in self.list_topics())
        self._subscriptions[topic] = subscription

    def unsubscribe_from_topic(self, topic: str) -> None:
        """Cancels this object's subscription, if it has one."""
        if subscription := self._subscriptions.pop(topic, None):
            subscription.cancel()

    def list_topics(self) -> list[str]:
        """The topics that the node subscribes to, for any of its clients."""
        return self.kit.ask("pubsub.ls")["items"]

    def get_topic_peers(self, topic: str) -> list[str]:
        """The IDs of the connected peers that subscribe to a topic."""
        return self.kit.ask("pubsub.peers", {"topic": topic})["items"]

    def close(self) -> None:
        """Cancels all subscriptions, and stops using the node."""
        for topic in list(self._subscriptions):
            self.unsubscribe_from_topic(topic)
        super().close()
