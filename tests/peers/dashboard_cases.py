"""The cases of dashboard.sh."""

import os
import re
import sys
from pathlib import Path
from urllib.parse import quote

from clients_browser import HOSTILE_NAMES
from dashboard_tab import Tab
from harness.nodes import IpfsKit, listen_options, wait_for
from harness.runner import parser_of, run

MARKUP = "\"'></script><img src=x onerror=ran=1><b>\u202e"
PINS = ("sensor-archive", "field-recordings", "site-backup", "model-weights", "orthophotos", "lab-notebooks")
HOLDERS = "[aria-label=Holders]"


class Member(IpfsKit):
    """A node that serves the dashboard, and may run `sh` for tasks."""

    def __init__(self, network, name, *init):
        init = ("--name", name, *listen_options(), "--storage-max", "256MiB", *init)
        super().__init__(network.options.program, network.path(), *init)
        self.name = name
        self.environment |= {
            "IPFS_KIT_DASHBOARD_LISTEN": "127.0.0.1:0",
            "IPFS_KIT_TASKS_PROGRAMS": os.path.realpath("/bin/sh"),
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


def start_cluster(network, masters, workers):
    """Returns the members by name: master-1, worker-1 and so on."""
    first = Member(network, "master-1", "--role", "master", "--zone", "rack-1", "--replicas", min(2, workers or 1))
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
    tour(tab, "no-quorum", {name: pages[name] for name in ("overview", "pins", "pin", "alerts")})
    tab.open("members", "worker-1")
    tab.inspect("no-quorum-members")
    tab.open("tasks", "E_NO_QUORUM")
    tab.inspect("no-quorum-tasks")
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
        node.run("--yes", "api", "token", "revoke", "viewer")
        tab.see("Log in")
        tab.assert_no_errors()


CASES = [a_standalone_node_and_its_logins, hostile_text, the_other_actions, a_cluster_through_failures]

if __name__ == "__main__":
    parser = parser_of("dashboard.sh", "--chromium", "--axe")
    parser.add_argument("--screenshots", type=Path)
    parser.add_argument("--assets", type=Path)
    sys.exit(run(parser, CASES))
