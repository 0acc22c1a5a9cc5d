"""The measurements of benches/remote.sh."""

import hashlib
import os
import re
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from statistics import median

from compare_far import seconds
from remote_nodes import KIB, MIB, REMOTE, URL, Member, Site, run_once, site_parser
from remote_proxy import count
from remote_servers import BUCKET, REGION

STEP_SECONDS_MAX = 1800
SMALL_BYTES = 4 * KIB

# What was measured, the result, and the target.
Row = tuple[str, str, str]


def peak_memory(node: Member) -> str:
    assert node.process
    kib = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[0]
    return f"{int(kib) / KIB:.0f} MiB"


def start(site: Site, endpoint: str, is_encrypted: bool = False) -> Member:
    """Replaces the nodes by one master, whose remote has the default options."""
    for member in site.running():
        member.destroy()
    master = site.master().up()
    master.timeout_seconds = STEP_SECONDS_MAX
    if is_encrypted:
        master.set_credentials({REMOTE: site.server.key}, [master.text("remote", "key", "gen")])
    options = ["--encrypt"] if is_encrypted else []
    master.run("remote", "add", REMOTE, URL, "--endpoint", endpoint, "--region", REGION, *options)
    return master


def archive(site: Site, master: Member, cid: str) -> None:
    master.run("pin", "archive", cid)
    # The store's other blocks, those of the index, are far smaller.
    site.wait_until_empty(bytes_max=master.pin(cid)["size_bytes"] // 10)
    site.evict()


def requests_of_read(site: Site, master: Member, expected: bytes, *arguments: object) -> str:
    with site.reading_remote() as requests:
        assert master.run("cat", *arguments) == expected
    return str(len(requests))


def small_files(site: Site) -> Iterator[Row]:
    options, master = site.network.options, start(site, site.proxy.url)
    tree = site.directory({f"{number // 1000}/{number}": SMALL_BYTES for number in range(options.files)})
    with site.proxy.recording() as requests:
        cid = master.add(tree, "--remote", REMOTE)
        master.wait_until_stored(cid)
    yield f"PUTs for {options.files:,} files of 4 KiB", str(count(requests, "PUT")), "at most 30 for 50,000"
    yield "  all requests", str(len(requests)), ""

    archive(site, master, cid)
    with site.proxy.recording() as requests:
        time.sleep(options.idle_seconds)
    yield f"Requests in {options.idle_seconds} idle seconds", str(len(requests)), "0"

    first, last = tree / "0" / "0", tree / str((options.files - 1) // 1000) / str(options.files - 1)
    for label, file, target in ("first read", first, ""), ("index cached", last, "at most 2"):
        result = requests_of_read(site, master, file.read_bytes(), master.add(file, "--only-hash"))
        yield f"Requests to read an archived file of 4 KiB, {label}", result, target


def large_file(site: Site, mib: int) -> Iterator[Row]:
    master, file, digest = start(site, site.server.url), site.network.path(), hashlib.sha256()
    rclone = site.server.rclone(site.network.options.rclone, site.network.path(), site.server.url)
    with file.open("wb") as output:
        for _ in range(mib):
            digest.update(chunk := os.urandom(MIB))
            output.write(chunk)
    cid = master.add(file, "--name", "large")
    # So that the peak is that of the upload, and not that of adding.
    master.stop()
    master.up().run("pin", "status", cid, "--wait=max")

    def speeds(what: str, ours: float, theirs: float) -> Iterator[Row]:
        yield f"{what} of {mib} MiB", f"{mib / ours:.0f} MiB/s", ""
        yield "  rclone", f"{mib / theirs:.0f} MiB/s", ""
        yield "  ratio", f"{theirs / ours:.2f}", "at least 0.7 for 1024 MiB"
        yield "  the leader's peak memory so far", peak_memory(master), "the same for both sizes"

    theirs = seconds(rclone, "copyto", file, name := f"server:{BUCKET}/rclone/{mib}")
    started = time.monotonic()
    master.run("pin", "add", cid, "--name", "large", "--remote", REMOTE)
    master.wait_until_stored(cid)
    yield from speeds("Upload and verification", time.monotonic() - started, theirs)

    archive(site, master, cid)
    yield from speeds("Sequential read", seconds(master, "cat", cid), seconds(rclone, "cat", name))
    site.evict()
    with master.background("cat", cid) as process:
        assert process.stdout
        read = hashlib.sha256()
        while chunk := process.stdout.read(MIB):
            read.update(chunk)
    assert read.digest() == digest.digest(), "the archived file differs"

    master.run("remote", "set", REMOTE, "--endpoint", site.proxy.url)
    with file.open("rb") as source:
        offset = source.seek(mib // 2 * MIB)
        expected = source.read(SMALL_BYTES)
    requests = requests_of_read(site, master, expected, cid, "--offset", offset, "--length", SMALL_BYTES)
    yield f"Requests to read 4 KiB in the middle of {mib} MiB", requests, "at most 2"
    file.unlink()


def encryption(site: Site, mib: int) -> Iterator[Row]:
    file = site.network.path()
    rounds: dict[bool, list[tuple[float, float]]] = {False: [], True: []}
    # Each kind runs early and late, so that a filling bucket favours neither.
    for is_encrypted in (False, True, True, False) * 3:
        # New content, because Garage stores equal blocks once, which only plain packs could have.
        with file.open("wb") as output:
            output.writelines(os.urandom(MIB) for _ in range(mib))
        master = start(site, site.server.url, is_encrypted)
        cid = master.add(file, "--name", "large")
        started = time.monotonic()
        master.run("pin", "add", cid, "--name", "large", "--remote", REMOTE)
        master.wait_until_stored(cid)
        upload = time.monotonic() - started
        archive(site, master, cid)
        rounds[is_encrypted].append((upload, seconds(master, "cat", cid)))
        site.evict()
        site.assert_content(master, cid, file)
    for at, what in enumerate(("upload and verification", "sequential read")):
        plain, encrypted = (median(times[at] for times in rounds[kind]) for kind in (False, True))
        yield f"Encrypted {what} of {mib} MiB", f"{mib / encrypted:.0f} MiB/s", ""
        yield "  plain", f"{mib / plain:.0f} MiB/s", ""
        yield "  ratio", f"{plain / encrypted:.2f}", "at least 0.9"
    file.unlink()


def benchmark(site: Site) -> None:
    options = site.network.options
    assert options.files >= 1000 and min(options.sizes) >= 4, "it takes at least 1,000 files and 4 MiB"
    parts = {"small_files": small_files(site)} | {f"large_file_{mib}": large_file(site, mib) for mib in options.sizes}
    parts["encryption"] = encryption(site, min(options.sizes))
    selected = [rows for name, rows in parts.items() if options.only.search(name)]
    assert selected, "no measurement is selected"
    print(f"{'Measurement':62}{'Result':>12}  Target")
    for rows in selected:
        for what, result, target in rows:
            print(f"{what:62}{result:>12}  {target}".rstrip(), flush=True)


if __name__ == "__main__":
    parser = site_parser("benches/remote.sh", "--rclone")
    parser.add_argument("--only", default="", type=re.compile)
    parser.add_argument("--files", default=50_000, type=int)
    parser.add_argument("--sizes", default=[256, 1024], type=int, nargs=2, metavar="MIB")
    parser.add_argument("--idle-seconds", default=70, type=int)
    sys.exit(run_once(parser, benchmark))
