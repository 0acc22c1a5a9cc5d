"""The registry of data sets and models, on a standalone node and in a cluster."""

import json
import os
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from ipfs_kit import IPFSContentNotFoundError, IPFSError, IPFSValidationError, ipfs_kit
from ipfs_kit.data import Registry


@pytest.fixture(scope="module", params=["leecher", "master"])
def kit(shared_home: Path, request: pytest.FixtureRequest) -> Iterator[ipfs_kit]:
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv("XDG_CACHE_HOME", str(shared_home / "cache"))
        kit = ipfs_kit(role=request.param)
        yield kit
        kit.stop()


@pytest.fixture
def registry(kit: ipfs_kit, request: pytest.FixtureRequest) -> Registry:
    return Registry(kit, f"/{request.function.__name__}")


def is_pinned(kit: ipfs_kit, cid: str) -> bool:
    return cid in kit.ipfs_pin_ls()["pins"]


def test_versions_metadata_and_search(registry: Registry) -> None:
    models = registry.models
    assert models.list() == models.names() == models.search() == []
    first = models.add("net", b"one", metadata={"accuracy": 0.8, "layers": [1, 2], "tags": ["small", "cpu"]})
    tenth = models.add("net", b"ten", 10, metadata={"accuracy": 0.95})
    models.add("net", b"nine", "9")
    assert models.versions("net") == ["1", "9", "10"]
    assert models.get("net") == tenth
    assert registry.get("models/net@1") == first == models.list()[0]
    assert first.metadata["layers"] == [1, 2]
    assert registry.kit.read(first.cid) == b"one"
    assert models.search("properties.accuracy > 0.9") == [tenth]
    assert models.search("tags contains cpu") == [first]
    assert len(models.search(words="net")) == 3
    assert registry.datasets.search() == []

    with pytest.raises(IPFSError, match="E_DESTINATION"):
        models.add("net", b"other", 10)
    with pytest.raises(IPFSContentNotFoundError):
        models.get("net", 2)
    with pytest.raises(IPFSValidationError):
        models.add("../net", b"other")


def test_concurrent_writers_get_different_versions(registry: Registry) -> None:
    with ThreadPoolExecutor(3) as pool:
        entries = list(pool.map(lambda number: registry.models.add("net", b"race %d" % number), range(3)))
    assert sorted(entry.version for entry in entries) == ["1", "2", "3"]
    assert registry.models.search() == registry.models.list() == sorted(entries, key=lambda entry: entry.version)


def test_lineage_outlives_a_removed_parent(registry: Registry, tmp_path: Path) -> None:
    (tmp_path / "rows.jsonl").write_text("1\n2\n")
    raw = registry.datasets.add("raw", b"raw")
    clean = registry.datasets.add("clean", tmp_path, parents=["datasets/raw"], format="jsonl")
    model = registry.models.add("net", b"weights", parents=[clean])
    assert clean.samples == 2
    assert list(registry.get(clean.ref).dataset()) == [1, 2]
    assert [one["entry"] for one in registry.lineage(model)] == [clean, raw]
    registry.datasets.remove("raw", 1)
    assert registry.lineage(model.ref)[1] == {"ref": "datasets/raw@1", "cid": raw.cid, "entry": None}
    assert registry.datasets.names() == ["clean"]


def test_removal_keeps_content_that_others_need(registry: Registry, kit: ipfs_kit) -> None:
    models = registry.models
    cid = models.add("a", b"shared").cid
    models.add("b", b"shared")
    models.remove("b", 1)
    assert is_pinned(kit, cid)
    models.remove("a", 1)
    assert not is_pinned(kit, cid)

    own = kit.ipfs_add_bytes(b"pinned by the user", name="own")["cid"]
    assert models.add("c", own).cid == own
    models.add("c", b"pinned by the user")
    models.remove("c", 1)
    models.remove("c", 2)
    assert is_pinned(kit, own)
    assert models.search() == []


def test_a_failed_add_leaves_no_pin_and_a_newer_record_is_refused(registry: Registry, kit: ipfs_kit) -> None:
    before = kit.ipfs_pin_ls()["pins"].keys()
    with pytest.raises(IPFSValidationError, match="truncated"):
        registry.datasets.add("broken", b"not a tar", format="webdataset")
    assert kit.ipfs_pin_ls()["pins"].keys() == before

    record = kit.ipfs_add_bytes(json.dumps({"record_version": 2}))["cid"]
    kit.ask("files.cp", {"from": f"/ipfs/{record}", "to": f"{registry.root}/models/new/1", "parents": True})
    with pytest.raises(IPFSValidationError, match="has version 2"):
        registry.models.list()


def test_hidden_files_are_not_dropped_silently(registry: Registry, kit: ipfs_kit, tmp_path: Path) -> None:
    # The layout of a PyTorch distributed checkpoint.
    (tmp_path / "__0_0.distcp").write_bytes(b"tensors")
    (tmp_path / ".metadata").write_bytes(b"layout")
    with pytest.warns(UserWarning, match=r"\.metadata"):
        without = registry.models.add("net", tmp_path)
    assert registry.models.add("net", tmp_path, hidden=False).cid == without.cid
    assert kit.read(f"{registry.models.add('net', tmp_path, hidden=True).cid}/.metadata") == b"layout"


def test_a_version_has_the_content_of_its_links(registry: Registry, kit: ipfs_kit, tmp_path: Path) -> None:
    # The layout of the Hugging Face cache.
    (tmp_path / "blob").write_bytes(b"linked")
    (tmp_path / "snapshot").mkdir()
    (tmp_path / "snapshot/weights").symlink_to("../blob")
    assert kit.read(registry.models.add("net", tmp_path / "snapshot/weights").cid) == b"linked"
    with pytest.raises(IPFSValidationError, match="weights is a symbolic link"):
        registry.models.add("net", tmp_path / "snapshot")
    assert registry.models.add("net", tmp_path).version == "2"


def test_an_empty_path_is_not_the_working_directory(registry: Registry) -> None:
    with pytest.raises(IPFSValidationError, match="path is empty"):
        registry.models.add("net", "", hidden=False)


def test_a_direct_pin_does_not_count_as_keeping_the_content(registry: Registry, kit: ipfs_kit, tmp_path: Path) -> None:
    (tmp_path / "weights").write_bytes(b"below a direct pin")
    cid = kit.ipfs_add(tmp_path, pin=False)["cid"]
    kit.ask("pin.add", {"cid": cid, "name": "own", "direct": True})
    assert kit.ask("pin.status", {"cid": cid})["direct"]
    registry.models.add("net", cid)
    assert not kit.ask("pin.status", {"cid": cid}).get("direct")
    registry.models.remove("net", 1)
    assert is_pinned(kit, cid)


def test_a_version_does_not_expire_with_an_earlier_pin(registry: Registry, kit: ipfs_kit) -> None:
    cid = kit.ipfs_add_bytes(b"pinned for an hour", name="own", expires_in_ms=3_600_000)["cid"]
    assert kit.ask("pin.status", {"cid": cid})["expires_ms"]
    registry.models.add("net", cid)
    assert not kit.ask("pin.status", {"cid": cid}).get("expires_ms")
    registry.models.remove("net", 1)
    assert kit.ask("pin.status", {"cid": cid})["name"] == "own"


def test_the_manual_runs(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(home / "cache"))
    tests = Path(os.environ.get("PYTHON_TESTS_SOURCE") or Path(__file__).parent)
    manual = (tests.parents[1] / "docs/guides/python-data.md").read_text()
    blocks = re.findall(r"^```python\n(.*?)^```", manual, re.MULTILINE | re.DOTALL)
    assert blocks
    exec("\n".join(blocks), {})  # noqa: S102 - the manual is part of the repository
