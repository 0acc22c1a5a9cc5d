#!/usr/bin/env bash
# Runs the nine checks of @ipfs-shipyard/pinning-service-compliance from npm against the Pinning Service API of a cluster.
# The suite sends one request a second, so this takes about a minute. It may connect only to the API (pinning_guard.cjs).
#
# Usage: tests/peers/pinning_compliance.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# The suite reads the specification from ipfs-pinning-service.yaml in $IPFS_KIT_FIXTURES, by default ../shared/fixtures.
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10, Node.js 20 or the specification is missing, or if the suite
# can't be installed (tests/peers/install.sh).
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
specification=${IPFS_KIT_FIXTURES:-$here/../../../shared/fixtures}/ipfs-pinning-service.yaml
[ -f "$specification" ] || skip "$specification does not exist"

# The date fixes the versions of its dependencies.
manifest=$(npm_config_before=2026-12-26 "$here/install.sh" @ipfs-shipyard/pinning-service-compliance) || exit

exec python3 -B "$here/pinning_compliance_cases.py" \
  --package "$(dirname "$manifest")" --specification "$specification" "$@"
