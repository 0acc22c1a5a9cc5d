#!/usr/bin/env bash
# Runs every command of ipfs-cluster-ctl against a cluster, and compares the CIDs of `add` with Kubo's. All traffic
# stays on loopback.
#
# Usage: tests/peers/cluster_ctl.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing or a peer can't be installed
# (tests/peers/install.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"
kubo=$("$here/install.sh" kubo) || exit
ctl=$("$here/install.sh" ipfs-cluster-ctl) || exit

exec python3 -B "$here/cluster_ctl_cases.py" --kubo "$kubo" --ctl "$ctl" "$@"
