#!/usr/bin/env bash
# Applies 50 seeded random sequences of file operations to Kubo and to `kubo.listen`, and compares the root CID after
# every operation. All traffic stays on loopback.
#
# Usage: tests/peers/kubo_files.sh --program FILE [--rounds N] [--only PATTERN]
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

exec python3 -B "$here/kubo_files_cases.py" --kubo "$kubo" "$@"
