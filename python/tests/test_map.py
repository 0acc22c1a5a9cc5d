"""`map` on a master and two workers, whose interpreter has no packages."""

import asyncio
import dataclasses
import os
import pickle
import random
import re
import signal
import subprocess
import sys
import threading
import time
import venv
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import numpy
import pytest

from ipfs_kit import AsyncIPFSSimpleAPI, IPFSConfigurationError, IPFSError, IPFSKit, IPFSValidationError, daemon
from ipfs_kit._map import bundle, job, outcome, task

TEXTS = {f"{n // 4}/{n % 4} é.txt": f"common w{n} " * (n + 1) for n in range(8)}
WORDS = Counter(" ".join(TEXTS.values()).split())


def start(home: Path, name: str, role: str = "worker") -> IPFSKit:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("IPFS_KIT_LISTEN", f"127.0.0.1:{daemon.free_port()}")
        patch.setenv("IPFS_KIT_LABELS", name)
        patch.setenv("IPFS_KIT_TASKS_CPUS", "1")
        patch.setenv("IPFS_KIT_TASKS_PROGRAMS", str(home / "venv/bin/python3"))
        patch.setenv("IPFS_KIT_TASKS_READABLE", f"{home / 'venv'},{sys.base_prefix}")
        return IPFSKit(role=role, cluster_name="map", ipfs_path=home / name)


@pytest.fixture(scope="module")
def kit(shared_home: Path) -> IPFSKit:
    venv.create(shared_home / "venv", symlinks=True)
    master = start(shared_home, "master", "master")
    for name in ("one", "two"):
        start(shared_home, name).close()
    return master


@pytest.fixture(scope="module")
def root(kit: IPFSKit) -> str:
    for name, text in {**TEXTS, "single": "alone"}.items():
        path = Path("books", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return kit.ipfs_add("books", replicas=3)["cid"]


def running(kit: IPFSKit) -> list[dict[str, Any]]:
    """The items of unfinished tasks that are running."""
    unfinished = [row for row in kit.task_ls()["items"] if row["ended_ms"] is None]
    return [item for row in unfinished for item in kit.task_items(row["id"])["items"] if item["state"] == "running"]


def function_pins(kit: IPFSKit) -> list[dict[str, Any]]:
    return [pin for pin in kit.ipfs_pin_ls()["pins"].values() if "map function" in str(pin)]


def assert_ended(kit: IPFSKit, state: str) -> None:
    assert kit.task_ls()["items"][-1]["state"] == state
    assert not function_pins(kit)


def test_results_are_in_input_order(kit: IPFSKit, root: str, capsys: pytest.CaptureFixture[str]) -> None:
    bare = kit.ipfs_add_bytes(b"bare")
    found = kit.map(lambda path: (bare["Size"], path.read_text()), [f"{root}/single", f"{root}/**/*.txt", bare["cid"]])
    assert found == [(4, text) for text in ["alone", *TEXTS.values(), "bare"]]
    assert capsys.readouterr().err == ""
    assert_ended(kit, "succeeded")
    assert kit.map(str, []) == []


def test_hashes_are_equal_in_all_items_and_random_numbers_are_not(kit: IPFSKit, root: str) -> None:
    words = set(WORDS)
    found = kit.map(lambda _: (hash("a"), hash(b"a"), tuple(words), random.random()), f"{root}/0")
    assert [len(set(column)) for column in zip(*found, strict=True)] == [1, 1, 1, 4]


@pytest.mark.parametrize("reuse", [False, True])
def test_a_batch_shares_an_interpreter_but_no_variables(kit: IPFSKit, tmp_path: Path, reuse: bool) -> None:
    for number in range(200):
        (tmp_path / f"{number:03}").write_text(str(number))
    seen: list[str] = []

    def function(path: Path) -> tuple[list[str], list[str], int, int]:
        seen.append(path.read_text())
        left = os.listdir()
        Path("left").touch()
        return seen, left, os.getppid(), os.getpid()

    results = kit.map(function, f"{kit.ipfs_add(tmp_path)['cid']}/*", reuse_process=reuse)
    assert [result[:2] for result in results] == [([str(number)], []) for number in range(200)]
    assert len({result[2] for result in results}) < 200
    assert (len({result[3] for result in results}) < 200) == reuse
    with pytest.raises(IPFSError, match="(?s)/150 .*ZeroDivisionError"):
        kit.map(lambda path: 1 / (int(path.name) - 150), f"{kit.ipfs_add(tmp_path)['cid']}/*", reuse_process=reuse)


def test_a_reused_process_is_replaced_or_fails_like_any_other(kit: IPFSKit, root: str) -> None:
    def forking(_: Path) -> str:
        if os.fork() == 0:
            return "child"
        os.wait()
        return "parent"

    def closing(_: Path) -> None:
        print("text")
        sys.stdout.close()

    paths = [f"{root}/single"] * 60
    assert kit.map(forking, paths, reuse_process=True, time="20s") == ["parent"] * 60
    assert kit.map(closing, paths, reuse_process=True) == [None] * 60
    with pytest.raises(IPFSError, match="without returning a result"):
        kit.map(lambda _: os._exit(0), paths, reuse_process=True)


def test_none_results_and_progress(kit: IPFSKit, root: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert kit.map(lambda _: Path("temporary").touch(), f"{root}/0", progress=True) == [None] * 4
    assert capsys.readouterr().err.endswith("#] 4/4\n")


def test_plain_data_keeps_its_types(kit: IPFSKit, root: str) -> None:
    value = [{(1, b"\xff"): {2}}, {"tuple": []}, Counter("aab"), frozenset(), float("nan"), 2**80, True, "\udcff"]
    assert repr(kit.map(lambda _: value, f"{root}/single")) == repr([value])
    assert job._encode([numpy.int64(1), numpy.float32(0.5), numpy.True_], False) == b"[1,0.5,true]"


def test_objects_need_allow_pickle(kit: IPFSKit, root: str) -> None:
    @dataclasses.dataclass
    class Row:
        name: str

    with pytest.raises(IPFSError, match="Row; .*allow_pickle=True"):
        kit.map(lambda path: Row(path.name), f"{root}/single")
    assert kit.map(lambda path: Row(path.name), f"{root}/single", allow_pickle=True) == [Row("single")]


@pytest.mark.parametrize("data", [b"", pickle.dumps(1), b'{"unknown":1}'])
def test_a_malformed_result_is_an_error(kit: IPFSKit, root: str, data: bytes) -> None:
    with pytest.raises(IPFSError, match="cannot parse the result for .*/single"):
        kit.map(lambda _: (Path("../output/result").write_bytes(data), os._exit(0)), f"{root}/single")


def test_a_missing_result_is_an_error(kit: IPFSKit, root: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bundle, "arguments", lambda *_: ["-c", "pass"])
    with pytest.raises(IPFSError, match="/single .*stored none"):
        kit.map(str, f"{root}/single")


def test_the_total_size_is_checked_before_parsing(kit: IPFSKit, root: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(outcome.job, "decode", lambda *_: pytest.fail("a result was parsed"))
    with pytest.raises(IPFSError, match="E_TOO_LARGE"):
        kit.map(lambda _: "x" * 300, f"{root}/0", max_result_size="1kB")


def test_the_first_failure_cancels_and_shows_the_traceback(kit: IPFSKit, root: str) -> None:
    def divide(path: Path) -> float:
        print("\x1b[2J", "chatter\n" * 50_000)
        time.sleep(0 if path.name.startswith("0") else 20)
        return 1 / 0

    with pytest.raises(IPFSError, match=r"(?s)/0/0 é.txt.*in divide\n    return 1 / 0\n.*ZeroDivisionError"):
        kit.map(divide, f"{root}/0")
    assert_ended(kit, "cancelled")


@pytest.mark.parametrize(
    ("function", "message"),
    [
        (lambda _: sys.exit(0), "SystemExit: 0"),
        (lambda _: sys.exit("\x1b[2J"), "SystemExit: \ufffd"),
        (lambda _: os._exit(0), "without returning a result"),
        (lambda _: os.abort(), "signal"),
        (lambda _: numpy.pi, "No module named 'numpy'; install it"),
    ],
)
def test_a_function_that_does_not_return(kit: IPFSKit, root: str, function: Callable[..., Any], message: str) -> None:
    with pytest.raises(IPFSError, match=message):
        kit.map(function, f"{root}/single")
    assert_ended(kit, "failed")


def test_limits_apply(kit: IPFSKit, root: str) -> None:
    with pytest.raises(IPFSError, match="memory=, disk=, time="):
        kit.map(lambda _: time.sleep(5), f"{root}/single", time="300ms", retries=0)


def test_another_python_version_is_refused(kit: IPFSKit, root: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bundle, "VERSION", "cpython 3.1")
    with pytest.raises(IPFSError, match="the caller runs cpython 3.1 and the worker runs cpython 3.1[0-9]"):
        kit.map(str, f"{root}/single")


def test_nothing_is_submitted_that_cannot_run(kit: IPFSKit, root: str) -> None:
    before, lock = len(kit.task_ls()["items"]), threading.Lock()
    with pytest.raises(IPFSConfigurationError, match="allows pypy.*tasks.programs.*: python3"):
        kit.map(str, root, python="pypy")
    with pytest.raises(IPFSConfigurationError, match="no worker can run.*gpu"):
        kit.map(str, root, label="gpu")
    for function in (lambda _: lock, lambda _: kit):
        with pytest.raises(IPFSValidationError, match="cannot pickle the function"):
            kit.map(function, root)
    with pytest.raises(FileNotFoundError):
        kit.map(str, f"{root}/*.csv")
    for options in ({"reduce": {}}, {"allow_pickle": "no"}):
        with pytest.raises(TypeError):
            kit.map(str, root, **options)
    assert len(kit.task_ls()["items"]) == before
    assert not function_pins(kit)


def test_ctrl_c_cancels_a_function_of_main(kit: IPFSKit, root: str) -> None:
    script = f"""
import ipfs_kit, signal, time
signal.signal(signal.SIGINT, signal.default_int_handler)
def wait(path): time.sleep(20)
ipfs_kit.IPFSSimpleAPI(role="master", ipfs_path="master").map(wait, "{root}/single")
"""
    with subprocess.Popen([sys.executable, "-c", script]) as process:
        daemon.wait_until(lambda: bool(running(kit)), 60, "no item runs")
        assert function_pins(kit)
        process.send_signal(signal.SIGINT)
    assert process.returncode == -signal.SIGINT
    assert_ended(kit, "cancelled")


@pytest.mark.parametrize("everything", [False, True], ids=["one task", "all tasks"])
def test_asyncio_cancellation(kit: IPFSKit, root: str, everything: bool) -> None:
    async def use() -> None:
        async with AsyncIPFSSimpleAPI(role="master", ipfs_path="master") as api:
            assert await api.map(Path.read_text, f"{root}/single") == ["alone"]
            started.set()
            await api.map(lambda _: time.sleep(20), f"{root}/single")

    async def main() -> None:
        call = asyncio.create_task(use())
        await asyncio.to_thread(daemon.wait_until, lambda: started.is_set() and running(kit), 60, "no item runs")
        # Otherwise, `asyncio.run` cancels every task when this returns.
        if not everything:
            call.cancel()
            with pytest.raises(asyncio.CancelledError):
                await call

    started = threading.Event()
    asyncio.run(main())
    assert_ended(kit, "cancelled")


def test_the_example_of_the_manual(kit: IPFSKit, root: str) -> None:
    tests = Path(os.environ.get("PYTHON_TESTS_SOURCE") or Path(__file__).parent)
    [code] = re.findall(r"```python\n(.*?)```", (tests.parents[1] / "docs/guides/python-map.md").read_text(), re.DOTALL)
    variables: dict[str, Any] = {"kit": kit}
    exec(code, variables)  # noqa: S102
    assert variables["total"] == WORDS


def test_word_count_is_exact_when_a_worker_is_killed(kit: IPFSKit, root: str, shared_home: Path) -> None:
    def count(path: Path) -> Counter[str]:
        time.sleep(1)
        return Counter(path.read_text().split())

    with start(shared_home, "victim") as victim:
        node = victim.status()["node"]
    with ThreadPoolExecutor(1) as pool:
        call = pool.submit(kit.map, count, f"{root}/**/*.txt", lease="5s")
        daemon.wait_until(lambda: any(item["node"] == node for item in running(kit)), 60, "the worker runs no item")
        os.kill(daemon.process_of(shared_home / "victim"), signal.SIGKILL)
        assert call.result() == [Counter(text.split()) for text in TEXTS.values()]
    assert any(item["attempts"] > 1 for item in kit.task_items(kit.task_ls()["items"][-1]["id"])["items"])


def test_losing_the_last_suitable_worker_warns(
    kit: IPFSKit, root: str, shared_home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(task, "STALL_SECONDS", 0.5)
    worker = start(shared_home, "last")
    with ThreadPoolExecutor(1) as pool:
        call = pool.submit(kit.map, lambda _: time.sleep(20), f"{root}/single", label="last", lease="5s")
        daemon.wait_until(lambda: bool(running(kit)), 60, "no item runs")
        worker.stop()
        try:
            # Warnings are errors in these tests.
            with pytest.raises(UserWarning, match="no worker can run it"):
                call.result(timeout=40)
        finally:
            kit.task_cancel(kit.task_ls()["items"][-1]["id"])
