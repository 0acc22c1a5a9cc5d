"""A Chromium tab with the dashboard, for dashboard_cases.py: what a user does, and what every page is checked for."""

import base64
import json
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

from clients_browser import Browser
from harness.nodes import SetupError, wait_for

DESKTOP, PHONE = (1440, 900), (360, 740)
# Requests whose response nobody waits for.
UNAWAITED_ID = 0
KEY_CODES = {"Enter": 13, "Escape": 27, "Tab": 9, "/": 191}

SERIOUS_FINDINGS = """axe.run(document, {preload: false, resultTypes: ['violations']}).then(({violations}) => violations
    .filter(rule => ['serious', 'critical'].includes(rule.impact))
    .map(rule => `${rule.id}: ${rule.nodes[0].html.slice(0, 200)}: ${rule.nodes[0].failureSummary}`))"""
# A table that scrolls sideways hides columns as well as a page does. Only the index has columns that the user chooses.
TOO_WIDE = """[document.documentElement, ...document.querySelectorAll('dialog, .panel, .scroll')]
    .filter(it => it.scrollWidth > it.clientWidth + 1 && it.ariaLabel !== 'Results')
    .map(it => `${it.tagName} ${it.className} ${it.ariaLabel}: ${it.scrollWidth} px`)"""
INJECTED = """[...document.querySelectorAll('main *, dialog *, #toast *')].filter(it =>
    it.matches('script, img, iframe, b, a:not([href^="#/"])') ||
    it.getAttributeNames().some(name => name.startsWith('on'))).map(it => it.outerHTML.slice(0, 200))"""


class Tab(Browser):
    """`errors` collects exceptions, console errors, policy violations and failed requests."""

    def __init__(self, network):
        self.options, self.errors, self.are_failures_expected = network.options, [], False
        super().__init__(self.options.chromium, network.path().parent)
        network.callback(self.close)
        self.open_tab()
        self.call("Runtime.enable")
        self.call("Log.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        # A screenshot of a whole page has no scroll bar, and would be cut off by the width of one.
        self.call("Emulation.setScrollbarsHidden", hidden=True)
        self.resize(DESKTOP)
        if self.options.assets:
            # By name, because the node generates commands.js.
            patterns = [
                {"urlPattern": f"*/{it.name}", "requestStage": "Response"} for it in self.options.assets.iterdir()
            ]
            self.call("Fetch.enable", patterns=patterns)

    def receive(self):
        message = super().receive()
        method, params = message.get("method"), message.get("params")
        if method == "Fetch.requestPaused":
            self.replace_asset(params)
        elif method == "Runtime.exceptionThrown" or (method == "Runtime.consoleAPICalled" and params["type"] != "log"):
            self.errors.append(params)
        elif method == "Log.entryAdded" and (entry := params["entry"])["level"] in ("warning", "error"):
            is_expected = entry["source"] == "network" and self.are_failures_expected
            if not is_expected:
                self.errors.append(f"{entry['text']} {entry.get('url')}")
        return message

    def replace_asset(self, paused):
        """The headers, and with them the content security policy, stay the node's."""
        body = (self.options.assets / Path(urlsplit(paused["request"]["url"]).path).name).read_bytes()
        headers = [it for it in paused["responseHeaders"] if it["name"].lower() != "content-length"]
        params = {"requestId": paused["requestId"], "responseCode": 200, "responseHeaders": headers}
        params["body"] = base64.b64encode(body).decode()
        request = {"id": UNAWAITED_ID, "method": "Fetch.fulfillRequest", "params": params, **self.session}
        self.socket.sendall(json.dumps(request).encode() + b"\0")

    @contextmanager
    def expecting_failures(self):
        """Chromium logs every request that fails or has an error status."""
        self.are_failures_expected = True
        yield
        self.evaluate("0")
        self.are_failures_expected = False

    def resize(self, size):
        self.call(
            "Emulation.setDeviceMetricsOverride", width=size[0], height=size[1], deviceScaleFactor=1, mobile=False
        )

    def prefer(self, theme):
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": theme}])

    def text(self, selector="main"):
        return self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})].map(it => it.innerText).join()")

    def rows(self, label):
        """The text of each row of a table, with single spaces."""
        rows = json.dumps(f'[aria-label="{label}"] tbody tr')
        return [
            " ".join(it.split())
            for it in self.evaluate(f"[...document.querySelectorAll({rows})].map(it => it.innerText)")
        ]

    def until(self, what, probe):
        try:
            return wait_for(what, probe)
        except SetupError as error:
            raise SetupError(f"{error}\nThe page shows:\n{self.text('body')}\nErrors: {self.errors}") from None

    def see(self, text, selector="main"):
        self.until(f"{selector} shows {text!r}", lambda: text in self.text(selector))

    def open(self, page, text):
        """Goes to a page without loading the document again."""
        self.evaluate(f"location.hash = {json.dumps('#/' + page)}")
        self.until(f"{page} is shown", lambda: self.evaluate("document.querySelector('.page')?.key === location.hash"))
        self.see(text)
        self.until(f"{page} has loaded", lambda: "Loading…" not in self.text())

    def click(self, label, selector="main :is(a, button)"):
        """Uses the mouse, so a control that is hidden or covered does not work."""
        find = f"""(() => {{
            const all = [...document.querySelectorAll({json.dumps(selector)})];
            const it = all.find(it => (it.ariaLabel ?? it.innerText).startsWith({json.dumps(label)}));
            it?.scrollIntoView({{block: 'nearest'}});
            const box = it?.getClientRects()[0];
            return box && {{x: box.x + box.width / 2, y: box.y + box.height / 2}};
        }})()"""
        point = self.until(f"there is a control {label!r}", lambda: self.evaluate(find))
        for kind in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **point)

    def press(self, key):
        text = {"Enter": "\r", "/": "/"}.get(key, "")
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key, text=text, windowsVirtualKeyCode=KEY_CODES[key])

    def type(self, text, selector=None):
        if selector:
            self.evaluate(f"document.querySelector({json.dumps(selector)}).select()")
        self.call("Input.insertText", text=text)

    def confirm(self, verb, command):
        """Checks the equivalent command of the open dialog, and agrees."""
        self.see(command, "dialog .command")
        self.click(verb, "dialog button")
        self.until("the dialog closes", lambda: not self.text("dialog"))

    def upload(self, path):
        self.click("Upload")
        self.see("Upload files", "dialog")
        field = self.call("Runtime.evaluate", expression="document.querySelector('dialog [type=file]')")["result"]
        self.call("DOM.setFileInputFiles", files=[str(path)], objectId=field["objectId"])
        self.confirm("Upload", "ipfs-kit add ")

    def file(self, name, content):
        """Creates a file that Chromium can read, although it may run as another user."""
        path = Path(self.home.name, name)
        path.write_bytes(content)
        path.chmod(0o644)
        return path

    def download(self, label, name):
        """Returns the bytes of the file that a button saves."""
        path = Path(self.home.name, "downloads", name)
        self.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(path.parent))
        self.click(label)
        self.until(f"{name} is saved", lambda: self.evaluate("true") and path.exists() and path.stat().st_size)
        return path.read_bytes()

    def save(self, name):
        if directory := self.options.screenshots:
            directory.mkdir(parents=True, exist_ok=True)
            picture = self.call("Page.captureScreenshot", captureBeyondViewport=not self.text("dialog"))
            (directory / f"{name}.png").write_bytes(base64.b64decode(picture["data"]))

    def inspect(self, name):
        """Checks what is shown in both themes and on a phone. The findings are added to `errors`."""
        if self.evaluate("typeof axe") == "undefined":
            self.evaluate(self.options.axe.read_text())
        for view, size, theme in (("phone", PHONE, "light"), ("dark", DESKTOP, "dark"), ("light", DESKTOP, "light")):
            self.resize(size)
            self.prefer(theme)
            findings = self.evaluate(SERIOUS_FINDINGS) + self.evaluate(TOO_WIDE)
            if size == DESKTOP and self.evaluate(
                "document.querySelector('.overview') && document.documentElement.scrollHeight > innerHeight"
            ):
                findings.append("the overview does not fit the window")
            self.errors += [f"{name}, {view}: {finding}" for finding in findings]
            self.save(f"{name}-{view}")

    def assert_only_text(self):
        assert self.evaluate("typeof ran") == "undefined"
        assert not self.evaluate(INJECTED), self.evaluate(INJECTED)
        assert "\u202e" not in self.text("body")

    def assert_no_errors(self):
        self.evaluate("0")
        assert not self.errors, "\n".join(map(str, self.errors))
