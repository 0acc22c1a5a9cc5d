#!/usr/bin/env bash
# Imports Kubo repositories and a running Kubo daemon, and compares every pin, file and name. One repository has 20,000
# files, and its import is killed midway. All traffic stays on loopback.
#
# Usage: tests/peers/kubo_import.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing or Kubo can't be installed
# (tests/peers/install.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  { echo "SKIPPED: Python 3.10 or newer is not installed" >&2; exit 77; }
kubo=$("$here/install.sh" kubo) || exit

exec python3 -B "$here/kubo_import_cases.py" --kubo "$kubo" "$@"
