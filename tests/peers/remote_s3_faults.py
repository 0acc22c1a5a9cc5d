"""The cases of remote_s3.sh in which something is wrong: the configuration, the connection or the stored bytes."""

import socket
from contextlib import AbstractContextManager

from remote_nodes import MIB, REMOTE, URL, Member, Site, eventually
from remote_proxy import denied, error, flipped, wrong_bytes
from remote_s3_losses import write
from remote_servers import REGION, Key

ALERT = "remote-failing"
BACKUPS_KEPT = 7
CORRUPT_STATUS = 9
VERBOSE_LOG = "debug,object_store=trace,hyper_util=trace"
# Covers the timeouts and retries of a request, and the pause before the next attempt.
RETRY_SECONDS = 300


def assert_check_fails(master: Member, remote: str, fault: str) -> None:
    checked = master.json("remote", "check", remote, status=1)
    faults = [item["error"] and item["error"]["fault"] for item in checked["items"]]
    assert not checked["ok"] and faults == [fault], (remote, checked)


def check_names_what_is_wrong(site: Site) -> None:
    key, master = site.server.key, site.master()
    keys = {"wrong-secret": Key(id=key.id), "unknown-key": Key(), "read-only": site.server.reader}
    master.set_credentials(dict.fromkeys([REMOTE, "closed", "elsewhere", "no-bucket"], key) | keys)
    site.add_remote(master.up(), "--backup-every", "never")
    assert master.json("remote", "check", REMOTE)["ok"]

    # Bound but not listening, so that connections are refused.
    closed = site.network.enter_context(socket.socket())
    closed.bind(("127.0.0.1", 0))
    remotes = [
        ("closed", "endpoint", URL, f"http://127.0.0.1:{closed.getsockname()[1]}", REGION),
        ("no-key", "credentials", URL, site.proxy.url, REGION),
        ("unknown-key", "credentials", URL, site.proxy.url, REGION),
        ("wrong-secret", "credentials", URL, site.proxy.url, REGION),
        ("read-only", "permission", URL, site.proxy.url, REGION),
    ]
    # SeaweedFS accepts every region, and treats a write to an unknown bucket as a request to create it.
    if site.network.options.server == "garage":
        remotes.append(("elsewhere", "region", URL, site.proxy.url, "other-region"))
        remotes.append(("no-bucket", "endpoint", "s3://absent", site.proxy.url, REGION))
    for name, fault, url, endpoint, region in remotes:
        master.run("remote", "add", name, url, "--endpoint", endpoint, "--region", region, "--backup-every", "never")
        assert_check_fails(master, name, fault)
    assert master.error_code("remote", "check", "read-only") == "E_REMOTE"
    with site.proxy.injecting(error(403, "RequestTimeTooSkewed", skew_seconds=3600)):
        assert_check_fails(master, REMOTE, "clock")
    assert not site.bucket.sizes(), "a probe was left behind"


def secrets_appear_nowhere(site: Site) -> None:
    key, wrong, backup = site.server.key, Key(id=site.server.key.id), site.network.path()
    master = site.node("m1", "--role", "master", "--replicas", "2", has_credentials=False)
    # Outside the data directory, so that all of that can be searched.
    master.credentials_file = site.network.path()
    master.set_credentials({REMOTE: key, "wrong": wrong})
    master.environment["IPFS_KIT_REMOTES_CREDENTIALS_FILE"] = str(master.credentials_file)
    master.environment["IPFS_KIT_LOG_LEVEL"] = VERBOSE_LOG
    worker = site.joiner(master.up(), "worker", "w1", has_credentials=False)
    worker.environment |= {
        "IPFS_KIT_LOG_LEVEL": VERBOSE_LOG,
        f"IPFS_KIT_REMOTE_{REMOTE.upper()}_ACCESS_KEY_ID": key.id,
        f"IPFS_KIT_REMOTE_{REMOTE.upper()}_SECRET_ACCESS_KEY": key.secret,
    }
    site.join(worker)
    site.add_remote(master)
    checked = worker.json("remote", "check", REMOTE)
    assert sorted(item["name"] for item in checked["items"]) == ["m1", "w1"], checked

    file = site.network.file(MIB)
    cid = worker.add(file, "--replicas", 0, "--remote", REMOTE)
    site.wait_until_empty()
    with site.reading_remote():
        site.assert_content(worker, cid, file)
    master.run("remote", "add", "wrong", URL, *site.location)
    assert_check_fails(master, "wrong", "credentials")
    assert master.error_code("remote", "backup", "wrong") == "E_REMOTE"
    master.run("remote", "backup", REMOTE)
    master.run("cluster", "backup", backup)
    for command in "remote ls", "remote status", "config show --origin", "status", "events", "audit ls", "alerts ls":
        for output in "table", "json":
            master.run("--verbose", "--output", output, *command.split())
    worker.run("config", "show", "--origin")

    places = {"the backup": backup.read_bytes()} | {name: site.bucket.get(name) for name in site.bucket.sizes()}
    for member in site.members:
        member.execute("doctor")
        member.stop()
        places |= {f"the log of {member.name}": member.logs(), f"the output on {member.name}": b"".join(member.printed)}
        places |= {str(path): path.read_bytes() for path in member.directory.rglob("*") if path.is_file()}
    for what, secret in {"the key id": key.id, "the secret": key.secret, "the wrong secret": wrong.secret}.items():
        leaks = [place for place, content in places.items() if secret.encode() in content]
        assert not leaks, f"{what} is in {leaks}"


def verify_finds_damage_which_is_uploaded_again(site: Site) -> None:
    master, file = site.single_master(), site.network.file(5 * MIB)
    cid = master.add(file, "--remote", REMOTE)
    master.wait_until_stored(cid)
    packs = site.settle(master)
    assert master.json("remote", "verify", REMOTE) == {"packs": len(packs), "bytes": sum(packs.values()), "damaged": []}

    corrupted, deleted = sorted(packs, key=packs.get)[-2:]
    site.bucket.put(site.prefix + corrupted, flipped(site.bucket.get(site.prefix + corrupted)))
    site.bucket.delete(site.prefix + deleted)
    verified = master.json("remote", "verify", REMOTE, status=CORRUPT_STATUS)
    assert {pack["name"] for pack in verified["damaged"]} == {corrupted, deleted}, verified

    eventually("the corrupted pack is deleted", lambda: corrupted not in site.packs())
    site.settle(master)
    assert master.copies(cid) == {REMOTE: "stored"}
    assert master.json("remote", "verify", REMOTE)["damaged"] == []
    master.run("pin", "archive", cid)
    site.wait_until_empty()
    with site.reading_remote():
        site.assert_content(master, cid, file)


def survive(site: Site, master: Member, injected: AbstractContextManager[None], fault: str) -> None:
    file = site.network.file(MIB)
    with injected:
        # The fault lasts until this block ends, so a command that waited for the remote would never return.
        cid = master.add(file, "--remote", REMOTE)
        eventually("the alert is raised", lambda: ALERT in master.alerts(), RETRY_SECONDS)
        eventually(f"the status names the fault {fault}", lambda: (master.usage()["error"] or {}).get("fault") == fault)
        later = master.add(site.network.file(MIB), "--remote", REMOTE)
        site.assert_content(master, cid, file)
        assert master.copies(cid) == master.copies(later) == {REMOTE: "pending"}
    eventually("the pins are stored", lambda: master.usage()["pending_pins"] == 0, RETRY_SECONDS)
    master.wait_until_stored(cid, later)
    eventually("the alert is cleared", lambda: ALERT not in master.alerts(), RETRY_SECONDS)


def faults_raise_an_alert_and_delay_nothing(site: Site) -> None:
    master, proxy = site.single_master(), site.proxy
    master.run("cluster", "config", "set", "alerts.after", "1s")
    faults = [
        ("503", proxy.injecting(error(503, "SlowDown")), "throttled"),
        ("429", proxy.injecting(error(429, "TooManyRequests")), "throttled"),
        ("wrong bytes", proxy.injecting(wrong_bytes), "corrupt"),
        ("refused connections", proxy.refusing(), "endpoint"),
        ("no response", proxy.delaying(), "endpoint"),
    ]
    for name, injected, fault in faults:
        print(f"        {name}", flush=True)
        survive(site, master, injected, fault)
    site.settle(master)
    assert master.json("remote", "verify", REMOTE)["damaged"] == []


def wrong_bytes_are_not_served_and_destroy_nothing(site: Site) -> None:
    master, file = site.single_master(), site.network.file(3 * MIB)
    cid = master.add(file, "--replicas", 0, "--remote", REMOTE)
    site.wait_until_empty()
    with site.reading_remote(), site.proxy.injecting(wrong_bytes):
        done = master.execute("--timeout", "30s", "cat", cid)
        assert done.returncode != 0 and file.read_bytes().startswith(done.stdout), done.stderr
        master.json("remote", "verify", REMOTE, status=CORRUPT_STATUS)
    # The stored packs were intact all along, and they are the only copy.
    assert master.json("remote", "verify", REMOTE)["damaged"] == []
    site.settle(master)
    with site.reading_remote():
        site.assert_content(master, cid, file)


def denied_deletions_stop_no_upload(site: Site) -> None:
    master = site.single_master("--default")
    for _ in range(BACKUPS_KEPT):
        master.run("remote", "backup", REMOTE)
    with site.proxy.injecting(denied("AccessDenied", "DELETE")):
        for path in "/a", "/b", "/c":
            root = write(master, path)
            eventually(f"{path} is copied", lambda root=root: any(root in name for name in site.objects("files")))
        eventually("a deletion fails", lambda: master.usage()["error"])
        master.wait_until_stored(master.add(site.network.file(MIB)))
        assert len(site.objects("backups")) > BACKUPS_KEPT
    master = site.restore()
    master.run("remote", "reconcile", REMOTE, "--adopt")
    assert master.text("files", "read", "/c") == "/c"


def denied_deletions_stop_no_retry(site: Site) -> None:
    master = site.single_master("--default", "--backup-every", "never")
    with site.proxy.injecting(denied("AccessDenied", "DELETE")):
        with site.proxy.refusing():
            cid = master.add(site.network.file(MIB))
            eventually("the upload fails", lambda: master.usage()["error"])
        master.wait_until_stored(cid)


def denied_reads_damage_no_pack(site: Site) -> None:
    master, file = site.single_master(), site.network.file(MIB)
    cid = master.add(file, "--replicas", 0, "--remote", REMOTE)
    site.wait_until_empty()
    for code in "QuotaExceeded", "AccessDenied":
        with site.reading_remote(), site.proxy.injecting(denied(code, "GET")):
            assert master.error_code("remote", "verify", REMOTE) == "E_REMOTE", code
            master.error_code("--timeout", "5s", "cat", cid)
            assert (master.usage()["damaged_pins"], master.copies(cid)) == (0, {REMOTE: "stored"}), code
    with site.reading_remote():
        site.assert_content(master, cid, file)


CASES = [
    check_names_what_is_wrong,
    secrets_appear_nowhere,
    verify_finds_damage_which_is_uploaded_again,
    faults_raise_an_alert_and_delay_nothing,
    wrong_bytes_are_not_served_and_destroy_nothing,
    denied_deletions_stop_no_upload,
    denied_deletions_stop_no_retry,
    denied_reads_damage_no_pack,
]
