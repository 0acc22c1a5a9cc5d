"""Dask with worker processes over a three-node cluster. Run by python_dask.sh, in this order."""

import os
import re
from collections.abc import Iterator
from pathlib import Path

import dask.dataframe
import pandas
import pytest
from distributed import Client, LocalCluster
from harness.kits import cluster, kill, member, temporary_home

from ipfs_kit import ipfs_kit
from ipfs_kit.filesystem import IPFSKitFileSystem

PROCESSES, GROUPS, PARTS = 3, 4, 3
TABLE = pandas.DataFrame({"n": range(60_000), "group": [n % GROUPS for n in range(60_000)]})
PATH = "files/data/table"


@pytest.fixture(scope="module")
def kits() -> Iterator[list[ipfs_kit]]:
    with temporary_home() as home:
        yield cluster(home)
        assert not (home / ".ipfs-kit").exists(), "a process fell back to the default leecher"


@pytest.fixture(scope="module")
def client(kits: list[ipfs_kit]) -> Iterator[Client]:
    options = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0", "worker_dashboard_address": "127.0.0.1:0"}
    with LocalCluster(n_workers=PROCESSES, threads_per_worker=1, **options) as workers, Client(workers) as client:
        yield client


@pytest.fixture(scope="module")
def root(client: Client) -> str:
    """The CID of the data set, which the worker processes write."""
    frame = dask.dataframe.from_pandas(TABLE, npartitions=PARTS)
    frame.to_parquet(f"ipfskit://{PATH}", partition_on=["group"], write_index=False)
    return IPFSKitFileSystem().ukey(PATH)


def assert_complete(frame: dask.dataframe.DataFrame) -> None:
    read = frame.compute().astype({"group": "int64"}).sort_values("n", ignore_index=True)
    pandas.testing.assert_frame_equal(read, TABLE)


def test_every_member_lists_all_partitions(kits: list[ipfs_kit], root: str) -> None:
    expected = [f"{PATH}/group={group}/part.{part}.parquet" for group in range(GROUPS) for part in range(PARTS)]
    for kit in kits:
        assert IPFSKitFileSystem(kit.settings.folder).find(PATH) == expected


def test_every_process_reads_through_the_open_kits(client: Client, root: str) -> None:
    for path in (PATH, root):
        assert_complete(dask.dataframe.read_parquet(f"ipfskit://{path}"))
    frame = dask.dataframe.read_parquet(f"ipfskit://{root}", filters=[("group", "==", 1)])
    processes = set()
    for worker in client.scheduler_info()["workers"]:
        # The address makes the keys differ. Otherwise the scheduler may still have the previous worker's results.
        parts = frame.map_partitions(lambda part, _: part.assign(process=os.getpid()), worker)
        read = client.compute(parts, workers=[worker], allow_other_workers=False).result()
        assert sorted(read["n"]) == list(TABLE["n"][TABLE["group"] == 1])
        processes |= set(read["process"])
    assert len(processes - {os.getpid()}) == PROCESSES


def test_an_overwritten_data_set_is_read_again(client: Client) -> None:
    url = "ipfskit://files/data/changing"
    for value in (1, 2):
        dask.dataframe.from_dict({"n": [value] * 4}, npartitions=2).to_parquet(url, overwrite=True)
        assert dask.dataframe.read_parquet(url)["n"].sum().compute() == 4 * value


def test_the_examples_of_the_readme_run(client: Client) -> None:
    section = Path(__file__).parents[2].joinpath("python/README.md").read_text().partition("\n## fsspec\n")[2]
    examples = re.findall(r"^```python\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
    exec("\n".join(examples), {})  # noqa: S102
    assert dask.dataframe.read_parquet("ipfskit://files/demo/numbers")["n"].sum().compute() == 6


def test_reading_continues_without_a_holder(kits: list[ipfs_kit], client: Client, root: str) -> None:
    master, *workers = kits
    status = master.ask("pin.status", {"cid": master.ask("files.flush", {"path": "/"})["cid"]})
    holders = {replica["name"] for replica in status["replicas"]}
    victim = next(kit for kit in workers if kit.ask("status")["name"] in holders)
    # A new leecher has no block, so each one comes from a member.
    token = master.ask("cluster.token.create", {"role": "leecher"})["token"]
    with member(master.settings.folder.parent, "reader", "leecher", token) as reader:
        options = {"folder": str(reader.settings.folder)}
        frame = dask.dataframe.read_parquet(f"ipfskit://{root}", storage_options=options)
        victim.close()
        kill(victim.settings.folder)
        assert_complete(frame)
