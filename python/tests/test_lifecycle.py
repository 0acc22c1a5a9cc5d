"""Interpreters end, fork and are killed; nodes are there for as long as they should be."""

from __future__ import annotations

import fcntl
import multiprocessing
import os
import pickle
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from conftest import node_at

from ipfs_kit import IPFSConnectionError, IPFSError, daemon, ipfs_kit

#: Seconds that anything may take on a busy machine.
PATIENCE = 60


def run(code: str) -> subprocess.Popen[str]:
    """An interpreter of its own, to be waited for by `with`."""
    code = f"from ipfs_kit import ipfs_kit\n{code}"
    return subprocess.Popen([sys.executable, "-c", code], stdout=subprocess.PIPE, text=True)


def test_a_leecher_outlives_a_killed_interpreter_by_its_idle_time_only(home: Path) -> None:
    folder = home / ".ipfs-kit"
    with run("import time; kit = ipfs_kit(idle_exit=1); print(flush=True); time.sleep(600)") as other:
        assert other.stdout is not None
        other.stdout.readline()
        assert node_at(folder)
        other.kill()
    daemon.wait_until(lambda: node_at(folder) is None, PATIENCE, "there is an orphan")


def test_two_that_start_at_once_have_one_node(home: Path) -> None:
    code = "kit = ipfs_kit(); print(kit.ipfs_id()['ID'], kit.ipfs_id()['uptime_ms'] > 0)"
    with run(code) as one, run(code) as other:
        said = {process.communicate(timeout=PATIENCE)[0] for process in (one, other)}
    assert len(said) == 1 and one.returncode == other.returncode == 0


def test_a_node_that_somebody_else_is_making_is_waited_for(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder = home / ".ipfs-kit"
    folder.mkdir(mode=0o700)
    for name in ("unfinished", "config.yaml"):
        (folder / name).touch()
    maker = (folder / "lock").open("w")
    fcntl.flock(maker, fcntl.LOCK_EX)
    refused = []

    def run_beside(arguments: list[str], text: str = "") -> object:
        try:
            return before(arguments, text)
        except IPFSError as error:
            refused.append(error.message)
            maker.close()
            raise

    before = daemon.run
    monkeypatch.setattr(daemon, "run", run_beside)
    assert ipfs_kit().ipfs_id()["success"]
    assert len(refused) == 1 and "in use" in refused[0]


def test_masters_stay_until_they_are_stopped(home: Path) -> None:
    with run("ipfs_kit(role='master')") as other:
        assert other.wait(PATIENCE) == 0
    folder = home / ".ipfs-kit-master"
    assert node_at(folder)
    kit = ipfs_kit(role="master")
    assert kit.role == "master" and kit.cluster_ready
    kit.stop()
    assert node_at(folder) is None
    with pytest.raises(RuntimeError, match="closed"):
        kit.ipfs_id()


def _cat(kit_and_cid: tuple[ipfs_kit, str]) -> bytes:
    kit, cid = kit_and_cid
    return kit.ipfs_cat(cid)["data"]


@pytest.mark.parametrize("way", ["fork", "forkserver", "spawn"])
def test_children_use_the_same_node_and_do_not_end_it(home: Path, way: str) -> None:
    kit = ipfs_kit(role="master")
    cid = kit.ipfs_add_bytes(b"shared", replicas_min=1, replicas_max=1)["cid"]
    before = node_at(kit.settings.folder)
    with multiprocessing.get_context(way).Pool(2) as pool:
        assert pool.map(_cat, [(kit, cid)] * 4) == [b"shared"] * 4
    if way == "fork" and (child := os.fork()) == 0:
        ended = kit.ipfs_cat(cid)["data"] == b"shared"
        kit.close()
        os._exit(0 if ended else 1)
    elif way == "fork":
        assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 0
    assert node_at(kit.settings.folder) == before
    assert kit.ipfs_cat(cid)["data"] == b"shared"
    kit.stop()


def _has_exited(pid: int) -> bool:
    """Reads /proc, because some builds of Python lack `os.pidfd_open`."""
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except FileNotFoundError, ProcessLookupError:
        return True
    # The main thread may be a zombie while other threads still hold the sockets.
    return "State:\tZ" in status and "Threads:\t1\n" in status


def _kill_node(folder: Path) -> None:
    """Waits for the exit, because the listener may close before the connections do."""
    node = node_at(folder)
    assert node is not None
    os.kill(node, signal.SIGKILL)
    daemon.wait_until(lambda: _has_exited(node), PATIENCE, "the node survives SIGKILL")


def test_a_node_that_was_killed_is_there_again_for_the_next_request(home: Path) -> None:
    kit = ipfs_kit()
    cid = kit.ipfs_add_bytes(b"kept")["cid"]
    _kill_node(kit.settings.folder)
    assert kit.ipfs_cat(cid)["data"] == b"kept"
    assert pickle.loads(pickle.dumps(kit)).ipfs_cat(cid)["data"] == b"kept"
    bare = ipfs_kit(auto_start_daemons=False)
    _kill_node(kit.settings.folder)
    with pytest.raises(IPFSConnectionError, match="ipfs-kit up --folder"):
        bare.ask("status")


def test_an_interrupt_ends_the_wait(home: Path) -> None:
    kit = ipfs_kit()
    pipe = home / "pipe"
    os.mkfifo(pipe)
    # Who starts the tests in the background has it ignored.
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    threading.Timer(0.5, signal.raise_signal, [signal.SIGINT]).start()
    with pytest.raises(KeyboardInterrupt):
        kit.ask("dag.import", {"path": str(pipe)})
    signal.signal(signal.SIGINT, before)
    assert kit.ipfs_id()["success"]


def test_a_full_disk_is_told_and_nothing_is_lost(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("IPFS_KIT_STORAGE_MAX", "32MiB")
    kit = ipfs_kit()
    cid = kit.ipfs_add_bytes(b"kept")["cid"]
    (home / "large").write_bytes(os.urandom(64 << 20))
    full = kit.ipfs_add(home / "large")
    assert (full["success"], full["code"]) == (False, "E_FULL")
    assert kit.ipfs_cat(cid)["data"] == b"kept"
    assert kit.ipfs_add_bytes(b"there is room for this")["success"]


def test_threads_that_begin_at_once_share_a_node(home: Path) -> None:
    ipfs_kit(role="master").close()
    with ThreadPoolExecutor(8) as threads:
        kits = list(threads.map(lambda _: ipfs_kit(role="master"), range(40)))
    assert len({kit.ipfs_id()["ID"] for kit in kits}) == 1
    kits[0].stop()


def test_a_token_that_is_refused_leaves_a_worker_as_it_was(home: Path) -> None:
    master = ipfs_kit(role="master", cluster_name="one")
    token = master("cluster.token.create", role="worker")
    assert master("cluster.token.revoke", id=token["id"])["success"]
    with pytest.warns(UserWarning, match="works alone"):
        cid = ipfs_kit(role="worker", cluster_name="other").ipfs_add_bytes(b"mine")["cid"]
    for refused in (token["token"], "garbage"):
        with pytest.warns(UserWarning, match="waits for another join token: "):
            worker = ipfs_kit(role="worker", cluster_name="other", token=refused)
        assert worker.ipfs_cat(cid)["data"] == b"mine"
    token = master("cluster.token.create", role="worker")["token"]
    worker = ipfs_kit(role="worker", cluster_name="other", token=token)
    assert worker.cluster_ready and worker.ipfs_cat(cid)["data"] == b"mine"
    worker.stop()
    master.stop()


def test_many_kits_leave_room_for_others(home: Path) -> None:
    kits = [ipfs_kit() for _ in range(300)]
    assert all(kit.ipfs_id()["success"] for kit in (kits[0], kits[-1]))
    assert daemon.run(["--folder", str(kits[0].settings.folder), "status"])["role"] == "leecher"


def test_a_node_with_a_long_path_is_stopped(home: Path) -> None:
    kit = ipfs_kit(ipfs_path=home / ("long" * 30), idle_exit=5)
    kit.stop()
    with pytest.raises(IPFSConnectionError):
        ipfs_kit(ipfs_path=kit.settings.folder, auto_start_daemons=False)
