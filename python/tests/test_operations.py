"""A kit's generated methods, the CLI's flags as arguments, and attaching to a node by address."""

import datetime
import difflib
import inspect
import multiprocessing
import os
import pickle
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import generate_operations
import pytest

from ipfs_kit import IPFSConfigurationError, IPFSConnectionError, IPFSError, IPFSSimpleAPI, _running, daemon, ipfs_kit
from ipfs_kit._flags import request

# Read at import, because the fixtures remove it from the environment.
IS_UPDATE = os.environ.get("IPFS_KIT_UPDATE") == "1"


@pytest.fixture(scope="module")
def master(shared_home: Path) -> Iterator[ipfs_kit]:
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("IPFS_KIT_LISTEN", "127.0.0.1:0")
        environment.setenv("IPFS_KIT_API_LISTEN", "127.0.0.1:0")
        environment.setenv("IPFS_KIT_ZONE", "east")
        kit = ipfs_kit(role="master")
    with kit:
        yield kit


@pytest.fixture(scope="module")
def address(master: ipfs_kit) -> str:
    return (master.settings.folder / "api.addr").read_text().strip()


def cli(kit: ipfs_kit, *arguments: str) -> Any:
    return daemon.run(["--folder", str(kit.settings.folder), *arguments])


def test_the_generated_methods_are_current() -> None:
    generated, target = generate_operations.generate(), generate_operations.TARGET
    if IS_UPDATE:
        target.write_text(generated, encoding="utf-8")
    changes = list(difflib.unified_diff(target.read_text(encoding="utf-8").splitlines(), generated.splitlines(), n=1))
    assert not changes, "Run `IPFS_KIT_UPDATE=1 python/test.sh`:\n" + "\n".join(changes[:40])


def test_every_method_has_a_docstring_and_a_signature(master: ipfs_kit) -> None:
    public = {name: inspect.getattr_static(master, name, None) for name in dir(master) if not name.startswith("_")}
    methods = {name: method for name, method in public.items() if inspect.isfunction(method)}
    assert {"pin_status", "ipfs_add", "files_cp"} <= methods.keys()
    for name, method in methods.items():
        assert inspect.getdoc(method), name
        assert "args" not in inspect.signature(method).parameters, name
    assert "replicas" in inspect.signature(master.ipfs_add).parameters


def test_required_fields_are_positional_and_keywords_still_work(master: ipfs_kit) -> None:
    cid = master.ipfs_add_bytes(b"positional", constraint=None)["cid"]
    assert master.pin_status(cid, correlation_id="mine")["correlation_id"] == "mine"
    assert master.files_cp(f"/ipfs/{cid}", "/a")["success"]
    assert master.files_cp(from_="/a", to="/b")["success"]
    assert master.files_cp(**{"from": "/b", "to": "/c"})["success"]
    assert master.files_stat("/c")["cid"] == cid
    assert master.pin_status()["code"] == master.pin_add(cid, replcas=1)["code"] == "E_USAGE"
    with pytest.raises(TypeError, match="takes 1 positional"):
        master.pin_status(cid, "extra")
    with pytest.raises(TypeError, match="multiple values"):
        master.pin_status(cid, cid=cid)


def test_flags_give_the_same_pin_as_in_the_cli(master: ipfs_kit) -> None:
    member = master.node_show()["name"]
    first, second = (master.ipfs_add_bytes(data, pin=False)["cid"] for data in (b"first", b"second"))
    flags = f"--replicas 1-3 --zone east --on {member} --meta title=T --tag a --tag b --index all --expire 30d"
    cli(master, "pin", "add", first, "--public", *flags.split())
    meta = {"title": "T"}
    same = {"replicas": "1-3", "zone": "east", "on": member, "meta": meta, "tag": ["a", "b"], "index": "all"}
    master.pin_add(second, expire="30d", public=True, **same)
    third = IPFSSimpleAPI(role="master").add(b"third", expire=30 * 86_400, public=True, **same)["cid"]
    assert meta == {"title": "T"}

    expected, *others = (master.pin_status(cid) for cid in (first, second, third))
    for pin in others:
        for field in ("replicas_min", "replicas_max", "constraint", "metadata"):
            assert pin[field] == expected[field], field
        assert round((pin["expires_ms"] - pin["created_ms"]) / 86_400_000) == 30
    assert master.pin_add(**master.ask("pin.status", {"cid": second}))["success"]


@pytest.mark.parametrize(
    ("size", "duration"), [("1.5TB", "1m30s"), ("500Gi", "2 weeks"), ("64 kib", "1month"), ("12", "1.5y")]
)
def test_quantities_mean_the_same_as_in_the_cli(master: ipfs_kit, size: str, duration: str) -> None:
    cli(master, "cluster", "limits", "set", "--bytes", size, "--life", duration)
    limits = master.cluster_limits()
    expected = {field: limits[field] for field in ("bytes_max", "life_ms_max")}
    assert request("cluster.limits.set", {"bytes": size, "life": duration}, master.ask) == expected


def test_flags_merge_into_nested_fields(master: ipfs_kit) -> None:
    task = master.task_run(
        {"kind": "noop"}, limits={"open_files": 9}, time=datetime.timedelta(minutes=2), cpus=0.5, no_reuse=True
    )
    spec = master.task_spec(task["id"])
    assert (spec["limits"]["open_files"], spec["limits"]["wall_ms"]) == (9, 120_000)
    assert (spec["schedule"]["cpu_millis"], spec["results"]["reuse"]) == (500, False)


@pytest.mark.parametrize(
    "arguments",
    [
        {"replicas": "3-2"},
        {"replicas": True},
        {"replicas": [1, 2]},
        {"replicas": 1, "replicas_max": 2},
        {"expire": "30"},
        {"expire": "1M"},
        {"expire": "3 fortnights"},
        {"expire": -1},
        {"expire": float("nan")},
        {"public": "no"},
        {"tag": "a", "metadata": {"tags": "b"}},
        {"remote": "offsite", "no_remote": True},
    ],
    ids=str,
)
def test_an_invalid_flag_is_a_usage_error_that_names_it(master: ipfs_kit, arguments: dict[str, Any]) -> None:
    result = master.ipfs_add_bytes(b"never added", **arguments)
    assert result["code"] == "E_USAGE"
    assert result["error"].startswith(tuple(arguments))


def test_a_kit_attaches_by_address_and_token(master: ipfs_kit, address: str, home: Path) -> None:
    token = master.api_token_create("writer", scope="pin", expire="1h")["token"]
    (home / "file").write_bytes(b"over TCP")
    with ipfs_kit(api=address, api_token=token) as kit:
        cid = kit.ipfs_add(home / "file", replicas=1)["cid"]
        assert master.read(cid) == pickle.loads(pickle.dumps(kit)).read(cid) == b"over TCP"
        assert kit.role == "master" and kit.cluster_ready and kit in _running.kits()
        assert address in repr(kit) and token not in repr(kit) + repr(kit.settings)
        with pytest.raises(IPFSError, match="scope"):
            kit.ask("user.add", {"name": "alice"})
        with pytest.raises(IPFSConfigurationError, match="cannot stop"):
            kit.stop()
        assert kit.health()["ready"]
    assert kit not in _running.kits()
    token_file = master.settings.folder / "api.token"
    with IPFSSimpleAPI(api=f"http://{address}", api_token_file=token_file) as api, api.open(cid) as file:
        assert api.cat(cid) == file.read() == b"over TCP"
    assert [path.name for path in home.iterdir()] == ["file"], "a local node was created"


def test_a_child_uses_an_attached_kit(master: ipfs_kit, address: str, start_method: str) -> None:
    with ipfs_kit(api=address, api_token_file=master.settings.folder / "api.token") as kit:
        cid = kit.add_bytes(b"for a child", {})["root"]
        child = multiprocessing.get_context(start_method).Process(target=kit.read, args=(cid,))
        child.start()
        child.join()
        assert child.exitcode == 0


def test_a_failure_to_attach_starts_no_node(address: str, home: Path) -> None:
    token = "0" * 64
    with pytest.raises(IPFSError) as failure:
        ipfs_kit(api=address, api_token=token)
    assert failure.value.code == "E_UNAUTHORISED"
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with pytest.raises(IPFSConnectionError, match="no node answers at 127.0.0.1"):
            ipfs_kit(api=f"127.0.0.1:{unused.getsockname()[1]}", api_token=token)
    for arguments, message in [
        ({"api": address}, "requires a token"),
        ({"api_token": token}, "without an address"),
        ({"api": address, "token": token}, "as api_token"),
        ({"api": f"ftp://{address}", "api_token": token}, "https://"),
        ({"api": "localhost", "api_token": token}, "port is missing"),
    ]:
        with pytest.raises(IPFSConfigurationError, match=message):
            ipfs_kit(**arguments)
    assert not list(home.iterdir())
