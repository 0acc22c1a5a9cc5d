"""Writes the results of benches/compare.sh between the markers in the manual and the README."""

import math
import os
import platform
import re
from dataclasses import dataclass
from html import escape
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parent.parent
MANUAL = REPOSITORY / "docs/reference/performance.md"
PEERS = ("Kubo", "ipfs-cluster", "nginx", "rclone")


@dataclass(frozen=True)
class Row:
    """Two rates from the same run."""

    what: str
    unit: str
    ours: float
    baseline: str
    theirs: float
    is_headline: bool = False

    @property
    def ratio(self) -> float:
        return self.ours / self.theirs

    def __str__(self) -> str:
        results = f"{number(self.ours)} {self.unit} | {self.baseline}: {number(self.theirs)}"
        return f"| {self.what} | {results} | {number(self.ratio)} |"


def number(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.1f}" if value >= 2 else f"{value:.2f}"


def table(rows: list[Row]) -> str:
    return "\n".join(["| Measurement | ipfs-kit | Baseline | Ratio |", "|---|---|---|---|", *map(str, rows)])


def hardware() -> str:
    cpu = Path("/proc/cpuinfo").read_text()
    model = next(iter(re.findall(r"model name\s*: (.*)", cpu)), platform.machine())
    sha = "with" if re.search(r"\b(sha_ni|sha2)\b", cpu) else "without"
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    congestion = Path("/proc/sys/net/ipv4/tcp_congestion_control").read_text().strip()
    return (
        f"All processes shared {len(os.sched_getaffinity(0))} cores ({model}, {sha} SHA extensions)\n"
        f"and {memory:.0f} GiB of memory. TCP used {congestion}."
    )


def chart(rows: list[Row]) -> str:
    """A bar for each ratio, on a logarithmic scale."""
    logs = [math.log(row.ratio) for row in rows]
    low, high = min(0, *logs), max(0, *logs)
    scale, height = 380 / (high - low), 22 * len(rows) + 40
    one = 450 - low * scale
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 880 {height}" font-family="sans-serif" font-size="13">',
        '<rect width="100%" height="100%" fill="white"/>',
        '<text x="10" y="18" font-weight="bold">Speed as a multiple of the baseline (logarithmic)</text>',
        f'<path d="M{one:.0f} 26V{height - 6}" stroke="black"/>',
    ]
    for at, (row, log) in enumerate(zip(rows, logs, strict=True)):
        y, end, colour = 22 * at + 40, one + log * scale, "#2166ac" if log >= 0 else "#d6604d"
        lines += [
            f'<text x="440" y="{y + 4}" text-anchor="end">{escape(row.what.replace("`", ""))}: {row.baseline}</text>',
            f'<path d="M{one:.0f} {y}H{end:.0f}" stroke="{colour}" stroke-width="14"/>',
            f'<text x="{max(one, end) + 5:.0f}" y="{y + 4}">{number(row.ratio)}</text>',
        ]
    return "\n".join([*lines, "</svg>\n"])


def replace(path: Path, marker: str, text: str) -> None:
    begin, end = f"<!-- compare.sh: {marker} -->\n", "\n<!-- end -->"
    before, rest = path.read_text().split(begin)
    path.write_text(before + begin + text + rest[rest.index(end) :])


def write(sections: dict[str, list[Row]]) -> None:
    rows = [row for section in sections.values() for row in section]
    replace(MANUAL, "hardware", hardware())
    for marker, section in sections.items():
        replace(MANUAL, marker, table(section))
    MANUAL.with_suffix(".svg").write_text(chart([row for row in rows if row.baseline in PEERS]))
    replace(REPOSITORY / "README.md", "headlines", table([row for row in rows if row.is_headline]))
