#!/usr/bin/env bash
# Follows docs/guides/from-ipfs-cluster.md: moves 1,000 pins from ipfs-cluster on two Kubo nodes, stops those, and reads
# everything back. It runs in a network namespace that has only loopback.
#
# Usage: tests/peers/cluster_migration.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10, iproute2 or user namespaces are missing, or if a peer can't
# be installed (tests/peers/install.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"
# Debian installs ip outside the PATH of ordinary users.
PATH=$PATH:/usr/sbin:/sbin
isolated=(unshare --map-root-user --net)
"${isolated[@]}" ip link set lo up 2>/dev/null || skip "unshare and ip can't set up a network namespace here"
kubo=$("$here/install.sh" kubo) || exit
ctl=$("$here/install.sh" ipfs-cluster-ctl) || exit
service=$("$here/install.sh" ipfs-cluster-service) || exit

exec "${isolated[@]}" sh -c 'ip link set lo up && exec "$@"' sh \
  python3 -B "$here/cluster_migration_cases.py" --kubo "$kubo" --ctl "$ctl" --service "$service" "$@"
