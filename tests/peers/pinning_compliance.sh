#!/usr/bin/env bash
# Runs the nine checks of @ipfs-shipyard/pinning-service-compliance from npm against the Pinning Service API, on a
# standalone node and in a cluster. The suite sends one request a second, so each case takes about a minute. It may
# connect only to the API (pinning_guard.cjs).
#
# Usage: tests/peers/pinning_compliance.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# The suite is installed under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers. It reads the specification from
# ipfs-pinning-service.yaml in $IPFS_KIT_FIXTURES, by default ../shared/fixtures.
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10, Node.js 20 or the specification is missing, or if the suite
# can't be installed.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

package=@ipfs-shipyard/pinning-service-compliance
version=1.8.1
# Fixes the versions of indirect dependencies.
published_before=2026-12-26

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

# As in install.sh: under a lock, and with a marker that is written last.
install_suite() (
  command -v flock >/dev/null || skip "flock (util-linux) is not installed"
  mkdir -p "$cache"
  exec 9>"$suite.lock"
  flock 9
  [ ! -e "$suite/installed" ] || return 0
  command -v npm >/dev/null || skip "npm is not installed"
  rm -rf "$suite"
  mkdir "$suite"
  cd "$suite"
  echo '{"private": true}' >package.json
  # The install script of one dependency would download Kubo, which the suite does not use.
  npm install --ignore-scripts --save-exact --before "$published_before" \
    --no-audit --no-fund --no-update-notifier --loglevel error "$package@$version" >&2 ||
    skip "npm could not install $package"
  touch installed
)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"
node -e 'process.exit(parseInt(process.versions.node) >= 20 ? 0 : 1)' 2>/dev/null ||
  skip "Node.js 20 or newer is not installed"
specification=${IPFS_KIT_FIXTURES:-$here/../../../shared/fixtures}/ipfs-pinning-service.yaml
[ -f "$specification" ] || skip "$specification does not exist"

# An interrupted installer must not count as a skip.
trap 'exit 130' INT

cache=${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers
[[ $cache == /* ]] || cache=$PWD/$cache
suite=$cache/pinning-service-compliance-$version
install_suite

exec python3 -B "$here/pinning_compliance_cases.py" \
  --package "$suite/node_modules/$package" --specification "$specification" "$@"
