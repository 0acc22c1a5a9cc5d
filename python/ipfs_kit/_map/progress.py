"""A progress bar for terminals and notebooks. It is on by default, so it cannot depend on the optional tqdm."""

import sys

WIDTH = 30


class Progress:
    """Draws on standard error. With ``enabled=None``, only if that is a terminal or a notebook."""

    def __init__(self, enabled: bool | None) -> None:
        if enabled is None:
            enabled = sys.stderr is not None and (sys.stderr.isatty() or "ipykernel" in type(sys.stderr).__module__)
        self._enabled = enabled
        self._line = ""

    def update(self, task: int, done: int, total: int) -> None:
        line = f"task {task} [{'#' * (WIDTH * done // total):{WIDTH}}] {done}/{total}"
        if self._enabled and line != self._line:
            self._line = line
            print(f"\r{line}", end="", file=sys.stderr, flush=True)

    def close(self) -> None:
        if self._line:
            print(file=sys.stderr, flush=True)
