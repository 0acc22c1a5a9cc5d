#!/usr/bin/env bash
# Tests a Storacha remote against the official upload service, @storacha/upload-api, in memory and on loopback only.
#
# Usage: tests/peers/remote_storacha.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes and content
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# The service and the official client are installed from npm under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers.
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 or Node.js 20 is missing, or the packages can't be installed.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

packages=(
  @ipld/dag-pb@4.2.0
  @storacha/blob-index@1.2.9
  @storacha/upload-api@3.0.0
  @storacha/upload-client@1.4.2
  @ucanto/client@9.0.2
  @ucanto/core@10.4.6
  @ucanto/principal@9.0.3
  @ucanto/transport@9.2.1
  multiformats@13.4.2
  # The test context of upload-api imports these two without depending on them.
  @web-std/blob@3.0.5
  @web3-storage/sigv4@1.0.2
)
# Fixes the versions of indirect dependencies. A lock file would also name the registry that it was made with.
published_before=2026-12-26

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

install_once() ( # DIRECTORY INSTALLER: as in install.sh, under a lock and with a marker that is written last
  command -v flock >/dev/null || skip "flock (util-linux) is not installed"
  mkdir -p "$cache"
  exec 9>"$1.lock"
  flock 9
  [ ! -e "$1/installed" ] || return 0
  rm -rf "$1" "$1.tmp"
  "$2" "$1" >&2
  rm -rf "$1.tmp"
  touch "$1/installed"
)

install_storacha() { # DIRECTORY
  command -v npm >/dev/null || skip "npm is not installed"
  mkdir "$1"
  echo '{"private": true}' >"$1/package.json"
  (cd "$1" && npm install --ignore-scripts --save-exact --before "$published_before" \
    --no-audit --no-fund --no-update-notifier --loglevel error "${packages[@]}") ||
    skip "npm could not install the Storacha packages"
}

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"
node -e 'process.exit(parseInt(process.versions.node) >= 20 ? 0 : 1)' 2>/dev/null ||
  skip "Node.js 20 or newer is not installed"

# An interrupted installer must not count as a skip.
trap 'exit 130' INT

cache=${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers
[[ $cache == /* ]] || cache=$PWD/$cache
# Changing any version gives a new directory.
storacha=$cache/storacha-$(cksum <<<"${packages[*]} $published_before" | cut -d ' ' -f 1)
install_once "$storacha" install_storacha

exec python3 -B "$here/remote_storacha_cases.py" --modules "$storacha/node_modules" "$@"
