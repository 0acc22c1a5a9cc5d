"""The cases of python_modules.sh. Each has its own home directory, in which the modules start their nodes."""

import functools
import json
import os
import queue
import sys
import tempfile
import threading
from collections.abc import Callable
from unittest import mock

from harness.nodes import LISTEN, TIMEOUT_SECONDS, clean_environment, wait_for
from harness.runner import Case, Network, parser_of, run
from remote_nodes import assert_same
from remote_servers import BUCKET, REGION, Garage, Key
from remote_storacha_cases import REMOTE, start_master, start_service

from ipfs_kit import IPFSError, IPFSSimpleAPI, daemon, ipfs_kit, settings
from ipfs_kit_py.ipfs import ipfs_py
from ipfs_kit_py.libp2p_peer import IPFSLibp2pPeer
from ipfs_kit_py.s3_kit import s3_kit
from ipfs_kit_py.storacha_kit import storacha_kit
from ipfs_kit_py.tiered_cache import TieredCacheManager

MIB = 1 << 20


def in_new_home(check: Case) -> Case:
    @functools.wraps(check)
    def case(network: Network) -> None:
        home = tempfile.mkdtemp(dir=network.work)
        environment = clean_environment() | {
            "HOME": home,
            "XDG_STATE_HOME": home,
            "IPFS_KIT_PROGRAM": str(network.options.program),
            "IPFS_KIT_IPFS_LOOPBACK_DHT": "true",
        }
        network.enter_context(mock.patch.dict(os.environ, environment, clear=True))
        network.callback(daemon.Daemon(settings.load({})).stop)
        check(network)

    return case


def error_of(call: Callable[[], object]) -> IPFSError:
    try:
        call()
    except IPFSError as error:
        return error
    raise AssertionError("the call succeeded")


def wait_for_dht(kit: ipfs_kit) -> None:
    wait_for("a DHT peer", lambda: kit.ask("id")["lan_dht_peers"])


def enable_libp2p_reads_from_kubo_and_serves_nothing(network: Network) -> None:
    kubo, api, path = network.kubo(), IPFSSimpleAPI(enable_libp2p=True), network.file(3 * MIB)
    # The node has no QUIC listener, and must still be able to dial.
    api.connect(kubo.address("/quic-v1"))
    assert [peer["peer"] for peer in api.peers()] == [kubo.id]
    wait_for_dht(api.kit)
    private = api.add(os.urandom(100), metadata={"ipfs-kit.public": "true"})["cid"]
    assert api.cat(kubo.add(path)) == path.read_bytes()
    assert "deadline exceeded" in kubo.error("--timeout=3s", "block", "get", private)
    assert kubo.providers(private) == []


def simple_api_exchanges_names_with_kubo(network: Network) -> None:
    kubo, api = network.kubo(), IPFSSimpleAPI(enable_libp2p=True)
    api.connect(kubo.address())
    wait_for_dht(api.kit)
    cid = kubo.add(network.file(100))
    assert kubo.resolve(api.publish(cid, lifetime="24h", ttl="1h")["ipns_name"]) == f"/ipfs/{cid}"
    name = kubo.generate_key("site")
    kubo.run("name", "publish", "--key", "site", cid)
    assert api.resolve(name)["path"] == f"/ipfs/{cid}"


def ipfs_and_cache_read_from_kubo(network: Network) -> None:
    kubo, node, path = network.kubo(), ipfs_py(enable_libp2p=True), network.file(MIB)
    node.kit.ask("swarm.connect", {"peer": kubo.address()})
    pinned, cached = kubo.add(network.directory(3)), kubo.add(path)
    assert node.ipfs_add_pin(pinned)["success"]
    cache = TieredCacheManager(kit=node.kit)
    assert cache.prefetch(cached)["bytes"] >= MIB
    assert node.dag_put({"a": 1})["cid"] == kubo.text("dag", "put", stdin=b'{"a":1}')
    kubo.stop()
    assert node.ipfs_ls_path(pinned)["count"] == 3
    assert cache.get(cached) == path.read_bytes()


def libp2p_peer_serves_and_announces_to_kubo(network: Network) -> None:
    os.environ["IPFS_KIT_IPFS_LISTEN"] = ",".join(LISTEN)
    kubo, peer, content = network.kubo(), IPFSLibp2pPeer(libp2p_serve=True), os.urandom(2 * MIB)
    kubo.run("swarm", "connect", peer.get_multiaddrs()[0])
    wait_for("the connection", lambda: peer.is_connected(kubo.id))
    wait_for_dht(peer.kit)
    cid = peer.store_content(content)
    peer.announce_content(cid)
    wait_for("the provider record", lambda: peer.get_peer_id() in kubo.providers(cid))
    assert kubo.run("cat", cid) == content

    path = network.file(100)
    theirs = kubo.add(path)
    kubo.run("routing", "provide", theirs)
    wait_for("Kubo's record", lambda: kubo.id in [provider["id"] for provider in peer.find_providers(theirs)])
    assert peer.request_content(theirs) == path.read_bytes()


def libp2p_peer_exchanges_messages_with_kubo(network: Network) -> None:
    kubo, peer, received = network.kubo(), network.enter_context(IPFSLibp2pPeer()), queue.Queue()
    assert peer.connect_peer(kubo.address())
    peer.subscribe_to_topic("in", received.put)
    wait_for("Kubo sees the subscription", lambda: peer.get_peer_id() in kubo.subscribers("in"))
    kubo.run("pubsub", "pub", "in", stdin=b"\xff\x00")
    message = received.get(timeout=TIMEOUT_SECONDS)
    assert (message["from"], message["data"]) == (kubo.id, b"\xff\x00")

    with kubo.background("pubsub", "sub", "--enc=json", "out") as subscriber:
        wait_for("Kubo's subscription", lambda: peer.get_topic_peers("out") == [kubo.id])
        lines = queue.Queue()
        threading.Thread(target=lambda: lines.put(subscriber.stdout.readline()), daemon=True).start()
        peer.publish_to_topic("out", "hello")
        # Multibase: base64url of "hello".
        assert json.loads(lines.get(timeout=TIMEOUT_SECONDS))["data"] == "uaGVsbG8"


def s3_kit_transfers_files_with_garage(network: Network) -> None:
    garage = network.keep(Garage(network.options.garage, network.path()))
    garage.up()

    def client(key: Key) -> s3_kit:
        config = {"endpoint": garage.url, "region": REGION, "accessKey": key.id, "secretKey": key.secret}
        return s3_kit(metadata={"s3cfg": config})

    os.environ["AWS_SESSION_TOKEN"] = "belongs-to-another-key"
    s3, tree, copy = client(garage.key), network.directory(3), network.path()
    (tree / ".hidden").write_bytes(b"hidden")
    for path in network.file(100), network.file(MIB):
        assert s3.s3_ul_file(path, "one/file.bin", BUCKET)["written"] == 1
        assert garage.bucket.get("one/file.bin") == path.read_bytes()
    uploaded = s3.s3_ul_dir(tree, "tree", BUCKET)
    assert garage.bucket.sizes("tree/") == {path.name: path.stat().st_size for path in tree.iterdir()}
    assert s3.kit.ipfs_pin_ls()["count"] == 0

    assert s3.s3_dl_dir("tree", copy, BUCKET)["cid"] == uploaded["cid"]
    assert_same(copy, tree)
    assert list(s3.kit.ipfs_pin_ls()["pins"]) == [uploaded["cid"]]

    garage.bucket.put("taken/.hidden", b"another object")
    assert error_of(lambda: s3.s3_export(uploaded["cid"], "taken", BUCKET)).code == "E_DESTINATION"
    assert garage.bucket.get("taken/.hidden") == b"another object"
    assert error_of(lambda: s3.s3_import("absent", BUCKET)).code == "E_NOT_FOUND"
    refused = error_of(lambda: client(garage.reader).s3_ul_dir(tree, "refused", BUCKET))
    assert refused.code == "E_REMOTE" and garage.reader.secret not in str(refused)


def storacha_kit_stores_and_removes_uploads(network: Network) -> None:
    service = start_service(network)
    master = start_master(network, service, service.grant())
    storacha, path, car = storacha_kit(ipfs_path=master.directory), network.file(2 * MIB), network.path()
    assert list(storacha.space_ls()["spaces"]) == [REMOTE]
    assert storacha.w3_up(path, "other")["error_type"] == "configuration_error"

    cid = storacha.w3_up(path, timeout=TIMEOUT_SECONDS)["cid"]
    local = storacha.kit.ipfs_add_bytes(os.urandom(100))["cid"]
    assert [upload["cid"] for upload in storacha.w3_list()["uploads"]] == [cid]
    assert storacha.w3_cat(cid)["data"] == path.read_bytes()
    assert storacha.w3_remove(local)["error_type"] == "content_not_found"

    assert storacha.kit.save_car(local, car)["success"]
    assert storacha.w3_up_car(car, timeout=TIMEOUT_SECONDS)["cid"] == local
    assert storacha.space_info()["stored_pins"] == 2
    assert set(service.call("uploads")) == {cid, local}

    assert storacha.w3_remove(cid)["success"]
    wait_for("the upload is removed", lambda: list(service.call("uploads")) == [local])
    assert cid in storacha.kit.ipfs_pin_ls()["pins"]

    service.stop()
    assert storacha.w3_up(network.file(100), timeout=1)["error_type"] == "timeout_error"


CASES = [
    enable_libp2p_reads_from_kubo_and_serves_nothing,
    simple_api_exchanges_names_with_kubo,
    ipfs_and_cache_read_from_kubo,
    libp2p_peer_serves_and_announces_to_kubo,
    libp2p_peer_exchanges_messages_with_kubo,
    s3_kit_transfers_files_with_garage,
    storacha_kit_stores_and_removes_uploads,
]

if __name__ == "__main__":
    parser = parser_of("python_modules.sh", "--kubo", "--garage", "--modules")
    sys.exit(run(parser, [in_new_home(case) for case in CASES]))
