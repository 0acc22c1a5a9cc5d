"""The README runs from top to bottom."""

from __future__ import annotations

import re
from pathlib import Path


def test_every_example_runs(home: Path) -> None:
    readme = Path(__file__).parents[1].joinpath("README.md").read_text()
    said: dict[str, object] = {}
    for code in re.findall(r"^```python\n(.*?)^```", readme, re.MULTILINE | re.DOTALL):
        # Dask is too large for this environment; tests/peers/python_dask.sh runs its example.
        if "import dask" in code:
            continue
        exec(code, said)
