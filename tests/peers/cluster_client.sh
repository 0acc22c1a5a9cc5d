#!/usr/bin/env bash
# Calls every method of @nftstorage/ipfs-cluster from npm, on a cluster and on a standalone node. All traffic stays on
# loopback.
#
# Usage: tests/peers/cluster_client.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 or Node.js 20 is missing, or if the client can't be installed
# (tests/peers/install.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"
node -e 'process.exit(parseInt(process.versions.node) >= 20 ? 0 : 1)' 2>/dev/null ||
  skip "Node.js 20 or newer is not installed"
client=$("$here/install.sh" @nftstorage/ipfs-cluster) || exit

exec python3 -B "$here/cluster_client_cases.py" --client "$client" "$@"
