"""Reports skipped tests to .ci/skip. As a pytest plugin (`-p harness.skips`), it reports pytest's skips."""

import subprocess
from pathlib import Path
from typing import Any

SKIPPED = 77


def report_skip(test: str, reason: str) -> int:
    """Returns the exit status for the caller: SKIPPED, or 1 if the skip is not allowed."""
    script = Path(__file__).parents[2] / ".ci/skip"
    return 1 if subprocess.call([script, test, reason]) else SKIPPED


def pytest_sessionfinish(session: Any) -> None:
    terminal = session.config.pluginmanager.get_plugin("terminalreporter")
    reports = terminal.stats.get("skipped", [])
    if reports:
        # Ends the progress line.
        print(flush=True)
    for report in reports:
        _path, _line, reason = report.longrepr
        if report_skip(report.nodeid, reason.removeprefix("Skipped: ")) != SKIPPED:
            session.exitstatus = 1
