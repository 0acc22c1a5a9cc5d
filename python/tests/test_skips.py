"""pytest's skips follow the rules of .ci/skip."""

import os
import subprocess
import sys
from pathlib import Path

import harness
import pytest


@pytest.mark.parametrize(
    ("ci", "code", "status", "report"),
    [
        ("true", "def test(): pytest.skip('needs root')", 0, "(declared): test_a.py::test: needs root"),
        ("true", "def test(): pytest.skip('other')", 1, "(undeclared): test_a.py::test: other"),
        ("", "def test(): pytest.skip('other')", 0, "(undeclared): test_a.py::test: other"),
        ("true", "pytest.importorskip('absent')", 1, "(undeclared): test_a.py: could not import"),
    ],
)
def test_only_an_undeclared_skip_in_ci_fails(tmp_path: Path, ci: str, code: str, status: int, report: str) -> None:
    (tmp_path / "test_a.py").write_text(f"import pytest\n{code}\n")
    skips = tmp_path / "skips"
    variables = {"CI": ci, "TEST_SKIPS_FILE": str(skips), "PYTHONPATH": str(Path(harness.__file__).parents[1])}
    command = [sys.executable, "-m", "pytest", "-p", "harness.skips"]
    assert subprocess.call(command, cwd=tmp_path, env=os.environ | variables) == status
    assert report in skips.read_text()
