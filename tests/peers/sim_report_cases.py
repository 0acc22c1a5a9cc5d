"""The cases of sim_report.sh."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

from dashboard_tab import Tab
from harness.runner import Network, parser_of, run

RUN_TIMEOUT_SECONDS = 600
MARKUP = "\"'></script><!--<script>ran=1</script><img src=x onerror=ran=1><b>{data}{script}"
HOSTILE = f"{MARKUP}\u2028\u202e"
SCENARIO = f"""name: {json.dumps(HOSTILE)}
description: {json.dumps(HOSTILE + "W" * 80)}
cluster: {{ masters: 3, workers: 2 }}
duration: 30s
faults:
  - {{ kind: crash, members: leader, at: 5s }}
"""
INJECTED = """[...document.querySelectorAll('*')].filter(it =>
    it.matches('main script, img, iframe, b') ||
    it.getAttributeNames().some(name => name.startsWith('on'))).map(it => it.outerHTML.slice(0, 200))"""
CURSOR = "[role=slider]"
KEYS = {"Home": 36, "End": 35}


class Report(Tab):
    """A tab with the report of one run. `data` is what the page embeds."""

    def __init__(self, network: Network, scenario: str, status: int) -> None:
        self.requests: list[str] = []
        written = network.path().with_suffix(".html")
        command = [network.options.program, "run", scenario, "--seed", "1", "--report", written]
        result = subprocess.run(command, capture_output=True, text=True, timeout=RUN_TIMEOUT_SECONDS, check=False)
        assert result.returncode == status, f"exit status {result.returncode}:\n{result.stdout}{result.stderr}"
        super().__init__(network)
        self.call("Network.enable")
        self.url = self.file("report.html", written.read_bytes()).as_uri()
        self.load()
        self.data = json.loads(self.evaluate("document.getElementById('data').textContent"))

    def receive(self) -> Any:
        message = super().receive()
        if message.get("method") == "Network.requestWillBeSent":
            self.requests.append(message["params"]["request"]["url"])
        return message

    def load(self) -> None:
        self.evaluate("window.isPrevious = true")
        self.call("Page.navigate", url=self.url)
        self.until("the report loads", lambda: self.evaluate("!window.isPrevious && document.readyState == 'complete'"))
        self.see("Timeline")

    def drawn(self, selector: str) -> int:
        """Counts the elements that take up space."""
        elements = f"[...document.querySelectorAll({json.dumps(selector)})]"
        return self.evaluate(f"{elements}.filter(it => it.getBoundingClientRect().width > 0).length")

    def cursor(self, attribute: str) -> int:
        return int(self.evaluate(f"document.querySelector('{CURSOR}').getAttribute('aria-value{attribute}')"))

    def move_cursor(self, key: str) -> None:
        self.evaluate(f"document.querySelector('{CURSOR}').focus()")
        self.call("Input.dispatchKeyEvent", type="keyDown", key=key, windowsVirtualKeyCode=KEYS[key])

    def drag(self, start: float, end: float) -> None:
        """Drags the mouse between two fractions of the time axis."""
        self.evaluate("document.querySelector('.timeline').scrollIntoView()")
        box = self.evaluate(f"document.querySelector('{CURSOR}').getBoundingClientRect().toJSON()")
        for kind, fraction in (("mousePressed", start), ("mouseMoved", end), ("mouseReleased", end)):
            point = {"x": box["x"] + box["width"] * fraction, "y": box["y"] + box["height"] / 2}
            self.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **point)

    def assert_hostile_text_is_text(self) -> None:
        # Escaping must be enough by itself, without the content security policy.
        for is_bypassed in (True, False):
            self.call("Page.setBypassCSP", enabled=is_bypassed)
            self.load()
            assert MARKUP in self.text("h1") and MARKUP in self.text(".heading p")
            assert self.evaluate("typeof ran") == "undefined"
            assert not self.evaluate(INJECTED), self.evaluate(INJECTED)
            assert "\u202e" not in self.text("body") + self.evaluate("document.title")

    def assert_self_contained(self) -> None:
        self.assert_no_errors()
        assert {url for url in self.requests if url != "data:,"} == {self.url}, self.requests


def scenario_file(network: Network, text: str) -> str:
    path = network.path().with_suffix(".yaml")
    path.write_text(text)
    return str(path)


def a_run_that_passes(network: Network) -> None:
    tab = Report(network, "leader-loss", 0)
    tab.inspect("passed")
    outcome = tab.data["outcome"]
    tab.see("Passed No invariant was violated", ".verdict")
    tab.see("ipfs-kit-sim run FILE --seed 1", ".command")
    assert tab.drawn(".expectations .status.good") == len(outcome["expectations"]) > 0
    assert tab.drawn(".lane") == 6
    assert tab.drawn(".lane .master") >= 3 and tab.drawn(".lane .worker") >= 3
    assert tab.drawn(".lane .leader") >= 2 and tab.drawn(".lane .down") >= 1
    assert tab.drawn(".chart .line") == tab.drawn(".chart") == 5
    tab.see("crash", ".marks")

    tab.move_cursor("Home")
    tab.see("At 0s", ".readout")
    assert tab.cursor("now") == outcome["began_ms"]
    length = tab.cursor("max") - tab.cursor("min")
    tab.drag(0.25, 0.5)
    assert 0.2 < (tab.cursor("max") - tab.cursor("min")) / length < 0.3
    tab.click("Whole run")
    tab.see("final checks", ".phases")
    tab.move_cursor("End")
    assert (tab.cursor("min"), tab.cursor("now")) == (0, outcome["ended_ms"])
    tab.assert_self_contained()


def an_unmet_expectation(network: Network) -> None:
    text = SCENARIO + "expect:\n  leader_within: 1ms\n"
    tab = Report(network, scenario_file(network, text), 1)
    tab.assert_hostile_text_is_text()
    tab.inspect("unmet")
    (verdict,) = (it for it in tab.data["outcome"]["expectations"] if not it["held"])
    tab.see(f"Failed The expectation leader_within was not met: expected 1ms, measured {verdict['measured']}.")
    tab.see("not met", ".expectations")
    assert tab.drawn(".lane") == 5
    if verdict["at_ms"] is not None:
        tab.move_cursor("Home")
        tab.click("", ".expectations tr:has(.bad) button")
        assert tab.cursor("now") == verdict["at_ms"]
    tab.assert_self_contained()
    downloaded = scenario_file(network, tab.download("Download", "scenario.yaml").decode())
    again = subprocess.run([network.options.program, "run", downloaded, "--json"], capture_output=True, check=False)
    assert json.loads(again.stdout)["trace_hash"] == tab.data["outcome"]["trace_hash"]


def a_violation_during_setup(network: Network) -> None:
    tab = Report(network, scenario_file(network, SCENARIO + "disable: [copies]\nchecks: [demo]\n"), 1)
    tab.assert_hostile_text_is_text()
    tab.inspect("violation")
    outcome = tab.data["outcome"]
    tab.see("violated during setup", ".verdict")
    tab.see(outcome["violations"][0]["id"], ".violations")
    assert tab.drawn(".lane") == 5 and tab.drawn(".limit") == 1

    total = len(outcome["last_events"])
    assert tab.drawn(".events li") == total > 0
    lanes = tab.data["timeline"]["lanes"]
    identifiers = {lane[key] for lane in lanes for key in ("host", "node")}
    assert not identifiers & set(tab.text(".events ol").split())
    tab.type(outcome["last_events"][-1]["text"], ".events [type=search]")
    assert tab.drawn(".events li") > 0
    tab.type("no-such-event", ".events [type=search]")
    tab.see(f"0 of {total:,} event", ".events")
    assert tab.drawn(".events li") == 0
    tab.assert_self_contained()


CASES = [a_run_that_passes, an_unmet_expectation, a_violation_during_setup]

if __name__ == "__main__":
    parser = parser_of("sim_report.sh", "--chromium", "--axe")
    parser.add_argument("--screenshots", type=Path)
    parser.set_defaults(assets=None)
    sys.exit(run(parser, CASES))
