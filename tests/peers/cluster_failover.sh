#!/usr/bin/env bash
# Pins through ipfs-cluster's REST API from many clients while masters are killed. No acknowledged pin may be lost, and
# every server error must say whether to retry. All traffic stays on loopback.
#
# Usage: tests/peers/cluster_failover.sh --program FILE [--rounds N] [--only PATTERN] [--clients N] [--seconds N]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#   --clients N          concurrent clients (default 200)
#   --seconds N          how long they pin (default 180)
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"

exec python3 -B "$here/cluster_failover_cases.py" "$@"
