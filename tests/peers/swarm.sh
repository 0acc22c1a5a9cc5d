#!/usr/bin/env bash
# Exchanges blocks, provider records, IPNS records and pubsub messages with Kubo, in both directions and on loopback
# only. A cluster then announces, fetches and follows pins in a network of six Kubo nodes.
#
# Usage: tests/peers/swarm.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes and content
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing or Kubo can't be installed
# (tests/peers/install.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  { echo "SKIPPED: Python 3.10 or newer is not installed" >&2; exit 77; }
kubo=$("$here/install.sh" kubo) || exit

exec python3 -B "$here/swarm_cases.py" --kubo "$kubo" "$@"
