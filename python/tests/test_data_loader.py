"""Formats, order, resuming and failures of the data loader. tests/peers/python_loader.sh adds PyTorch and a cluster."""

import gzip
import hashlib
import io
import itertools
import json
import multiprocessing
import os
import pickle
import random
import signal
import tarfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from ipfs_kit import IPFSConnectionError, IPFSMissingBlockError, IPFSTimeoutError, IPFSValidationError, daemon, ipfs_kit
from ipfs_kit.data import DataLoader, Dataset, Registry, _index, _order
from ipfs_kit.filesystem import IPFSKitFileSystem

#: Small enough for several windows and partitions.
SHUFFLE_BYTES = 48 << 10
SAMPLES = [{"__key__": f"dir/{n:03}", "cls": b"%d" % n, "seg.png": bytes([n]) * (n * 37 % 900)} for n in range(101)]


@pytest.fixture(scope="module")
def kit(shared_home: Path) -> Iterator[ipfs_kit]:
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv("XDG_CACHE_HOME", str(shared_home / "cache"))
        kit = ipfs_kit()
        yield kit
        kit.stop()


@pytest.fixture(scope="module")
def tars(kit: ipfs_kit, shared_home: Path) -> Dataset:
    files = {"a.tar": tar(SAMPLES[:60]), "b/c.tar": tar(SAMPLES[60:]), "empty.tar": tar([]), "README.md": b"text"}
    return Dataset(add(kit, shared_home / "tars", files))


class Recorder:
    """A kit that records the range of each read, and can fail some."""

    def __init__(self, kit: ipfs_kit) -> None:
        self._kit, self.ask = kit, kit.ask
        self.reads: list[int] = []
        self.failures: list[Exception] = []

    def read(self, path: str, offset: int, length: int) -> bytes:
        if self.failures:
            raise self.failures.pop()
        self.reads.append(length)
        return self._kit.read(path, offset, length)


def tar(samples: Iterable[dict[str, Any]], tar_format: int = tarfile.USTAR_FORMAT) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tar_format) as archive:
        for sample in samples:
            for field in sorted(sample.keys() - {"__key__"}):
                info = tarfile.TarInfo(f"{sample['__key__']}.{field}")
                info.size = len(sample[field])
                archive.addfile(info, io.BytesIO(sample[field]))
    return buffer.getvalue()


def add(kit: ipfs_kit, directory: Path, files: dict[str, bytes]) -> str:
    for name, content in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(content)
    return kit.ipfs_add(directory)["cid"]


def loader(dataset: Dataset, batch_size: int | None = None, **options: Any) -> DataLoader:
    return DataLoader(dataset, batch_size, **{"seed": 7, "shuffle_bytes": SHUFFLE_BYTES, **options})


def in_turn(shares: Iterable[Iterable[Any]]) -> list[Any]:
    return [item for items in itertools.zip_longest(*shares) for item in items if item is not None]


def test_the_order_is_that_of_state_version_1() -> None:
    shards = [_index.Shard(str(n), 0, None, range(0, 3000 * (200 + n), 3000)) for n in range(5)]
    windows = _order.windows(_order.chunks(shards, 1 << 20), 1 << 20, "7/3", 0)
    order = [number for _, samples in windows for number in samples]
    assert sorted(order) == list(range(1005))
    assert hashlib.sha256(json.dumps(order).encode()).hexdigest()[:16] == "d6a868713ab28d69"


def test_seed_and_epoch_select_the_order(tars: Dataset) -> None:
    first = loader(tars)
    order = list(first.order())
    assert list(first) == list(first) == [SAMPLES[number] for number in order]
    assert order != list(loader(tars, seed=8).order())
    first.set_epoch(1)
    assert order != list(first.order())
    assert list(loader(tars, shuffle=False)) == list(tars) == SAMPLES


@pytest.mark.parametrize(("world_size", "workers"), [(1, 3), (2, 1), (3, 2), (4, 3)])
def test_ranks_and_workers_share_one_global_order(tars: Dataset, world_size: int, workers: int) -> None:
    ranks = []
    for rank in range(world_size):
        options = {"rank": rank, "world_size": world_size, "num_workers": workers}
        batches = in_turn(loader(tars, 5, worker=worker, **options) for worker in range(workers))
        assert len(batches) == len(loader(tars, 5, rank=rank, world_size=world_size))
        ranks.append(itertools.chain.from_iterable(batches))
    assert in_turn(ranks) == [SAMPLES[number] for number in loader(tars).order()]


def test_drop_last_gives_every_rank_the_same_full_batches(tars: Dataset) -> None:
    for rank in range(3):
        one = loader(tars, 10, rank=rank, world_size=3, drop_last=True, collate=len)
        assert list(one) == [10] * len(one) == [10, 10, 10]


def test_stopping_at_20_points_equals_the_uninterrupted_run(tars: Dataset) -> None:
    stops = [0, *sorted(random.Random(1).sample(range(1, len(SAMPLES)), 20)), None]
    first = loader(tars)
    first.set_epoch(2)
    state, seen = first.state_dict(), []
    for start, stop in itertools.pairwise(stops):
        resumed = loader(tars)
        resumed.load_state_dict(json.loads(json.dumps(state)))
        resumed.set_epoch(2)
        seen += itertools.islice(resumed, stop and stop - start)
        state = resumed.state_dict()
    assert seen == list(first)
    resumed.load_state_dict(state)
    assert list(resumed) == []
    assert list(resumed) == seen


def test_set_epoch_reaches_an_iterator_before_its_first_batch(tars: Dataset) -> None:
    one = loader(tars)
    first, older, newer = list(one), iter(one), iter(one)
    one.set_epoch(1)
    second, head = [SAMPLES[number] for number in one.order()], next(newer)
    assert one.state_dict()["position"] == 1
    one.set_epoch(2)
    assert [head, *newer] == second
    iter(one)
    assert list(older) == first


def test_a_state_resumes_with_other_ranks_and_batches(tars: Dataset) -> None:
    before = loader(tars, 3, rank=1, world_size=2)
    list(itertools.islice(before, 5))
    after = [loader(tars, rank=rank, world_size=4) for rank in range(4)]
    for one in after:
        one.load_state_dict(before.state_dict())
    assert in_turn(after) == list(loader(tars))[30:]


@pytest.mark.parametrize("change", [{"version": 2}, {"seed": 8}, {"dataset": "x"}, {"position": 102}, {"worker": [1]}])
def test_a_state_of_another_order_is_refused(tars: Dataset, change: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=next(iter(change))):
        loader(tars).load_state_dict(loader(tars).state_dict() | change)


def test_random_access_and_pickling(tars: Dataset) -> None:
    copy = pickle.loads(pickle.dumps(loader(tars))).dataset
    assert copy[-1] == SAMPLES[-1]
    assert copy.__getitems__([70, 3, 70, 4]) == [SAMPLES[number] for number in (70, 3, 70, 4)]
    with pytest.raises(IndexError):
        copy[len(SAMPLES)]


@pytest.mark.parametrize("tar_format", [tarfile.USTAR_FORMAT, tarfile.GNU_FORMAT, tarfile.PAX_FORMAT])
def test_long_names_in_tars(kit: ipfs_kit, tar_format: int) -> None:
    samples = [{"__key__": f"{'d' * 120}/é{n}", "a": b"1", "b": b""} for n in range(2)]
    assert list(Dataset(kit.ipfs_add_bytes(tar(samples, tar_format))["cid"], "webdataset")) == samples


def test_a_damaged_tar_is_not_a_shorter_one(kit: ipfs_kit) -> None:
    whole = tar(SAMPLES[1:4])
    for damaged in (whole[:2048], whole[:2600], whole[:2048] + b"x" + whole[2049:]):
        with pytest.raises(IPFSValidationError, match="truncated|no valid tar header"):
            Dataset(kit.ipfs_add_bytes(damaged)["cid"], "webdataset")


def test_data_after_the_end_of_a_tar_is_not_dropped(kit: ipfs_kit) -> None:
    whole = tar(SAMPLES[1:4])
    for content in (whole + tar(SAMPLES[4:6]), whole[:2048] + bytes(512) + whole[2560:]):
        with pytest.raises(IPFSValidationError, match="after the end-of-archive marker"):
            Dataset(kit.ipfs_add_bytes(content)["cid"], "webdataset")


def test_an_unsorted_tar_does_not_yield_partial_samples(kit: ipfs_kit) -> None:
    members = [{"__key__": key, field: b""} for field in ("jpg", "cls") for key in "ab"]
    with pytest.raises(IPFSValidationError, match="'a' are not adjacent"):
        Dataset(kit.ipfs_add_bytes(tar(members))["cid"], "webdataset")
    assert list(Dataset(kit.ipfs_add_bytes(tar(SAMPLES[:2] * 2))["cid"], "webdataset")) == SAMPLES[:2] * 2


def test_a_shard_is_not_taken_for_a_readme_or_license(kit: ipfs_kit, tmp_path: Path) -> None:
    files = {"cars.jsonl": b"1", "license_plates.jsonl": b"2", "readme.jsonl": b"3", "LICENSE-2.0": b"", "README": b""}
    assert list(Dataset(add(kit, tmp_path, files))) == [1, 2, 3]


def test_a_compressed_shard_is_not_skipped(kit: ipfs_kit, tmp_path: Path) -> None:
    root = add(kit, tmp_path, {"a.jsonl": b"1", "b.jsonl.gz": gzip.compress(b"2"), "code.tgz": b""})
    with pytest.raises(IPFSValidationError, match="b.jsonl.gz is compressed"):
        Dataset(root, "jsonl")
    assert list(Dataset(root, "jsonl", pattern="[ac]*")) == [1]


@pytest.mark.parametrize("problem", ["UTF-16", "UTF-16-BE", "UTF-32", "compressed"])
def test_json_lines_that_are_not_utf_8_have_no_length(kit: ipfs_kit, problem: str) -> None:
    content = gzip.compress(b"1\n2\n") if problem == "compressed" else "1\r\n2\r\n".encode(problem)
    with pytest.raises(IPFSValidationError, match=problem):
        Dataset(kit.ipfs_add_bytes(content)["cid"], "jsonl")


def test_json_lines(kit: ipfs_kit, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_index, "SCAN_BYTES", 5)
    root = add(kit, tmp_path, {"a.jsonl": b'\xef\xbb\xbf{"a": 1}\r\n\n  \n [2, 3]\nnull', "bad.jsonl": b"1\n{\n"})
    assert list(Dataset(root, pattern="a*")) == list(Dataset(f"ipfskit://{root}/a.jsonl")) == [{"a": 1}, [2, 3], None]
    with pytest.raises(IPFSValidationError, match="bad.jsonl: the sample at offset 2 .* record 2 is not one JSON"):
        list(Dataset(root))


def test_parquet(kit: ipfs_kit, tmp_path: Path) -> None:
    rows = [{"part": "ab"[n // 50], "n": n, "text": str(n), "list": [n]} for n in range(100)]
    pq.write_to_dataset(pa.Table.from_pylist(rows), tmp_path, ["part"], row_group_size=20)
    root = add(kit, tmp_path, {"_SUCCESS": b""})
    shuffled = loader(Dataset(root))
    assert list(shuffled) == [rows[number] for number in shuffled.order()]
    assert Dataset(root, columns=["list", "part"])[77] == {"list": [77], "part": "b"}
    with pytest.raises(IPFSValidationError, match="no column 'other'"):
        Dataset(root, columns=["other"])[0]


def test_parquet_with_string_views(kit: ipfs_kit, tmp_path: Path) -> None:
    pq.write_table(pa.table({"text": pa.array(list("abc"), pa.string_view())}), tmp_path / "a.parquet")
    assert Dataset(add(kit, tmp_path, {})).__getitems__([2, 0]) == [{"text": "c"}, {"text": "a"}]


def test_files_links_and_mutable_paths(kit: ipfs_kit, tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to("cat")
    root = add(kit, tmp_path, {"cat/1.jpg": b"cat", "empty": b"", "labels.jsonl": b"1"})
    with pytest.raises(IPFSValidationError, match="mixes the formats"):
        Dataset(root)
    with pytest.raises(IPFSValidationError, match="no samples"):
        Dataset(root, pattern="*.png")
    kit.ask("files.cp", {"from": f"/ipfs/{root}", "to": "/images"})
    dataset = Dataset("ipfskit://files/images", "files")
    assert dataset.cid == root
    expected = {"cat/1.jpg": b"cat", "empty": b"", "labels.jsonl": b"1", "link/1.jpg": b"cat"}
    assert [(sample["__key__"], sample["data"]) for sample in dataset] == list(expected.items())


def test_an_index_saves_the_scan(kit: ipfs_kit, tars: Dataset) -> None:
    recorder, index = Recorder(kit), tars.save_index()
    assert len(Dataset(tars.cid, kit=recorder)) == len(SAMPLES)
    assert recorder.reads == []
    assert list(Dataset(tars.cid, index=index)) == SAMPLES
    with pytest.raises(IPFSValidationError, match="is the sample index of"):
        Dataset(f"{tars.cid}/b", index=index)
    with pytest.raises(IPFSValidationError, match="not a sample index"):
        Dataset(tars.cid, index=f"{tars.cid}/README.md")


def test_reads_are_long_disjoint_and_within_the_budget(kit: ipfs_kit) -> None:
    content = tar({"__key__": str(n), "bin": bytes(20_000)} for n in range(256))
    recorder = Recorder(kit)
    dataset = Dataset(kit.ipfs_add_bytes(content)["cid"], "webdataset", kit=recorder)
    recorder.reads.clear()
    for rank in range(4):
        assert len(list(DataLoader(dataset, rank=rank, world_size=4, shuffle_bytes=2 << 20))) == 64
    assert sum(recorder.reads) <= len(content)
    assert len(recorder.reads) < 64

    recorder.reads.clear()
    sample_bytes, budget = 20_992, 1 << 20
    ahead = [
        sum(recorder.reads) - taken * sample_bytes
        for taken, _ in enumerate(DataLoader(dataset, shuffle_bytes=2 << 20, prefetch_bytes=budget))
    ]
    assert budget // 4 < max(ahead) <= budget


def test_a_transient_error_is_retried(kit: ipfs_kit, tars: Dataset) -> None:
    recorder = Recorder(kit)
    recorder.failures.append(IPFSConnectionError("the holder is gone", "E_UNAVAILABLE"))
    assert list(Dataset(tars.cid, kit=recorder)) == SAMPLES
    assert recorder.failures == []


def test_a_missing_block_is_an_error_and_the_epoch_can_be_resumed(kit: ipfs_kit, tmp_path: Path) -> None:
    root = add(kit, tmp_path, {name: f"content of {name}".encode() for name in "abc"})
    failing = DataLoader(root, shuffle=False, transform=lambda sample: sample["__key__"])
    kit.ask("pin.rm", {"cid": root})
    kit.ask("block.rm", {"cid": kit.ipfs_stat_path(f"{root}/b")["cid"]})
    kit.ask("cache.evict", {"all": True})
    samples = iter(failing)
    assert next(samples) == "a"
    with pytest.raises(IPFSMissingBlockError):
        next(samples)
    with pytest.raises(RuntimeError, match="has failed"):
        next(samples)
    kit.ipfs_add(tmp_path)
    failing.load_state_dict(failing.state_dict())
    assert list(failing) == ["b", "c"]


def test_a_stalled_node_is_an_error(kit: ipfs_kit, tars: Dataset) -> None:
    dataset, node = Dataset(tars.cid), daemon.process_of(kit.settings.folder)
    dataset.timeout = 0.2
    os.kill(node, signal.SIGSTOP)
    try:
        with pytest.raises(IPFSTimeoutError):
            list(DataLoader(dataset))
    finally:
        os.kill(node, signal.SIGCONT)


def test_stop_iteration_in_a_transform_does_not_end_the_epoch(tars: Dataset) -> None:
    with pytest.raises(RuntimeError):
        list(DataLoader(tars, transform=lambda _: next(iter(()))))


def test_mutable_paths_are_those_of_the_file_system(home: Path) -> None:
    master, leecher = ipfs_kit(role="master"), ipfs_kit()
    IPFSKitFileSystem(leecher.settings.folder).pipe("files/a.jsonl", b'"leecher"')
    IPFSKitFileSystem().pipe("files/a.jsonl", b'"master"')
    assert list(Dataset("ipfskit://files/a.jsonl", "jsonl")) == ["master"]
    assert Registry().kit is master


def test_the_name_of_a_mutable_file_gives_its_format(kit: ipfs_kit) -> None:
    IPFSKitFileSystem(kit.settings.folder).pipe("files/rows.jsonl", b"1\n2")
    assert list(Dataset("ipfskit://files/rows.jsonl", kit=kit)) == [1, 2]


def test_reading_from_the_default_leecher_does_not_redirect_writes(home: Path) -> None:
    with ipfs_kit() as leecher:
        cid = leecher.ipfs_add_bytes(b'"only here"')["cid"]
    own = ipfs_kit(ipfs_path=home / "own")
    dataset = Dataset(cid, "jsonl")
    assert list(dataset) == ["only here"]
    assert IPFSKitFileSystem().kit is own


@pytest.mark.parametrize("start_method", ["fork"], indirect=True)
def test_a_forked_child_opens_a_data_set_of_its_parents_kit(home: Path, start_method: str) -> None:
    own = ipfs_kit(ipfs_path=home / "own")
    cid = own.ipfs_add_bytes(b'"parent"')["cid"]
    child = multiprocessing.get_context(start_method).Process(target=Dataset, args=(cid, "jsonl"))
    child.start()
    child.join()
    assert child.exitcode == 0


@pytest.mark.parametrize(
    ("name", "marker"),
    [
        ("Delta", "_delta_log/00000000000000000000.json"),
        ("Iceberg", "metadata/v1.metadata.json"),
        ("Iceberg", "metadata/00001-5f2c.gz.metadata.json"),
        ("Hudi", ".hoodie/hoodie.properties"),
        ("Hudi", "data/0a1b2c3d-0000-4000-8000-0123456789ab-0_0-21-34_20260102030405678.parquet"),
    ],
)
def test_tables_with_a_log_are_refused(kit: ipfs_kit, tmp_path: Path, name: str, marker: str) -> None:
    for path in ("table/data/a.parquet", f"table/{marker}", "plain/a.parquet", "plain/metadata/a.metadata.json"):
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        pq.write_table(pa.table({"id": [1]}), tmp_path / path)
    cid = kit.ipfs_add(tmp_path, hidden=True)["cid"]
    choices: list[dict[str, Any]] = [{}, {"format": "parquet"}, {"pattern": "*.parquet"}]
    for below, options in itertools.product(("", "/table", "/table/data"), choices):
        with pytest.raises(IPFSValidationError, match=name):
            Dataset(cid + below, **options)
    assert len(Dataset(f"{cid}/table", "files")) == 2
    for allowed in (Dataset(cid, pattern="plain/*"), Dataset(f"{cid}/plain"), Dataset(f"{cid}/table/data/a.parquet")):
        assert list(allowed) == [{"id": 1}]


def test_the_rank_is_detected_late_and_reaches_spawned_workers(tars: Dataset, monkeypatch: pytest.MonkeyPatch) -> None:
    early, expected = loader(tars), list(loader(tars, rank=1, world_size=2))
    monkeypatch.setenv("RANK", "1")
    monkeypatch.setenv("WORLD_SIZE", "2")
    assert (len(early), list(early)) == (len(expected), expected)
    pickled = pickle.dumps(early)
    monkeypatch.delenv("RANK")
    assert list(pickle.loads(pickled)) == expected
