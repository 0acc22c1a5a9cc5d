"""``enable_libp2p``, ``libp2p_serve``, and the methods that use the IPFS network, between nodes on loopback."""

import asyncio
import queue
from collections.abc import Iterator
from pathlib import Path

import pytest

from ipfs_kit import AsyncIPFSSimpleAPI, IPFSError, IPFSSimpleAPI, IPFSValidationError, daemon, ipfs_kit
from ipfs_kit_py.ipfs import ipfs_py
from ipfs_kit_py.libp2p_peer import IPFSLibp2pPeer

LOOPBACK = "/ip4/127.0.0.1/tcp/0"


@pytest.fixture(scope="module")
def server(shared_home: Path) -> Iterator[IPFSLibp2pPeer]:
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv("IPFS_KIT_IPFS_LISTEN", LOOPBACK)
        monkeypatch.setenv("IPFS_KIT_IPFS_LOOPBACK_DHT", "true")
        monkeypatch.setenv("IPFS_KIT_IPFS_TIMEOUT", "2s")
        peer = IPFSLibp2pPeer(ipfs_path=shared_home / "server", libp2p_serve=True)
        assert peer.get_peer_id()
    with peer:
        yield peer


@pytest.fixture(scope="module")
def client(shared_home: Path, server: IPFSLibp2pPeer) -> Iterator[IPFSSimpleAPI]:
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv("IPFS_KIT_IPFS_LOOPBACK_DHT", "true")
        # Without `ipfs.network`, these had no effect before. `enable_libp2p` must not give them one.
        monkeypatch.setenv("IPFS_KIT_IPFS_SERVE", "true")
        monkeypatch.setenv("IPFS_KIT_IPFS_ANNOUNCE", "all")
        api = IPFSSimpleAPI(ipfs_path=shared_home / "client", enable_libp2p=True)
    assert api.peers() == []
    assert api.connect(server.get_multiaddrs()[0])["peer"] == server.get_peer_id()
    daemon.wait_until(lambda: api.kit.ask("id")["lan_dht_peers"] > 0, 60, "there is no DHT peer")
    with api:
        yield api


def test_enable_libp2p_fetches_and_publishes_nothing(client: IPFSSimpleAPI, server: IPFSLibp2pPeer) -> None:
    swarm = client.kit.ask("id")
    assert (swarm["network"], swarm["serves"]) == ("local", False)
    assert swarm["addrs"] and all(address.startswith("/ip4/127.0.0.1/") for address in swarm["addrs"])
    assert [peer["peer"] for peer in client.peers()] == [server.get_peer_id()]
    assert server.is_connected(swarm["id"]) and not server.is_connected(server.get_peer_id())

    assert client.cat(server.store_content(b"served")) == b"served"
    private = client.add(b"private")["cid"]
    with pytest.raises(IPFSError, match="E_UNAVAILABLE"):
        server.request_content(private)
    with pytest.raises(IPFSError, match="serve"):
        IPFSLibp2pPeer(kit=client.kit).announce_content(private)
    assert server.find_providers(private) == []


def test_publish_and_resolve(client: IPFSSimpleAPI, server: IPFSLibp2pPeer) -> None:
    cid = server.store_content(b"named")
    published = client.publish(cid, lifetime="1h30m", ttl=90)
    assert (published["dht_peers"], published["ttl_ms"]) == (1, 90_000)
    assert client.kit.ask("name.show", {"name": published["ipns_name"]})["valid_ms"] in range(5_000_000, 5_400_001)

    async def on_the_server() -> tuple[str, int]:
        async with AsyncIPFSSimpleAPI(ipfs_path=server.kit.settings.folder) as api:
            return (await api.resolve(published["ipns_name"]))["path"], len(await api.peers())

    assert asyncio.run(on_the_server()) == (f"/ipfs/{cid}", 1)
    for lifetime in ("soon", "24", -1, float("nan")):
        with pytest.raises(IPFSValidationError, match="lifetime"):
            client.publish(cid, lifetime=lifetime)


def test_pubsub(client: IPFSSimpleAPI, server: IPFSLibp2pPeer) -> None:
    sender, received = IPFSLibp2pPeer(kit=client.kit), queue.Queue()
    server.subscribe_to_topic("news", received.put)
    daemon.wait_until(lambda: sender.get_topic_peers("news") == [server.get_peer_id()], 60, "there is no subscriber")
    sent = [bytes([number, 0xFF]) for number in range(5)]
    for data in sent:
        sender.publish_to_topic("news", data)
    messages = [received.get(timeout=60) for _ in sent]
    assert sorted(message["data"] for message in messages) == sent
    assert messages[0]["from"] == sender.get_peer_id()
    server.unsubscribe_from_topic("news")
    daemon.wait_until(lambda: server.list_topics() == [], 60, "the subscription stays")
    with pytest.raises(IPFSError, match="topic"):
        server.subscribe_to_topic("long" * 1000, received.put)


def test_a_node_that_is_attached_by_address(server: IPFSLibp2pPeer) -> None:
    address, local = f"unix:{server.kit.settings.folder}/api.sock", ipfs_kit()
    with IPFSLibp2pPeer(api=address) as attached:
        attached.subscribe_to_topic("attached", print)
        assert "attached" in server.list_topics()
    node = ipfs_py(api=address)
    assert node.is_daemon_healthy() and node.stop_daemon()["error_type"] == "configuration_error"
    assert daemon.process_of(local.settings.folder) and daemon.process_of(server.kit.settings.folder)


def test_the_setting_lasts_for_one_run_and_restarts_no_node(home: Path) -> None:
    ipfs_kit(enable_libp2p=True).stop()
    plain = IPFSSimpleAPI()
    process = daemon.process_of(plain.kit.settings.folder)
    with pytest.warns(UserWarning, match="enable_libp2p has no effect"):
        ipfs_kit(enable_libp2p=True)
    assert daemon.process_of(plain.kit.settings.folder) == process
    with pytest.raises(IPFSError, match="ipfs.network"):
        plain.peers()


def test_a_configured_network_is_left_as_it_is(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("IPFS_KIT_IPFS_NETWORK", "local")
    monkeypatch.setenv("IPFS_KIT_IPFS_LISTEN", LOOPBACK)
    api = IPFSSimpleAPI(enable_libp2p=True)
    assert api.kit.ask("id")["serves"]
    with pytest.warns(UserWarning, match="DHT"):
        assert api.publish(api.add(b"no peers")["cid"])["dht_peers"] == 0


def test_serving_is_not_turned_on_in_a_running_node(client: IPFSSimpleAPI) -> None:
    with pytest.warns(UserWarning, match="libp2p_serve has no effect"):
        ipfs_kit(ipfs_path=client.kit.settings.folder, libp2p_serve=True)
