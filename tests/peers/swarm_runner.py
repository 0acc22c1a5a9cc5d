"""The command line of helia.sh and namespaces.sh, whose cases get a `Network` like those of swarm.sh."""

import re
import signal
import sys
from pathlib import Path

from swarm_cases import passes

SKIPPED = 77


def run(parser, cases, unavailable=None):
    """Returns the exit code. `unavailable` has the reason for each case that can't run on this machine."""
    parser.add_argument("--program", required=True, type=lambda text: Path(text).resolve(strict=True))
    parser.add_argument("--rounds", default=1, type=int)
    parser.add_argument("--only", default="", type=re.compile)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    selected = [case for case in cases if options.only.search(case.__name__)]
    if not selected or options.rounds < 1:
        parser.error("no case is selected")
    skipped = {case: reason for case, reason in (unavailable or {}).items() if case in selected}
    for case, reason in skipped.items():
        print(f"SKIPPED: {case.__name__}: {reason}", file=sys.stderr)
    results = [passes(case, options) for case in selected * options.rounds if case not in skipped]
    print(f"{sum(results)} passed, {results.count(False)} failed")
    if not all(results):
        return 1
    return SKIPPED if skipped else 0
