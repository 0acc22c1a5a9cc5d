"""Attaching to a node over HTTPS with a private CA, by URL or through a saved context."""

import multiprocessing
import pickle
from collections.abc import Iterator
from pathlib import Path

import fsspec
import pytest
from harness.nodes import free_port, variables
from https_redirect import tls_context

from ipfs_kit import IPFSError, IPFSSimpleAPI, daemon, ipfs_kit
from ipfs_kit_py.libp2p_peer import IPFSLibp2pPeer


@pytest.fixture(scope="module")
def by_url(shared_home: Path) -> dict[str, str]:
    tls_context(shared_home)
    address = f"127.0.0.1:{free_port()}"
    api = {"listen": address, "tls_certificate": shared_home / "server.pem", "tls_key": shared_home / "server.key"}
    ipfs = {"network": "local", "listen": "/ip4/127.0.0.1/tcp/0", "mdns": "false", "bootstrap": "", "routers": ""}
    with pytest.MonkeyPatch.context() as environment:
        for name, value in (variables("api", api) | variables("ipfs", ipfs)).items():
            environment.setenv(name, value)
        environment.setenv("IPFS_KIT_LISTEN", "127.0.0.1:0")
        kit = ipfs_kit(role="master")
    # Closed, so that no file system falls back to it. A master keeps running.
    with kit:
        (token := shared_home / "token").write_text(kit.api_token_create("laptop", scope="admin")["token"])
    return {"api": f"https://{address}", "api_token_file": str(token), "api_ca_file": str(shared_home / "ca.pem")}


@pytest.fixture(params=["url", "context"])
def arguments(
    request: pytest.FixtureRequest, by_url: dict[str, str], home: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[dict[str, str]]:
    """The context's first endpoint is down."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(home / "config"))
    if request.param == "context":
        flags = ["--token-file", by_url["api_token_file"], "--ca-file", by_url["api_ca_file"]]
        daemon.run(["context", "add", "prod", f"https://127.0.0.1:{free_port()}", by_url["api"], *flags])
    yield by_url if request.param == "url" else {"context": "prod"}
    assert {path.name for path in home.iterdir()} <= {"config"}, "a local node was created"


def test_a_kit_attaches_and_names_its_node(arguments: dict[str, str]) -> None:
    name = arguments.get("api", "prod")
    with ipfs_kit(**arguments) as kit, pickle.loads(pickle.dumps(kit)) as copy:
        cid = kit.add_bytes(b"over TLS", {})["root"]
        assert copy.read(cid) == b"over TLS" and name in repr(kit)
    assert name in repr(kit)
    with IPFSSimpleAPI(**arguments) as api, api.open(cid) as file:
        assert file.read() == b"over TLS"


def test_another_process_uses_the_file_system(arguments: dict[str, str]) -> None:
    explicit = fsspec.filesystem("ipfskit", **arguments)
    explicit.pipe_file("files/a", b"over TLS")
    with multiprocessing.get_context("spawn").Pool(1) as pool, ipfs_kit(**arguments):
        for system in (explicit, fsspec.filesystem("ipfskit")):
            assert pool.apply_async(system.read_bytes, ["files/a"]).get(60) == b"over TLS"


def test_a_method_that_runs_the_binary_reaches_the_node(arguments: dict[str, str]) -> None:
    with IPFSLibp2pPeer(**arguments) as peer:
        peer.subscribe_to_topic("news", print)
        assert "news" in peer.list_topics()


def test_a_failure_to_attach_says_why(by_url: dict[str, str], home: Path) -> None:
    for arguments, message in [
        (by_url | {"api_ca_file": None}, "UnknownIssuer"),
        (by_url | {"api": by_url["api"].replace("127.0.0.1", "localhost")}, "not valid for name"),
        (by_url | {"api_ca_file": "absent"}, "does not exist"),
        (by_url | {"api_ca_file": by_url["api_token_file"]}, "no certificate"),
        (by_url | {"api": by_url["api"].replace("https", "http")}, "without HTTPS"),
        (by_url | {"context": "prod"}, "its own endpoints"),
        ({"context": "absent"}, "no context absent"),
    ]:
        with pytest.raises(IPFSError, match=message):
            ipfs_kit(**arguments)
    assert not list(home.iterdir())
