"""Does the work of ``analyze --each`` with Ray or Dask: one task and one result file per input, one worker per CPU.

Usage: peers.py ray|dask INPUTS DIRECTORY

Writes the results to DIRECTORY/output, and the time without startup and warm-up to DIRECTORY/seconds. Both systems run
in a new network namespace that has only loopback. Exits 77 if the system or the namespace is unavailable.
"""

import contextlib
import csv
import hashlib
import importlib
import importlib.util
import json
import os
import shutil
import signal
import site
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NoReturn

WARM_UP_TASKS = 500
TIMEOUT_SECONDS = 1800
CPUS = len(os.sched_getaffinity(0))
ISOLATE = ["unshare", "--map-root-user", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]


def analyze(path: str, inputs: str, output: str) -> None:
    with open(f"{inputs}/{path}", "rb") as source:
        data = source.read()
    text = data.decode()
    lines = text.splitlines()
    analysis = {
        "path": path,
        "size": len(data),
        "sha256": hashlib.sha256(data).hexdigest(),
        "rows": sum(1 for _ in csv.reader(lines)) - 1,
        "lines": len(lines),
        "words": len(text.split()),
    }
    with open(f"{output}/{os.path.basename(path)}", "w") as result:
        result.write(json.dumps(analysis))


@contextlib.contextmanager
def ray_cluster(
    inputs: str, directory: Path, function: Callable[..., object] = analyze
) -> Iterator[Callable[[list[str], str], object]]:
    # The second variable keeps Ray on 127.0.0.1, instead of looking for a route to a public address.
    os.environ.update(RAY_USAGE_STATS_ENABLED="0", RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER="0")
    # Without this file in its home directory, Ray queries cloud metadata services even if statistics are off.
    (directory / "ray_bootstrap_config.yaml").write_text("{}")
    os.environ.update(PYTHONUSERBASE=site.getuserbase(), HOME=str(directory))
    ray = importlib.import_module("ray")
    with ray.init(
        address="local",
        num_cpus=CPUS,
        num_gpus=0,
        object_store_memory=256 << 20,
        include_dashboard=False,
        logging_level="warning",
        _node_ip_address="127.0.0.1",
        _temp_dir=str(directory),
    ):
        task = ray.remote(function)
        yield lambda paths, output: ray.get([task.remote(path, inputs, output) for path in paths])


def keep_dask_on_loopback() -> None:
    """Each Dask process would otherwise look for a route to a public address, to name its in-process listeners."""
    importlib.import_module("distributed.comm.inproc").global_manager._ip = "127.0.0.1"


@contextlib.contextmanager
def dask_cluster(inputs: str, directory: Path) -> Iterator[Callable[[list[str], str], object]]:
    os.environ["DASK_TEMPORARY_DIRECTORY"] = str(directory)
    distributed = importlib.import_module("distributed")
    keep_dask_on_loopback()
    with distributed.Client(n_workers=CPUS, threads_per_worker=1, host="127.0.0.1", dashboard_address=None) as client:
        yield lambda paths, output: client.gather(client.map(analyze, paths, inputs=inputs, output=output, pure=False))


def skip(reason: str) -> NoReturn:
    print(f"SKIPPED: {reason}", file=sys.stderr)
    sys.exit(77)


def restart_isolated(peer: str) -> NoReturn:
    if importlib.util.find_spec({"ray": "ray", "dask": "distributed"}[peer]) is None:
        skip(f"{peer} is not installed; benches/fan_out.sh installs it")
    # Debian installs ip outside the PATH of ordinary users.
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    if not shutil.which("unshare") or subprocess.run([*ISOLATE, "true"], check=False).returncode:
        skip(f"{peer} needs unshare, ip, and permission to create a network namespace")
    os.execvp("unshare", [*ISOLATE, sys.executable, *sys.argv, "isolated"])


def measure(peer: str, inputs: Path, directory: Path) -> None:
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"{peer} timed out"))
    signal.alarm(TIMEOUT_SECONDS)
    paths = sorted(str(path.relative_to(inputs)) for path in inputs.rglob("*.csv"))
    warm_up, output = directory / "warm-up", directory / "output"
    warm_up.mkdir()
    output.mkdir()
    with {"ray": ray_cluster, "dask": dask_cluster}[peer](str(inputs), directory) as run:
        run(paths[:WARM_UP_TASKS], str(warm_up))
        os.sync()
        started = time.perf_counter()
        run(paths, str(output))
        seconds = time.perf_counter() - started
    (directory / "seconds").write_text(str(seconds))
    print(f"{peer} {sys.modules[peer].__version__}: {len(paths)} tasks ran in {seconds:.2f} s", file=sys.stderr)


if __name__ == "__mp_main__":  # A Dask worker.
    keep_dask_on_loopback()
elif __name__ == "__main__":
    if sys.argv[4:] != ["isolated"]:
        restart_isolated(sys.argv[1])
    measure(sys.argv[1], Path(sys.argv[2]).resolve(), Path(sys.argv[3]).resolve())
