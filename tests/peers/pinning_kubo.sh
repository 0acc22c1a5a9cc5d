#!/usr/bin/env bash
# Runs Kubo's `pin remote` commands against the Pinning Service API, on a standalone node and in a cluster. The content
# comes from Kubo over bitswap. All traffic stays on loopback.
#
# Usage: tests/peers/pinning_kubo.sh --program FILE [--rounds N] [--only PATTERN]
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

exec python3 -B "$here/pinning_kubo_cases.py" --kubo "$kubo" "$@"
