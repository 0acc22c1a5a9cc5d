"""The modules of ipfs_kit_py on a cluster of a master and a worker. tests/peers/python_modules.sh adds other peers."""

import importlib
import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ipfs_kit import IPFSConfigurationError, IPFSValidationError, daemon, ipfs_kit
from ipfs_kit_py import cli
from ipfs_kit_py.ai_ml_integration import DatasetManager, IPFSDataLoader, ModelRegistry
from ipfs_kit_py.arrow_metadata_index import ArrowMetadataIndex
from ipfs_kit_py.cluster import ClusterManager, NodeRole, RoleManager
from ipfs_kit_py.ipfs import ipfs_py
from ipfs_kit_py.ipfs_cluster_ctl import ipfs_cluster_ctl
from ipfs_kit_py.ipfs_cluster_follow import ipfs_cluster_follow
from ipfs_kit_py.ipfs_cluster_service import ipfs_cluster_service
from ipfs_kit_py.s3_kit import s3_kit
from ipfs_kit_py.tiered_cache import TieredCacheManager


@pytest.fixture(scope="module")
def master(shared_home: Path) -> Iterator[ipfs_kit]:
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv("IPFS_KIT_LISTEN", "127.0.0.1:0")
        service = ipfs_cluster_service(metadata={"cluster_name": "modules"})
        assert service.ipfs_cluster_service_start()["running"]
        yield service.kit


@pytest.fixture(scope="module")
def worker(master: ipfs_kit) -> ipfs_kit:
    follow = ipfs_cluster_follow()
    assert follow.ipfs_follow_start("modules")["role"] == "worker"
    return follow.kit


@pytest.fixture(scope="module")
def leecher(master: ipfs_kit) -> ipfs_kit:
    return ipfs_kit(token=master.ask("cluster.token.create", {"role": "leecher"})["token"])


def test_members_that_listen_on_port_0_get_their_own_names(master: ipfs_kit, worker: ipfs_kit) -> None:
    members = ipfs_cluster_ctl().ipfs_cluster_ctl_peers_ls()["peers"]
    assert {member["name"] for member in members} == {kit.ask("status")["name"] for kit in (master, worker)}
    assert len(members) == 2
    assert all("127.0.0.1" in address for member in members for address in member["addresses"])


def test_ipfs(master: ipfs_kit, worker: ipfs_kit) -> None:
    here, there = ipfs_py(kit=master), ipfs_py(kit=worker)
    Path("note.txt").write_text("a note")
    cid = here.add("note.txt")["Hash"]
    assert there.cat(cid)["data"] == b"a note"
    assert there.ipfs_stat_path(f"/ipfs/{cid}")["Size"] == 6
    assert here.ipfs_remove_path(cid)["success"]
    assert cid not in here.ipfs_ls_pin()["pins"]

    block = here.block_put(b"a block")["cid"]
    assert here.pin_multiple([block, cid])["count"] == 2
    assert there.block_get(block)["data"] == b"a block"
    assert here.pin_multiple([cid, "no CID"])["error_type"] == "validation_error"

    assert here.ipfs_mkdir("/a/b")["success"]
    assert here.ipfs_stat_path("/a/b")["kind"] == "directory"
    assert here.ipfs_remove_path("/a")["success"]
    assert here.ipfs_stat_path("/a")["error_type"] == "content_not_found"
    assert not hasattr(here, "run_ipfs_command")


def test_the_daemon_runs_only_between_start_and_stop(master: ipfs_kit, shared_home: Path) -> None:
    node = ipfs_py(ipfs_path=shared_home / "standalone")
    assert not node.get_daemon_status()["running"] and not node.is_daemon_healthy()
    assert not (shared_home / "standalone").exists()
    peer = node.start_daemon()["peer"]
    before = daemon.process_of(shared_home / "standalone")
    assert node.restart_daemon()["peer"] == peer and node.is_daemon_healthy()
    assert daemon.process_of(shared_home / "standalone") != before
    assert node.stop_daemon()["success"] and not node.get_daemon_status()["running"]


def test_a_given_kit_excludes_settings_and_stays_open(master: ipfs_kit) -> None:
    with pytest.raises(TypeError, match="not both: role"):
        ipfs_py(kit=master, role="worker")
    with ipfs_py(kit=master) as node:
        assert node.ipfs_id()["ID"] == master.ipfs_id()["ID"]
    assert master.ipfs_id()["success"]


def test_cluster_ctl_and_follow(master: ipfs_kit, worker: ipfs_kit) -> None:
    ctl, follow = ipfs_cluster_ctl(), ipfs_cluster_follow()
    Path("pinned.txt").write_text("two replicas")
    cid = ctl.ipfs_cluster_ctl_add_pin("pinned.txt", name="pinned", replication=2)["cid"]
    assert ctl.ipfs_cluster_ctl_status(cid)["replicas_live"] == 2
    assert {member["status"] for member in ctl.ipfs_cluster_ctl_health()["health"]} == {"alive"}
    assert cid in follow.ipfs_follow_list()["pins"]
    assert ctl.ipfs_cluster_ctl_remove_pin(cid)["success"]
    assert cid not in ctl.ipfs_cluster_get_pinset()["pins"]
    with pytest.raises(PermissionError):
        ipfs_cluster_ctl(kit=worker).ipfs_cluster_ctl_add_pin(cid)


def test_without_a_cluster_nothing_succeeds(master: ipfs_kit, shared_home: Path) -> None:
    folder = shared_home / "absent"
    assert ipfs_cluster_ctl(ipfs_path=folder).ipfs_cluster_ctl_status()["code"] == "E_NO_NODE"
    assert not ipfs_cluster_service(ipfs_path=folder).ipfs_cluster_service_status()["running"]
    assert not folder.exists()
    follow = ipfs_cluster_follow(ipfs_path=folder)
    with pytest.warns(UserWarning, match="waits for"):
        assert "a master of 'other'" in follow.ipfs_follow_start("other")["error"]
    assert not follow.ipfs_follow_stop()["running"]


def test_cluster_manager(master: ipfs_kit, worker: ipfs_kit) -> None:
    manager = ClusterManager(role=NodeRole.MASTER)
    task = manager.create_task("noop")["task_id"]
    assert manager.get_task_status(task, wait=True)["status"] == "succeeded"
    assert [found["id"] for found in manager.get_tasks("succeeded", "noop")["tasks"]] == [task]
    assert manager.get_tasks(task_type="analyze")["count"] == manager.get_tasks("failed")["count"] == 0

    [member] = manager.get_nodes(NodeRole.WORKER, "alive")["nodes"]
    assert member["name"] == worker.ask("status")["name"]
    with pytest.raises(ValueError, match="online"):
        manager.get_nodes(status="online")
    assert manager.get_cluster_metrics()["quorum"]["has_quorum"]

    cid = master.ipfs_add_bytes(b"managed", replicas_min=2, replicas_max=2)["cid"]
    assert manager.find_content_providers(cid)["count"] == 2
    assert manager.get_content(cid)["data"] == b"managed"

    assert manager.propose_config_change("members.repair_grace", "7m")["success"]
    values = {item["name"]: item["value"] for item in worker.ask("cluster.config")["items"]}
    assert values["members.repair_grace"] == "7m"
    assert not manager.propose_config_change("no.such.key", 1)["success"]


def test_tiered_cache(master: ipfs_kit, leecher: ipfs_kit) -> None:
    cache, content = TieredCacheManager(kit=leecher), os.urandom(5000)
    cid = master.ipfs_add_bytes(content)["cid"]

    def cached(tier: str) -> bool:
        return cid in {block["cid"] for block in leecher.ask("cache.ls", {"tier": tier})["items"]}

    assert cache.prefetch(cid)["success"] and cached("memory")
    assert cache.get(cid) == content and cache.get_stats()["hit_rate"] > 0
    assert cache.move_to_tier(cid, "disk")["success"] and cached("disk") and not cached("memory")
    assert cache.clear(["memory"])["success"] and cached("disk")
    assert cache.batch_delete([cid])["bytes"] >= len(content) and not cached("disk")
    assert not cache.move_to_tier(cid, "s3")["success"]

    absent = master.ipfs_add_bytes(b"not stored yet", only_hash=True)["cid"]
    assert cache.batch_get([cid, absent]) == {cid: content, absent: None}
    with pytest.raises(IPFSValidationError, match=absent):
        cache.put("a name", b"not stored yet")
    assert cache.put(absent, b"not stored yet") == absent and cache.get(absent) == b"not stored yet"
    assert absent not in master.ipfs_pin_ls()["pins"]


@pytest.mark.filterwarnings("ignore:some records lack")
@pytest.mark.parametrize("is_standalone", [False, True])
def test_metadata_index(master: ipfs_kit, worker: ipfs_kit, shared_home: Path, is_standalone: bool) -> None:
    kit = ipfs_kit(ipfs_path=shared_home / "index") if is_standalone else master
    index = ArrowMetadataIndex(kit=kit)
    options = {"replicas_min": 1, "replicas_max": 1, "expires_in_ms": 10**9}
    cid = kit.ipfs_add_bytes(b"a,b\n", name="poll.csv", metadata={"kept": "1"}, **options)["cid"]

    def claims() -> list[tuple[object, ...]]:
        items = kit.ask("claim.ls", {"cids": [cid]})["items"]
        return [(item["claim"]["name"], item["claim"]["replicas_max"], item["claim"]["expires_ms"]) for item in items]

    before = claims()
    added = index.add({"cid": cid, "tags": ["raw", "poll"], "metadata": {"title": "Annual survey"}, "size_bytes": 9})
    assert added["updated"] and added["ignored"] == ["size_bytes"]
    record = index.get_by_cid(cid)
    assert (record["name"], dict(record["properties"])["kept"]) == ("poll.csv", "1")
    assert index.query([("tags", "contains", "raw")], ["cid"]).to_pylist() == [{"cid": cid}]
    assert index.search_text("annual")["cid"].to_pylist() == [cid]
    with pytest.raises(IPFSValidationError):
        index.query([("no_such_column", "==", 1)])

    assert index.delete_by_cid(cid) and not index.delete_by_cid(cid)
    assert index.get_by_cid(cid) is None
    assert index.add({"cid": cid})["updated"] and index.count([("tags", "contains", "poll")]) == 1
    assert claims() == before

    other = kit.ipfs_add_bytes(b"unpinned", pin=False)["cid"]
    assert not index.add({"cid": other, "filename": "other.txt"})["updated"]
    assert index.get_by_cid(other)["filename"] == "other.txt"
    if not is_standalone:
        snapshot = index.publish_index_dag()["dag_cid"]
        assert "manifest.json" in {entry["name"] for entry in worker.ipfs_ls(snapshot)["items"]}


def test_model_registry(master: ipfs_kit, worker: ipfs_kit) -> None:
    here, there = ModelRegistry(master.ipfs), ModelRegistry(ipfs_py(kit=worker))
    first = here.add_model(b"weights 1", "net", framework="torch")
    assert here.store_model(b"weights 2", "net")["version"] == "2"
    assert here.add_model(b"again", "net", "1")["code"] == "E_DESTINATION"
    assert there.load_model("net")["data"] == b"weights 2"
    assert Path(there.load_model("net", "1", "net.pt")["path"]).read_bytes() == b"weights 1"
    assert there.list_models()["models"]["net"]["1"]["metadata"] == {"framework": "torch"}
    assert here.delete_model("net", "2")["success"] and here.get_model_cid("net") == first["cid"]
    assert here.load_model("absent")["error_type"] == "content_not_found"
    with pytest.raises(TypeError, match="save the dict"):
        here.add_model({"weight": 1}, "net")


def test_dataset_manager_and_loader(master: ipfs_kit, leecher: ipfs_kit) -> None:
    manager, loader = DatasetManager(master), IPFSDataLoader(leecher, batch_size=8)
    Path("rows.jsonl").write_text("".join(f'{{"n": {number}}}\n' for number in range(30)))
    cid = manager.add_dataset("rows.jsonl", "rows", format="jsonl")["cid"]
    assert manager.get_dataset_cid("rows") == manager.list_datasets()["datasets"]["rows"]["1"]["cid"] == cid
    assert loader.load_dataset(manager.load_dataset("rows")["dataset"])["total_samples"] == 30

    assert loader.load_dataset(cid, format="jsonl")["success"] and len(loader) == 4
    first, second = ([row["n"] for batch in loader for row in batch] for _ in range(2))
    assert sorted(first) == sorted(second) == list(range(30)) and first != second
    assert loader.to_pytorch_dataset()[7] == {"n": 7}

    assert not loader.load_dataset(f"{cid}/absent")["success"]
    with pytest.raises(RuntimeError, match="no data set"):
        iter(loader)
    assert manager.delete_dataset("rows", "1")["success"] and manager.list_datasets()["count"] == 0


def test_the_manual_lists_every_method() -> None:
    source = Path(os.environ.get("PYTHON_TESTS_SOURCE") or Path(__file__).parent)
    manual = (source / "../../docs/reference/python-modules.md").read_text()
    rows = re.findall(
        r"^\| `(\w+)` \| `(\w+)`[^|]*\| (.*) \|$", manual.partition("## The IPFS network")[0], re.MULTILINE
    )
    assert len(rows) == 14
    for module, name, methods in rows:
        offered = dir(getattr(importlib.import_module(f"ipfs_kit_py.{module}"), name))
        assert {one for one in offered if one[0] != "_"} == {"kit", "close", *re.findall(r"`(\w+)`", methods)}


def test_cli(master: ipfs_kit, capfd: pytest.CaptureFixture[str]) -> None:
    on_master = ["--folder", str(master.settings.folder), "--output", "json"]
    assert cli.main([*on_master, "status"]) == 0
    assert json.loads(capfd.readouterr().out)["peer"] == master.ipfs_id()["ID"]
    command = [sys.executable, "-m", "ipfs_kit_py.cli", *on_master, "pin", "add", "no CID"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == cli.main(command[3:]) == 2 and "no CID" in done.stderr


def test_an_unknown_s3_setting_is_refused() -> None:
    with pytest.raises(IPFSConfigurationError, match="no key endpoint_url"):
        s3_kit(metadata={"s3cfg": {"endpoint_url": "http://127.0.0.1"}})


# Last, because it changes the cluster that the other tests share.
def test_role_manager_and_stopping(master: ipfs_kit, worker: ipfs_kit, leecher: ipfs_kit) -> None:
    name = leecher.ask("status")["name"]
    assert RoleManager(kit=leecher).evaluate_potential_roles()["name"] == name
    assert RoleManager(kit=worker).switch_role(NodeRole.MASTER)["code"] == "E_NOT_PERMITTED"
    assert RoleManager(kit=master).switch_role(NodeRole.WORKER, name)["success"]
    assert ClusterManager(kit=master).get_nodes("worker")["count"] == 2

    follow, service = ipfs_cluster_follow(), ipfs_cluster_service()
    assert follow.ipfs_cluster_follow_status()["running"] and not follow.ipfs_follow_stop()["running"]
    assert service.ipfs_cluster_service_status()["count"] == 3 and not service.ipfs_cluster_service_stop()["running"]
    assert daemon.process_of(master.settings.folder) is daemon.process_of(worker.settings.folder) is None
