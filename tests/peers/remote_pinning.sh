#!/usr/bin/env bash
# Gives a cluster a pinning service as a remote: first another ipfs-kit cluster, then ipfs-cluster on Kubo. The service
# fetches the content over bitswap. All traffic stays on loopback.
#
# Usage: tests/peers/remote_pinning.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing. The cases with ipfs-cluster also need iproute2,
# user namespaces and their peers (tests/peers/install.sh); without those, the others run, and it exits 77 if they pass.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cases=(python3 -B "$here/remote_pinning_cases.py" "$@")

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  { echo "SKIPPED: Python 3.10 or newer is not installed" >&2; exit 77; }

without_ipfs_cluster() { # STATUS REASON
  [ "$1" -eq 77 ] || exit "$1"
  IPFS_CLUSTER_UNAVAILABLE=$2 exec "${cases[@]}"
}

# Debian installs ip outside the PATH of ordinary users.
PATH=$PATH:/usr/sbin:/sbin
isolated=(unshare --map-root-user --net)
"${isolated[@]}" ip link set lo up 2>/dev/null ||
  without_ipfs_cluster 77 "unshare and ip can't set up a network namespace here"
kubo=$("$here/install.sh" kubo) || without_ipfs_cluster $? "Kubo can't be installed"
service=$("$here/install.sh" ipfs-cluster-service) || without_ipfs_cluster $? "ipfs-cluster can't be installed"

exec "${isolated[@]}" sh -c 'ip link set lo up && exec "$@"' sh "${cases[@]}" --kubo "$kubo" --service "$service"
