"""What a kit does with requests, good and bad."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from ipfs_kit import AsyncIPFSSimpleAPI, IPFSSimpleAPI, ipfs_kit
from ipfs_kit.errors import IPFSConfigurationError, IPFSContentNotFoundError, in_calls

ABSENT = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e"


@pytest.fixture(scope="module")
def kit(shared_home: Path) -> Iterator[ipfs_kit]:
    with ipfs_kit() as kit:
        yield kit


def test_there_are_three_refusals(kit: ipfs_kit) -> None:
    with pytest.raises(ValueError, match="there is no operation 'ipfs_bake'"):
        kit("ipfs_bake")
    with pytest.raises(PermissionError, match="for masters; this node is a leecher"):
        kit("ipfs_cluster_ctl_add_pin", path=ABSENT)
    with pytest.raises(PermissionError):
        kit("node.rm", node="n2")
    with pytest.raises(AttributeError, match="cluster"):
        kit("node.ls")


def test_the_cache_has_its_names(kit: ipfs_kit) -> None:
    cid = kit("ipfs_add_bytes", data=b"stored here")["cid"]
    assert kit("prefetch", key=cid)["blocks"] == 0
    assert kit("move_to_tier", key=cid, target_tier="disk")["code"] == "E_NOT_FOUND"
    assert kit("move_to_tier", key=cid, target_tier="filecoin")["code"] == "E_USAGE"
    assert kit("clear_cache")["blocks"] == 0
    assert kit("get_cache_stats")["hit_rate"] == 0
    assert len(kit.cache_stats()["tiers"]) == 4


def test_a_failure_never_looks_like_a_success(kit: ipfs_kit) -> None:
    result = kit("ipfs_cat", cid=f"{ABSENT}/nothing", correlation_id="mine")
    assert (result["success"], result["correlation_id"]) == (False, "mine")
    assert result["error_type"] == "content_not_found"
    assert result["code"] == "E_NOT_FOUND"
    with pytest.raises(KeyError, match="ipfs_cat failed: .*E_NOT_FOUND"):
        result["data"]
    slip = kit("pin.add", cid="bafy")
    assert (slip["error_type"], slip["recoverable"]) == ("validation_error", False)


def test_wrong_types_are_told_at_once(kit: ipfs_kit) -> None:
    for call in (lambda: kit.ipfs_cat(5), lambda: kit.ipfs_add_pin(pin=None), lambda: kit.ipfs_add_bytes(5)):
        with pytest.raises(TypeError, match="not (int|NoneType)"):
            call()
    with pytest.raises(TypeError):
        ipfs_kit(metadata="worker")  # type: ignore[arg-type]
    with pytest.raises(IPFSConfigurationError, match="no role 'boss'"):
        ipfs_kit(role="boss")


def test_an_add_counts_what_it_skipped(kit: ipfs_kit, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("added")
    (tmp_path / ".hidden").write_text("skipped")
    os.mkfifo(tmp_path / "pipe")
    assert kit.ipfs.add(tmp_path)["skipped"] == {"hidden": 1, "special": 1, "ignored": 0}
    assert kit.ipfs.add(tmp_path, hidden=True)["skipped"]["hidden"] == 0


def test_names_of_old_and_operations_are_one_thing(kit: ipfs_kit, tmp_path: Path) -> None:
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder" / "file").write_bytes(b"bytes of a file")
    added = kit.ipfs.add(tmp_path / "folder")
    assert added["cid"] == added["Hash"] == kit("add", path=str(tmp_path / "folder"))["root"]
    assert added["Name"] == "folder"
    assert [item["name"] for item in kit.ipfs_ls_path(added["cid"])["items"]] == ["file"]
    assert kit.ipfs_cat(f"{added['cid']}/file", offset=9)["data"] == b"a file"
    assert added["cid"] in kit.ipfs_get_pinset()["ipfs"]
    kit.ipfs_get(added["cid"], tmp_path / "copy")
    assert (tmp_path / "copy" / "file").read_bytes() == b"bytes of a file"
    assert kit.ipfs_get(added["cid"], tmp_path / "copy")["code"] == "E_DESTINATION"
    node = kit.dag_put({"link": {"/": added["cid"]}, "n": 1})
    assert kit.dag_get(f"{node['cid']}/n")["data"] == 1
    assert kit.block_get(kit.block_put(b"raw")["cid"])["data"] == b"raw"
    kit.save_car(added["cid"], tmp_path / "c.car")
    assert kit.load_car(tmp_path / "c.car")["cid"] == added["cid"]
    assert kit.ipfs_remove_pin(added["cid"])["success"]
    assert not kit.ipfs_remove_pin(added["cid"])["success"]


def test_the_simple_api_raises(kit: ipfs_kit, tmp_path: Path) -> None:
    with IPFSSimpleAPI(ipfs_path=kit.settings.folder) as api:
        cid = api.add_json({"a": 1})["cid"]
        assert api.cat(cid) == api.get(cid) == b'{"a": 1}'
        with api.open(cid) as file:
            file.seek(2)
            assert file.read(1) == b"a"
        assert api.exists(cid) and cid in api.list_pins()
        assert not api.exists(f"{cid}/nothing")
        with pytest.raises(IPFSContentNotFoundError):
            api.get(f"{cid}/nothing")
        seen: list[int] = []
        (tmp_path / "f").write_bytes(b"x" * 100_000)
        assert kit.ipfs_add(tmp_path / "f", on_bytes=seen.append)["Size"] == 100_000
        assert seen[-1] == 100_000
        assert "leecher" in repr(api) and "<td>leecher" in api._repr_html_()


def test_the_same_for_asyncio(kit: ipfs_kit) -> None:
    async def both() -> list[bytes]:
        async with AsyncIPFSSimpleAPI(ipfs_path=kit.settings.folder) as api:
            added = await asyncio.gather(*(api.add(bytes([value])) for value in (1, 2)))
            return [await api.cat(one["cid"]) for one in added]

    assert asyncio.run(both()) == [b"\x01", b"\x02"]


def test_hints_name_what_a_kit_has():
    hint = "`node.ls` shows them; `pin.rm bafy`, `cluster.token.create role=master` or set `listen`"
    assert in_calls(hint) == (
        "node_ls() shows them; ipfs_pin_rm('bafy'), cluster_token_create(role='master') or set `listen`"
    )


def test_a_task_is_submitted_and_awaited(tmp_path: Path, shared_home: Path) -> None:
    master = ipfs_kit(role="master", ipfs_path=tmp_path / "master")
    try:
        cid = master.add_bytes(b"one two three", {})["root"]
        limits = {"disk_bytes": 1 << 20}
        task = master.submit_cluster_task("analyze", {"cid": cid, "limits": limits}, priority=3, timeout=60)
        status = master.get_task_status(task["task_id"], wait=True)
        assert status["status"] == "succeeded"
        assert b'"words":3' in master.read(f"{status['result']}/analysis.jsonl")
        assert not master.cancel_task(task["task_id"])["success"]
        assert not master.submit_cluster_task("sleep")["success"]
    finally:
        master.stop()
