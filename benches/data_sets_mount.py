"""The mount, against `rclone mount` of Garage. Every first read has a new mount, and on a leecher a new node."""

import io
import os
import re
import subprocess
import tarfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from statistics import median

from compare_report import Row
from data_sets_files import compare, digest, random_file, sequential_rate
from harness.nodes import IpfsKit
from harness.runner import Network
from mount_process import Mount
from python_loader_nodes import start_leecher, start_master
from remote_servers import BUCKET, Garage

REPETITIONS = 3


def read_rate(top: Path) -> float:
    return sequential_rate(partial(open, top / "large", "rb"))


def tar_rate(count: int, top: Path) -> float:
    started = time.perf_counter()
    archive = subprocess.check_output(["tar", "-cC", top, "small"])
    rate = count / (time.perf_counter() - started)
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        assert sum(member.size for member in tar) == 4096 * count
    return rate


def mounts(network: Network) -> Iterator[Row]:
    source, mib, count = network.directory(0), 1024 * network.options.percent // 100, 200 * network.options.percent
    random_file(source / "large", mib)
    for number in range(count):
        (source / f"small/{number // 1000}").mkdir(parents=True, exist_ok=True)
        (source / f"small/{number // 1000}/{number}").write_bytes(os.urandom(4096))
    master, garage = start_master(network), network.keep(Garage(network.options.garage, network.path()))
    garage.up()
    # Otherwise each small response of Garage waits 40 ms for a delayed acknowledgement.
    subprocess.check_call(
        ["ip", "route", "change", "local", "127.0.0.1", "dev", "lo", "table", "local", "quickack", "1"]
    )
    cid, rclone = master.add(source), garage.rclone(network.options.rclone, network.path(), garage.url)
    rclone.timeout_seconds = None
    rclone.run("copy", "--transfers=16", source, f"server:{BUCKET}")
    os.sync()

    @contextmanager
    def by_rclone() -> Iterator[Path]:
        path = network.directory(0)
        rclone.start(["mount", "--read-only", f"server:{BUCKET}", str(path)], {}, path.is_mount)
        try:
            yield path
        finally:
            rclone.stop()

    def on(node: IpfsKit | None, measure: Callable[[Path], float]) -> float:
        with Network(network.options) as inner:
            name = f"l{time.monotonic_ns()}"
            return measure(Mount(inner, node or start_leecher(inner, master, name), cid).path)

    # This fills the page cache with both servers' files.
    own, expected = Mount(network, master, cid).path, digest(partial(open, source / "large", "rb"))
    with by_rclone() as other:
        assert all(digest(partial(open, top / "large", "rb")) == expected for top in (own, other)), "wrong content"
    second = partial(read_rate, own)
    yield compare(f"Mount, second read of {mib:,} MiB", "MB/s", second, "Local file", partial(read_rate, source))

    parts: list[tuple[str, str, Callable[[Path], float], int]] = [
        (f"first read of {mib:,} MiB", "MB/s", read_rate, REPETITIONS),
        (f"`tar` of {count:,} files", "files/s", partial(tar_rate, count), 1),
    ]
    for what, unit, measure, repetitions in parts:
        rates = []
        for _ in range(repetitions):
            with by_rclone() as path:
                theirs = measure(path)
            rates.append((theirs, on(master, measure), on(None, measure)))
        theirs, holder, leecher = map(median, zip(*rates, strict=True))
        yield Row(f"Mount on a holder, {what}", unit, holder, "`rclone mount`", theirs)
        yield Row(f"Mount on a new leecher, {what}", unit, leecher, "`rclone mount`", theirs)


def listing(network: Network) -> Iterator[Row]:
    master, count, source = start_master(network), 10_000 * network.options.percent, network.directory(0)
    master.timeout_seconds = None
    subprocess.check_call(["mount", "-t", "tmpfs", "-o", "nr_inodes=0", "none", source])
    network.callback(subprocess.call, ["umount", source])
    for number in range(count):
        (source / f"sample-{number:08}.txt").write_bytes(b"%d" % (number % 1000))
    mount = Mount(network, start_leecher(network, master, "l1"), master.add(source))
    started = time.perf_counter()
    assert sum(entry.stat().st_size > 0 for entry in os.scandir(mount.path)) == count
    rate = count / (time.perf_counter() - started)
    [peak_kib] = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{mount.process.pid}/status").read_text())
    what = f"Mount on a leecher, peak memory for listing {count:,} entries, at {rate:,.0f} a second"
    yield Row(what, "MB", int(peak_kib) * 1024 / 1e6, "The limit", 200)
