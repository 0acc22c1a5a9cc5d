"""The measurements of benches/layouts.sh."""

import argparse
import re
import time
from pathlib import Path
from statistics import median

from compare_far import seconds
from harness.nodes import wait_for
from harness.runner import Network, parser_of
from layouts_nodes import MIB, STEP_SECONDS_MAX, Cluster, digest_of_output, large_file

READS = 3


def loopback_bytes() -> int:
    return int(Path("/sys/class/net/lo/statistics/rx_bytes").read_text())


def peak_bytes(cluster: Cluster) -> int:
    """The most that a running node has had resident."""
    processes = (node.process for node in [cluster.master, *cluster.workers] if node.is_running())
    statuses = (Path(f"/proc/{process.pid}/status").read_text() for process in processes if process)
    return max(int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) << 10 for status in statuses)


def read_seconds(cluster: Cluster, cid: str, digest: str) -> float:
    assert digest_of_output(cluster.master, "cat", cid) == digest, "the file differs"
    return median(seconds(cluster.master, "cat", cid) for _ in range(READS))


def add_and_remove(cluster: Cluster, file: Path, mib: int, *how: str) -> None:
    large_file(file, mib)
    cluster.master.run("pin", "rm", cluster.master.add(file, *how))
    wait_for("the cluster has no content", lambda: cluster.stored_bytes() < MIB, 300, 1)


def measure(options: argparse.Namespace, mib: int, *how: str, earlier_files: int = 0) -> dict[str, float]:
    """Adds a file through the master of a new cluster, which keeps none of it. Earlier files are removed before."""
    with Network(options) as network:
        cluster, file = Cluster(network, 7, 2 * options.mib * MIB), network.path()
        for _ in range(earlier_files):
            add_and_remove(cluster, file, mib, *how)
        master, digest, started = cluster.master, large_file(file, mib), time.monotonic()
        cid = master.add(file, *how)
        figures = {"add": time.monotonic() - started}
        file.unlink()
        wait_for("the master has no content", lambda: cluster.stored_bytes(nodes=[master]) < MIB, 300, 1)
        figures |= {"disk": cluster.stored_bytes("used_bytes"), "read": read_seconds(cluster, cid, digest)}
        if "--erasure" not in how:
            return figures

        figures["memory"] = peak_bytes(cluster)
        with cluster.without(*cluster.workers[:2]):
            cluster.wait_for_layout(cid, "4+2", 0)
            figures["degraded"] = read_seconds(cluster, cid, digest)
        cluster.wait_for_layout(cid, "4+2", 2)
        lost_bytes, before = cluster.stored_bytes(nodes=cluster.workers[-1:]), loopback_bytes()
        cluster.workers[-1].kill()
        master.run("cluster", "config", "set", "members.repair_grace", "1s")
        cluster.wait_for_layout(cid, "4+2", 1)
        wait_for("the repair", lambda: cluster.layouts(cid) == [("4+2", 2)], STEP_SECONDS_MAX, 0.5)
        figures["repair"] = (loopback_bytes() - before) / lost_bytes
        return figures | {"memory": max(figures["memory"], peak_bytes(cluster))}


def benchmark(options: argparse.Namespace) -> None:
    mib, erasure = options.mib, ("--erasure", "4+2")
    whole, coded = measure(options, mib, "--replicas", "3"), measure(options, mib, *erasure)
    tenth = measure(options, mib // 10, *erasure)
    # A longer run has a higher peak at any size, so this one adds as many bytes as the large file has.
    tenths = measure(options, mib // 10, *erasure, earlier_files=9)

    def speed(ours: str, theirs: str) -> str:
        return f"{whole[theirs] / coded[ours]:.2f} ({mib / coded[ours]:.0f} and {mib / whole[theirs]:.0f} MiB/s)"

    rows = [
        (f"4+2, {mib} MiB", "Result", "Target"),
        ("---", "---", "---"),
        ("Disk used, of the content", f"{coded['disk'] / mib / MIB:.3f}", "at most 1.55"),
        ("Add, against three replicas", speed("add", "add"), "1"),
        ("Read, against three replicas", speed("read", "read"), "0.9"),
        ("Read with two workers down", speed("degraded", "read"), "0.5"),
        ("Bytes sent to repair a worker, of those lost", f"{coded['repair']:.2f}", "at most 4.4"),
        ("Peak memory of any node", f"{coded['memory'] / 1e6:.0f} MB", "at most 300 MB"),
        ("The same for a tenth of the size", f"{tenth['memory'] / 1e6:.0f} MB", "the same"),
        ("The same for ten such files, one at a time", f"{tenths['memory'] / 1e6:.0f} MB", "the same"),
    ]
    for row in rows:
        print(f"| {' | '.join(row)} |")


if __name__ == "__main__":
    parser = parser_of("benches/layouts.sh")
    parser.add_argument("--program", required=True, type=Path)
    parser.add_argument("--mib", default=4096, type=int)
    benchmark(parser.parse_args())
