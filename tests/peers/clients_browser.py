"""Chromium loads a site and a directory page. Run by clients.sh with the arguments PROGRAM CHROMIUM [SCREENSHOTS]."""

import base64
import json
import os
import socket
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from clients_node import expect, workspace
from harness.nodes import TIMEOUT_SECONDS

NOBODY = 65534
FLAGS = (
    "--headless",
    "--remote-debugging-pipe",
    "--window-size=1100,900",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--no-first-run",
    "--no-proxy-server",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--host-resolver-rules=MAP localhost 127.0.0.1, MAP *.localhost 127.0.0.1, MAP * ~NOTFOUND",
)

SITE = {
    "index.html": b"""<!DOCTYPE html><meta charset="utf-8"><title>Home</title>
<link rel="stylesheet" href="assets/style.css"><h1>A site on IPFS</h1><img src="assets/logo.svg" alt="logo">
<p id="script">The script has not run.</p><p><a href="about">About</a></p>
<script type="module" src="./assets/main.js"></script>""",
    "about/index.html": b"""<!DOCTYPE html><title>About</title>
<link rel="stylesheet" href="../assets/style.css"><h1>About</h1>""",
    "assets/style.css": b"body { font-family: sans-serif; margin: 3rem } h1 { color: rgb(0, 110, 120) }",
    "assets/logo.svg": b"""<svg xmlns="http://www.w3.org/2000/svg" width="120" height="120">
<circle cx="60" cy="60" r="55" fill="teal"/></svg>""",
    "assets/main.js": b"document.getElementById('script').textContent = 'The script ran on ' + location.origin;",
}

# A file name can't contain a slash, so the closing script tag is made of a directory and its child.
HOSTILE_DIRECTORY = "<script>ran=1<"
HOSTILE_NAMES = (
    "<script>ran=1;",
    "<img src=x onerror=ran=1>",
    "<svg onload=ran=1>",
    '"><img src=x onerror=ran=1>',
    '" autofocus onfocus="ran=1',
    "' autofocus onfocus='ran=1",
    "javascript:ran=1",
    "&lt;b&gt; %3Cb%3E ?query #fragment",
    "back\\slash",
    "line\nbreak",
    "invoice\u202efdp.exe",
    "W" * 255,
)
HEADING_COLOR = "getComputedStyle(document.querySelector('h1')).color"


class Browser:
    """One tab, controlled through the DevTools protocol."""

    def __init__(self, chromium, work):
        self.socket, theirs = socket.socketpair()
        self.socket.settimeout(TIMEOUT_SECONDS)
        self.received, self.last_id, self.session = b"", 0, {}
        self.log = work / "chromium.log"
        self.home = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        # Chromium's sandbox does not support root.
        account = {"user": NOBODY, "group": NOBODY, "extra_groups": []} if os.geteuid() == 0 else {}
        if account:
            os.chown(self.home.name, NOBODY, NOBODY)
        # It reads commands from descriptor 3, and responds on 4.
        command = ["sh", "-c", 'exec "$@" 3<&0 4>&0 </dev/null', "sh", chromium, *FLAGS]
        command += [f"--user-data-dir={self.home.name}/profile", "about:blank"]
        environment = {"PATH": os.environ["PATH"], "HOME": self.home.name, "TMPDIR": self.home.name}
        with theirs, self.log.open("wb") as log:
            self.process = subprocess.Popen(
                command, stdin=theirs, stdout=log, stderr=log, env=environment, cwd=self.home.name, **account
            )

    def open_tab(self):
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", flatten=True, **target)
        self.call("Page.enable")

    def receive(self):
        while b"\0" not in self.received:
            if not (piece := self.socket.recv(1 << 20)):
                sys.exit(f"Chromium exited:\n{self.log.read_text(errors='replace')[-2000:]}")
            self.received += piece
        message, self.received = self.received.split(b"\0", 1)
        return json.loads(message)

    def call(self, method, **params):
        self.last_id += 1
        request = {"id": self.last_id, "method": method, "params": params, **self.session}
        self.socket.sendall(json.dumps(request).encode() + b"\0")
        while (response := self.receive()).get("id") != self.last_id:
            pass
        if "error" in response or "exceptionDetails" in response["result"]:
            sys.exit(f"{method} failed: {response}")
        return response["result"]

    def evaluate(self, expression):
        result = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        return result["result"].get("value")

    def navigate(self, expression):
        """Evaluates an expression that leaves the page, and waits for the next one to load."""
        self.evaluate(f"setTimeout(() => {{ {expression} }})")
        while self.receive().get("method") != "Page.loadEventFired":
            pass

    def visit(self, url):
        self.navigate(f"location.href = {json.dumps(url)}")

    def screenshot(self, directory, name):
        if directory:
            Path(directory).mkdir(parents=True, exist_ok=True)
            Path(directory, name).write_bytes(base64.b64decode(self.call("Page.captureScreenshot")["data"]))

    def close(self):
        # Chromium exits when its pipe is closed.
        self.socket.close()
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.home.cleanup()


def check_site(browser, node, screenshots):
    cid = node.add(SITE)
    origin = f"http://{cid}.ipfs.localhost:{node.port}"
    browser.visit(f"http://localhost:{node.port}/ipfs/{cid}/")
    expect("the site ends on its subdomain", browser.evaluate("location.href"), f"{origin}/")
    expect("the style sheet applies", browser.evaluate(HEADING_COLOR), "rgb(0, 110, 120)")
    expect("the image loads", browser.evaluate("document.images[0].naturalWidth"), 120)
    text = browser.evaluate("document.getElementById('script').textContent")
    expect("the script runs", text, f"The script ran on {origin}")
    browser.screenshot(screenshots, "site.png")
    browser.evaluate("localStorage.secret = 'of the site'")
    browser.navigate("document.links[0].click()")
    page = browser.evaluate(f"[location.href, {HEADING_COLOR}, localStorage.secret]")
    expect("a relative link leads to a subdirectory", page, [f"{origin}/about/", "rgb(0, 110, 120)", "of the site"])


def check_listing(browser, node, screenshots):
    files = {name: name.encode() for name in HOSTILE_NAMES}
    cid = node.add(files | {f"{HOSTILE_DIRECTORY}/script>/file": b""})
    origin = f"http://{cid}.ipfs.localhost:{node.port}"
    browser.visit(f"{origin}/")
    browser.screenshot(screenshots, "listing.png")
    expect("another root has its own storage", browser.evaluate("localStorage.length"), 0)
    expect("no name reverses the text", "\u202e" in browser.evaluate("document.body.textContent"), False)
    expect("no name widens the page", browser.evaluate("document.documentElement.scrollWidth > innerWidth"), False)

    injected = """[...document.querySelectorAll('*')].filter(element =>
        element.matches('script, img, svg') ||
        element.getAttributeNames().some(name => name.startsWith('on'))).length"""
    # Escaping must be enough by itself, without the Content-Security-Policy.
    for policy in ("enforced", "ignored"):
        browser.call("Page.setBypassCSP", enabled=policy == "ignored")
        for title, path in (("entries", f"/?{policy}"), ("path", f"/{HOSTILE_DIRECTORY}/script>/?{policy}")):
            browser.visit(origin + path)
            state = browser.evaluate(f"[document.querySelector('h1').textContent.slice(0, 8), typeof ran, {injected}]")
            expect(f"no script in a page's {title}, with its policy {policy}", state, ["Index of", "undefined", 0])

    browser.visit(f"{origin}/")
    read_links = """Promise.all([...document.querySelectorAll('td:first-child a')].map(async link =>
        [decodeURIComponent(link.pathname.slice(1)), await (await fetch(link.href)).text()]))"""
    linked = {name: text.encode() for name, text in browser.evaluate(read_links) if name != HOSTILE_DIRECTORY}
    expect("every name links to its file", linked, files)


def main(program, chromium, screenshots=None):
    with workspace(program) as (work, node), closing(Browser(chromium, work)) as browser:
        node.up()
        browser.open_tab()
        check_site(browser, node, screenshots)
        check_listing(browser, node, screenshots)


if __name__ == "__main__":
    main(*sys.argv[1:])
