#!/usr/bin/env bash
# Calls every command group of the Kubo RPC API with kubo-rpc-client from npm. The same script runs against Kubo, which
# shows that its expectations are right. That client and ipfshttpclient also upload a directory tree to a three-node
# cluster, and must notice a stream that fails. All traffic stays on loopback.
#
# Usage: tests/peers/kubo_client.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# The clients are installed under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers, and so is Node.js, unless version 22 or
# newer is on the PATH.
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing, or if Kubo, Node.js or a client can't be
# installed.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

version=7.1.0
# Fixes the versions of indirect dependencies.
published_before=2026-12-26

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

has_node() { node -e 'process.exit(parseInt(process.versions.node) >= 22 ? 0 : 1)' 2>/dev/null; }

# As in install.sh: under a lock, and with a marker that is written last.
install_client() (
  command -v flock >/dev/null || skip "flock (util-linux) is not installed"
  mkdir -p "$cache"
  exec 9>"$client.lock"
  flock 9
  [ ! -e "$client/installed" ] || return 0
  command -v npm >/dev/null || skip "npm is not installed"
  rm -rf "$client"
  mkdir "$client"
  cd "$client"
  echo '{"private": true}' >package.json
  npm install --ignore-scripts --save-exact --before "$published_before" \
    --no-audit --no-fund --no-update-notifier --loglevel error "kubo-rpc-client@$version" >&2 ||
    skip "npm could not install kubo-rpc-client"
  touch installed
)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"
kubo=$("$here/install.sh" kubo) || exit

# An interrupted installer must not count as a skip.
trap 'exit 130' INT

cache=${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers
[[ $cache == /* ]] || cache=$PWD/$cache
if ! has_node; then
  node=$("$here/install.sh" nodejs) || exit
  PATH=${node%/node}:$PATH
fi
client=$cache/kubo-rpc-client-$version
install_client
module=$("$here/install.sh" ipfshttpclient) || exit
export PYTHONPATH=${module%/ipfshttpclient/*}

exec python3 -B "$here/kubo_client_cases.py" --kubo "$kubo" --modules "$client/node_modules" "$@"
