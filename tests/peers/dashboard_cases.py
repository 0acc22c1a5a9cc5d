"""The cases of dashboard.sh."""

import os
import re
import sys
from html import escape
from pathlib import Path
from urllib.parse import quote

from clients_browser import HOSTILE_NAMES
from dashboard_tab import Tab
from harness.nodes import IpfsKit, listen_options, wait_for
from harness.runner import parser_of, run
from services_s3 import KEYS, Bucket

MARKUP = "\"'></script><img src=x onerror=ran=1><b>\u202e"
PINS = ("sensor-archive", "field-recordings", "site-backup", "model-weights", "orthophotos", "lab-notebooks")
PAGE_ROWS = 50
HOLDERS = "[aria-label=Holders]"


class Member(IpfsKit):
    """A node that serves the dashboard, and may run `sh` for tasks."""

    def __init__(self, network, name, *init, **environment):
        init = ("--name", name, *listen_options(), "--storage-max", "256MiB", *init)
        super().__init__(network.options.program, network.path(), *init)
        self.name = name
        self.environment |= {
            "IPFS_KIT_DASHBOARD_LISTEN": "127.0.0.1:0",
            "IPFS_KIT_TASKS_PROGRAMS": os.path.realpath("/bin/sh"),
            **environment,
        }
        network.keep(self).up()
        wait_for("the dashboard listens", lambda: self.run("-q", "dashboard", check=False))

    def link(self):
        """The tests' Chromium reaches no host but `localhost`."""
        return self.text("-q", "dashboard").replace("//127.0.0.1:", "//localhost:")

    def script(self, name, script, *options):
        """Submits a task, and returns its number."""
        shell = Path(self.environment["IPFS_KIT_TASKS_PROGRAMS"]).name
        return self.text("-q", "task", "run", "--name", name, *options, "exec", shell, "--", "-c", script)

    def await_task(self, number, state):
        wait_for(f"task {number} is {state}", lambda: self.call("task.show", id=int(number))["state"] == state)


def start_cluster(network, masters, workers, **environment):
    """Returns the members by name: master-1, worker-1 and so on. The first gets the environment variables."""
    first = Member(
        network, "master-1", "--role", "master", "--zone", "rack-1", "--replicas", min(2, workers or 1), **environment
    )
    members = {first.name: first}
    for role, numbers in (("master", range(2, masters + 1)), ("worker", range(1, workers + 1))):
        for number in numbers:
            options = (*first.join_options(role), "--zone", f"rack-{number}")
            members[f"{role}-{number}"] = Member(network, f"{role}-{number}", *options)

    def is_formed():
        overview = first.call("cluster.overview")
        reporting = sum(member["space"] is not None for member in overview["members"])
        return overview["alerts"] is not None and (overview["quorum"]["voters"], reporting) == (masters, len(members))

    wait_for("the cluster has formed", is_formed)
    return members


def add_directory(network, node, files, *options):
    tree = network.path()
    tree.mkdir()
    for name, content in files.items():
        (tree / name).write_bytes(content)
    return node.text("-q", "add", "--index", "all", *options, tree)


def fill(network, node):
    """Adds content and tasks. Returns the address of every page by its name, with a text that it shows."""
    for number, name in enumerate(PINS, 1):
        node.run("add", "--name", name, network.file(number * 700_000))
    tables = {"north.csv": b"id,depth\n1,4\n", "south.csv": b"id,depth\n2,none\n", "west.csv": b"id,depth\n3,9\n"}
    root = add_directory(network, node, tables, "--name", "survey", "--meta", "title=Harbour survey")
    node.run("files", "cp", f"/ipfs/{root}", "/survey")
    check = 'for f in inputs/*; do echo "checking $f"; if grep none "$f"; then echo "not a number"; exit 1; fi; done'
    task = node.script("check-depths", check, "--each", root)
    node.await_task(task, "failed")
    item = next(it["item"] for it in node.call("task.items", id=int(task))["items"] if it["state"] == "failed")
    node.run("index", "flush")
    return {
        "overview": ("", "Transfers"),
        "members": ("members", "Role history"),
        "member": ("member?node=1", "Handled"),
        "disks": ("disks", "worker-3"),
        "pins": ("pins", "survey"),
        "pin": (f"pin?cid={root}", "Harbour survey"),
        "tasks": ("tasks", "check-depths"),
        "task": (f"task?id={task}", "exited with code 1"),
        "log": (f"log?id={task}&item={item}", "not a number"),
        "files": ("content", "survey"),
        "content": (f"content?path={root}", "north.csv"),
        "index": ("index", "north.csv"),
        "alerts": ("alerts", "History"),
        "events": ("events", "survey"),
    }


def log_in(network, node):
    tab = Tab(network)
    tab.visit(node.link())
    tab.see("Transfers")
    assert "login" not in tab.evaluate("location.href")
    return tab


def tour(tab, state, pages):
    for name, (page, text) in pages.items():
        tab.open(page, text)
        assert not tab.text(".failure"), (page, tab.text(".failure"))
        tab.inspect(f"{state}-{name}")


def upload_and_find(tab, node):
    """Ends on the page of the new pin, and returns its CID."""
    content = os.urandom(3_000_000)
    tab.open("pins", "Upload")
    tab.upload(tab.file("quarterly report.bin", content))
    tab.see("quarterly report.bin", "h1")
    tab.click("Pins", ".tabs a")
    tab.see("Pins", "h1")
    tab.press("/")
    tab.type("quarterly")
    tab.press("Enter")
    tab.until("one pin matches", lambda: tab.text("td.name") == "quarterly report.bin")
    assert tab.evaluate("location.hash") == "#/pins?name=quarterly"
    tab.click("quarterly")
    tab.see("quarterly report.bin", "h1")
    cid = tab.evaluate("location.hash").partition("cid=")[2]
    assert node.run("cat", cid) == content
    return cid


def holders(tab):
    """The members that the page of a pin shows with a complete replica."""
    return set(re.findall(r"(\w+-\d)\s+pinned", tab.text(HOLDERS)))


def lose_a_holder(tab, members):
    """Returns the name of the worker that it kills."""
    tab.until("the pin has two holders", lambda: len(holders(tab)) == 2)
    victim = max(holders(tab))
    members[victim].kill()
    tab.see("1", ".tabs .badge")
    tab.until("the replica is repaired", lambda: len(holders(tab) - {victim}) == 2)
    tab.click("Overview", ".tabs a")
    tab.see("Degraded", ".health")
    tab.see("Member lost", ".alerts")
    tab.see(victim, ".alerts")
    tab.see("ipfs-kit node rm n", ".alerts")
    tab.see("has a complete replica", ".feed")
    return victim


def drain(tab, master, name):
    def member():
        return next(it for it in master.call("cluster.overview")["members"] if it["name"] == name)

    assert member()["replicas"] > 0
    tab.click("Members", ".tabs a")
    tab.see("Members", "h1")
    tab.click(name)
    tab.click("Drain")
    tab.see(f"Drain {name}?", "dialog")
    tab.inspect("dialog")
    tab.press("Escape")
    assert member()["state"] == "up"
    # The focus has returned to the button.
    tab.press("Enter")
    tab.confirm("Drain", f"ipfs-kit node drain n{member()['node']}")
    tab.see("drained", ".heading")
    assert member()["replicas"] == 0


def lose_the_quorum(tab, members, pages):
    def age():
        number, unit = re.search(r"from (\d+)\s(s|min) ago", tab.text(".notice")).groups()
        return int(number) * (60 if unit == "min" else 1)

    members["master-2"].kill()
    members["master-3"].kill()
    tab.open("", "Transfers")
    tab.see("no quorum. This is the last known state", ".notice")
    first = age()
    tab.until("the state grows older", lambda: age() > first)
    assert all(name in tab.text("[aria-label=Members]") for name in members)
    tour(tab, "no-quorum", {name: pages[name] for name in ("overview", "pins", "pin", "alerts", "disks")})
    tab.open("members", "worker-1")
    tab.inspect("no-quorum-members")
    tab.open("tasks", "E_NO_QUORUM")
    tab.inspect("no-quorum-tasks")
    for page in ("remotes", "names", "users"):
        tab.open(page, "E_NO_QUORUM")
        assert not re.search("There are no|No records|No site", tab.text()), tab.text()
    tab.open("pins", "survey")
    tab.click("Upload")
    tab.see("needs a quorum", "#toast")

    members["master-1"].kill()
    tab.open("", "Transfers")
    tab.see("cannot be reached. This is the last known state", ".notice")
    tab.inspect("offline-overview")


def a_cluster_through_failures(network):
    members = start_cluster(network, masters=3, workers=3)
    master = members["master-1"]
    master.run("cluster", "config", "set", "members.repair_grace", "5s")
    pages = fill(network, master)
    tab = log_in(network, master)
    tab.evaluate("window.isFirstLoad = true")
    tab.see("Healthy", ".health")
    tour(tab, "healthy", pages)
    upload_and_find(tab, master)
    victim = lose_a_holder(tab, members)
    tour(tab, "degraded", pages)
    drain(tab, master, next(name for name in members if name.startswith("worker") and name != victim))
    with tab.expecting_failures():
        lose_the_quorum(tab, members, pages)
        assert tab.evaluate("window.isFirstLoad")
        tab.assert_no_errors()


def the_other_actions(network):
    members = start_cluster(network, masters=1, workers=1)
    master = members["master-1"]
    cid = master.text("-q", "add", "--pin=false", network.file(1000))
    task = master.script("endless", "sleep 600")
    tab = log_in(network, master)

    tab.open("pins", "Pin a CID")
    tab.click("Pin a CID")
    tab.type(cid, "dialog [name=cid]")
    tab.type("it's mine", "dialog [name=name]")
    tab.inspect("dialog-pin")
    tab.confirm("Pin", f"ipfs-kit pin add {cid} --name 'it'\\''s mine'")
    tab.until("it is pinned", lambda: holders(tab))
    # The pin's page may update once more after the pin is gone.
    with tab.expecting_failures():
        tab.click("Unpin")
        tab.confirm("Unpin", f"ipfs-kit pin rm {cid}")
        tab.see("Pins", "h1")
        assert master.run("pin", "status", cid, check=False) is None
        tab.open(f"task?id={task}", "endless")

    tab.click("Cancel task")
    tab.confirm("Cancel task", f"ipfs-kit task cancel {task}")
    tab.see("cancelled", ".heading")

    tab.open("members", "never run")
    tab.click("Rebalance")
    tab.see("Planned", "dialog")
    tab.inspect("dialog-rebalance")
    tab.confirm("Rebalance", "ipfs-kit cluster rebalance start")
    tab.see("finished")

    tab.open("member?node=2", "worker-1")
    for verb, result in (("Cordon", "cordoned"), ("Uncordon", "Cordon"), ("Promote", "Demote"), ("Demote", "Promote")):
        tab.click(verb)
        tab.confirm(verb, f"ipfs-kit node {verb.lower()} n2")
        tab.see(result, ".heading")
        if verb == "Promote":
            tab.see("voter")
    tab.see("master → worker")
    tab.assert_no_errors()


def hostile_text(network):
    master = start_cluster(network, masters=1, workers=0)["master-1"]
    files = {name: b"<script>ran=1</script>" for name in HOSTILE_NAMES}
    root = add_directory(network, master, files, "--name", MARKUP, "--meta", f"<b>={MARKUP}", "--tag", "<b>")
    master.run("add", "--name", "W" * 200, network.file(10))
    task = master.script(MARKUP, 'cat inputs/*; echo "$0"; exit 1', "--input", f"{root}/javascript:ran=1")
    master.await_task(task, "failed")
    master.run("alerts", "silence", "member-lost", "--for", "1h", "--comment", MARKUP)
    master.run("index", "flush")
    pages = {
        "overview": ("", "onerror"),
        "pins": ("pins", "onerror"),
        "search": (f"pins?name={quote(MARKUP)}", "onerror"),
        "tasks": ("tasks", "onerror"),
        "task": (f"task?id={task}", "onerror"),
        "log": (f"log?id={task}", "<script>ran=1</script>"),
        "content": (f"content?path={root}", "<svg onload=ran=1>"),
        "index": ("index", "<svg onload=ran=1>"),
        "alerts": ("alerts", "onerror"),
        "events": ("events", "onerror"),
        "pin": (f"pin?cid={root}", "onerror"),
    }
    tab = log_in(network, master)
    tour(tab, "hostile", pages)
    tab.assert_only_text()
    # The pages must be safe by themselves, without the content security policy.
    tab.call("Page.setBypassCSP", enabled=True)
    tab.navigate("location.reload()")
    for page, text in pages.values():
        tab.open(page, text)
        tab.assert_only_text()
    tab.click("Unpin")
    tab.see("onerror", "dialog")
    tab.assert_only_text()
    tab.press("Escape")
    with tab.expecting_failures():
        tab.open(f"content?path={quote('/' + MARKUP)}", "E_")
        tab.assert_only_text()
        tab.assert_no_errors()


def a_standalone_node_and_its_logins(network):
    node = Member(network, "laptop")
    link = node.link()
    tab = Tab(network)
    tab.visit(link)
    tab.see("Healthy", ".health")
    cid = upload_and_find(tab, node)
    pages = {
        "overview": ("", "laptop"),
        "members": ("members", "Handled"),
        "pins": ("pins", "quarterly"),
        "pin": (f"pin?cid={cid}", "quarterly"),
        "disks": ("disks", "Directories of laptop"),
        "remotes": ("remotes", "ipfs-kit remote add"),
        "names": ("names", "No records"),
        "users": ("users", "ipfs-kit api token create"),
        "files": ("content", "empty"),
        "content": (f"content?path={cid}", "Download"),
    }
    tour(tab, "standalone", pages)
    assert tab.download("Download", cid) == node.run("cat", cid)
    tab.open("index?words=quarterly", "quarterly report.bin")
    assert cid.encode() in tab.download("CSV", "content.csv")

    with tab.expecting_failures():
        tab.click("Log out", "header button")
        tab.see("Log in")
        tab.visit("about:blank")
        tab.visit(link)
        tab.see("already used")
    tab.inspect("login")

    tab.type(node.text("-q", "api", "token", "create", "viewer", "--scope", "read"), "[name=token]")
    tab.press("Enter")
    tab.see("Transfers")
    tab.open("pins", "quarterly")
    tab.click("Upload")
    tab.see("needs the pin scope", "#toast")
    with tab.expecting_failures():
        for page in ("remotes", "names", "users"):
            tab.open(page, "E_NOT_PERMITTED")
            assert not re.search("There are no|No records|No keys|No site", tab.text()), tab.text()
        tab.see("to run ipfs-kit user ls")
        tab.inspect("not-permitted")
        node.run("--yes", "api", "token", "revoke", "viewer")
        tab.see("Log in")
        tab.assert_no_errors()


def remotes_backups_and_archived_pins(network):
    def metrics():
        (it,) = master.call("metrics")["remotes"]
        return it["pending_pins"], it["backup_age_ms"] is not None, it["backup_due"]

    bucket = Bucket(network)
    master = start_cluster(network, masters=1, workers=0, **KEYS)["master-1"]
    master.run("remote", "add", "offsite", "s3://b/kit", "--endpoint", bucket.url, "--backup-every", "never")
    cid = master.text("-q", "add", "--name", "survey", network.file(300_000))
    master.run("pin", "archive", cid)
    tab = log_in(network, master)
    master.run("add", "--name", "notes", network.file(1000))
    for state, name in (("archived", "survey"), ("pinned", "notes")):
        tab.open(f"pins?status={state}", name)
        tab.see("1", ".chips [aria-current] span")
        assert [row.split()[0] for row in tab.rows("Pins")] == [name]
    listed = master.text("pin", "ls", "--archived")
    assert ("survey" in listed, "notes" in listed) == (True, False), listed
    assert "1 pinned, 1 archived" in master.text("status")
    tour(tab, "archived", {"pins": ("pins", "archived"), "pin": (f"pin?cid={cid}", f"ipfs-kit pin restore {cid}")})
    tab.see("archived", ".heading")
    assert tab.rows("Remote copies")[0].startswith("offsite stored")

    tab.click("offsite")
    tab.see("Last backup\nnever")
    assert metrics() == (0, False, False)
    tab.click("Back up")
    tab.confirm("Back up", "ipfs-kit remote backup offsite")
    tab.see(" ago", ".facts")
    assert any("/backups/" in name for name in bucket.objects)
    assert metrics() == (0, True, False)
    tab.inspect("remotes")

    refusal = f"<Error><Code>AccessDenied</Code><Message>{escape(MARKUP)}</Message></Error>"
    bucket.intercept = lambda _: (403, refusal, {})
    master.run("remote", "set", "offsite", "--backup-every", "1s")
    master.call("pin.archive", cid=master.text("-q", "add", "--name", "late", network.file(1000)))
    tab.see("Upload backlog\n1 pin")
    tab.see("ipfs-kit remote check offsite", ".failure")
    wait_for("a backup is due", lambda: metrics() == (1, True, True))
    tab.assert_only_text()
    tab.inspect("remotes-failing")
    tab.open("pins", "archiving")
    tab.see("offsite (pending)")
    tab.assert_no_errors()


def a_failed_disk(network):
    good, bad = network.path(), network.path() / "<img><b>"
    for directory in good, bad:
        directory.mkdir(parents=True)
    master = start_cluster(network, masters=1, workers=1, IPFS_KIT_STORAGE_DIRS=f"{good}=64MiB,{bad}")["master-1"]
    tab = log_in(network, master)
    tab.open("disks", bad.name)
    assert [" active " in row for row in tab.rows("Directories")] == [True, True]
    (bad / "ipfs-kit.marker").unlink()
    tab.see("failed", "[aria-label=Directories] .status")
    tab.see("disk failed", "[aria-label=Members]")
    assert tab.rows("Members")[1].startswith("worker-1 none")
    tab.assert_only_text()
    tab.inspect("disks-failed")
    tab.assert_no_errors()


def an_erasure_coded_pin(network):
    members = start_cluster(network, masters=1, workers=3)
    master = members["master-1"]
    cid = master.text("-q", "add", "--name", "coded", "--erasure", "2+1", network.file(3_000_000))
    tab = log_in(network, master)
    tab.open("pins", "coded")
    assert ["2+1" in row for row in tab.rows("Pins")] == [True]
    tab.open(f"pin?cid={cid}", "tolerates 1 more failure")
    members["worker-2"].kill()
    tab.see("tolerates 0 more failures")
    tab.inspect("pin-coded")
    tab.assert_no_errors()


def assert_paged(tab, label, total):
    """Checks that two pages of a table have each row once."""
    pager = f'[aria-label="{label}"] + .pager a'
    first = tab.rows(label)
    assert len(first) == PAGE_ROWS
    tab.click("Next page", pager)
    tab.see("First page", pager)
    names = [row.split()[0] for row in first + tab.rows(label)]
    assert len(names) == len(set(names)) == total, names


def names_and_users(network):
    master = start_cluster(network, masters=1, workers=0)["master-1"]
    root = add_directory(network, master, {"index.html": b"hello"})
    master.call("key.gen", name="<img src=x onerror=ran=1>")
    master.call("name.publish", key="<img src=x onerror=ran=1>", path=f"/ipfs/{root}/<b>")
    master.call("user.add", name="alice", quota={"pins": 1, "bytes": 1 << 30})
    master.call("user.add", name="w" * 64)
    master.call("api.token.create", name="old", scopes=["read"], expires_in_ms=1000)
    token = network.path()
    token.touch(0o600)
    token.write_text(master.call("api.token.create", name="laptop", user="alice", scopes=["pin"])["token"])
    master.run("--token-file", token, "add", network.file(1000))
    tab = log_in(network, master)
    tour(tab, "few", {"names": ("names", f"/ipfs/{root}/<b>")})
    tab.see("onerror", "[aria-label='IPNS records']")
    tab.assert_only_text()
    tour(tab, "few", {"users": ("users", "expired")})
    assert "1 (at the limit) of 1 1000 B of 1.0 GiB" in tab.rows("Users")[0], tab.rows("Users")
    assert tab.rows("Tokens")[0].startswith("laptop alice pin")

    for name in (f"many-{number}" for number in range(PAGE_ROWS)):
        master.call("user.add", name=name)
        master.call("key.gen", name=name)
        master.call("name.publish", key=name, path=root)
    tab.open("names", "many-1")
    assert_paged(tab, "IPNS records", PAGE_ROWS + 1)
    assert_paged(tab, "Keys", PAGE_ROWS + 1)
    tab.open("users", "many-1")
    assert_paged(tab, "Users", PAGE_ROWS + 2)
    # A bookmark from when the list was longer.
    tab.open("users?users=500", "alice")
    tab.assert_no_errors()


def a_published_site(network):
    master = start_cluster(network, masters=1, workers=0)["master-1"]
    site = network.path()
    site.mkdir()
    for name in ("index.html", "news.html"):
        (site / name).write_text(name)
        master.run("publish", site, "--name", "handbook")
    (listed,) = master.call("site.ls")["items"]
    tab = log_in(network, master)
    tab.open("names", listed["id"])
    tab.see("handbook", "[aria-label='IPNS records']")
    tab.click("1 other version", "summary")
    tab.see(listed["versions"][1]["root"][-8:], "details")
    assert "key missing" not in tab.text()
    tab.inspect("sites")
    tab.click("", "[aria-label=Sites] a")
    tab.see("news.html")
    tab.assert_no_errors()


CASES = [
    a_standalone_node_and_its_logins,
    hostile_text,
    the_other_actions,
    remotes_backups_and_archived_pins,
    a_failed_disk,
    an_erasure_coded_pin,
    names_and_users,
    a_published_site,
    a_cluster_through_failures,
]

if __name__ == "__main__":
    parser = parser_of("dashboard.sh", "--chromium", "--axe")
    parser.add_argument("--screenshots", type=Path)
    parser.add_argument("--assets", type=Path)
    sys.exit(run(parser, CASES))
