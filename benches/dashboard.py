#!/usr/bin/env python3
"""Measures the CPU time that ten open dashboards cost the first master of a development cluster.

Usage: benches/dashboard.py FILE, where FILE is an ipfs-kit binary. Exits 1 if they cost more than 2 % of a core.
"""

import json
import signal
import subprocess
import sys
import threading
import time
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from urllib.parse import urlsplit

DASHBOARDS = 10
SECONDS = 30
PERCENT_MAX = 2.0


def cpu_percent(pid: int) -> float:
    """The share of one core that all threads of a process use during SECONDS."""

    def seconds_by_thread() -> dict[str, float]:
        threads = Path(f"/proc/{pid}/task").iterdir()
        return {it.name: int((it / "schedstat").read_text().split()[0]) / 1e9 for it in threads}

    before = seconds_by_thread()
    time.sleep(SECONDS)
    used = sum(seconds - before.get(thread, 0) for thread, seconds in seconds_by_thread().items())
    return 100 * used / SECONDS


def pid_of(folder: str) -> int:
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if folder.encode() in (process / "cmdline").read_bytes().split(b"\0"):
                return int(process.name)
        except OSError:
            continue
    sys.exit(f"no process runs {folder}")


def watch(link: str, received: list[int]) -> None:
    """Logs in and reads the stream that the overview page reads."""
    url = urlsplit(link)
    connection = HTTPConnection(url.netloc)
    code = url.fragment.removeprefix("login=")
    connection.request("POST", "/api/login", headers={"authorization": f"Bearer {code}"})
    login = connection.getresponse()
    headers = {"cookie": login.getheader("set-cookie", "").split(";")[0], "x-csrf-token": json.load(login)["csrf"]}
    connection.request("GET", "/api/live", headers=headers)
    try:
        for line in connection.getresponse():
            received[0] += line == b"event: overview\n"
    except OSError, HTTPException:
        return


def measure(program: str, folder: str) -> float:
    def output(*arguments: str) -> str:
        return subprocess.check_output([program, "--folder", folder, *arguments], text=True, stderr=subprocess.DEVNULL)

    pid = pid_of(folder)
    idle = cpu_percent(pid)
    counts = [[0] for _ in range(DASHBOARDS)]
    for received in counts:
        threading.Thread(target=watch, args=(output("dashboard").split()[-1], received), daemon=True).start()
    watched = cpu_percent(pid)
    fewest = min(count for (count,) in counts)
    if fewest < SECONDS // 3:
        sys.exit(f"a dashboard received only {fewest} overviews")
    print(f"idle {idle:.2f} %, with {DASHBOARDS} dashboards {watched:.2f} %, difference {watched - idle:.2f} %")
    return watched - idle


def main(program: str) -> int:
    command = [program, "up", "--dev"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as cluster:
        try:
            for line in cluster.stdout or ():
                if line.startswith("master-1 ") and "--folder" in line:
                    return int(measure(program, line.split()[-2]) > PERCENT_MAX)
        finally:
            cluster.send_signal(signal.SIGINT)
            cluster.communicate()
    sys.exit("the cluster did not start")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
