#!/usr/bin/env bash
# Exchanges blocks, provider records and IPNS records with Helia, in both directions, over TCP on loopback only.
#
# Usage: tests/peers/helia.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes and content
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Helia is installed from npm under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers. It needs Node.js 22 or newer; if that
# is not on the PATH, it is installed there too, from conda-forge with micromamba.
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing, or Node.js or Helia can't be installed.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

node_version=22.22.3
packages=(
  helia@7.1.15
  @helia/bitswap@4.0.19
  @helia/ipns@10.1.0
  @helia/libp2p@2.1.4
  @helia/unixfs@8.0.7
  @ipld/dag-pb@4.2.0
  @libp2p/identify@4.1.19
  @libp2p/kad-dht@16.4.5
  @libp2p/noise@17.0.3
  @libp2p/ping@3.1.13
  @libp2p/tcp@11.0.30
  @libp2p/yamux@8.0.3
  @multiformats/multiaddr@13.0.3
  libp2p@3.5.2
  multiformats@14.0.8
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

install_node() { # DIRECTORY
  command -v micromamba >/dev/null || skip "neither Node.js 22 or newer nor micromamba is installed"
  CONDA_PKGS_DIRS=$1.tmp micromamba create --quiet --yes --prefix "$1" --always-copy \
    --override-channels --channel conda-forge "nodejs==$node_version" ||
    skip "micromamba could not install Node.js $node_version from conda-forge"
}

install_helia() { # DIRECTORY
  command -v npm >/dev/null || skip "npm is not installed"
  mkdir "$1"
  echo '{"private": true}' >"$1/package.json"
  # Install scripts may download binaries from other hosts, and TCP needs none of them.
  (cd "$1" && npm install --ignore-scripts --save-exact --before "$published_before" \
    --no-audit --no-fund --no-update-notifier --loglevel error "${packages[@]}") ||
    skip "npm could not install Helia"
}

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"

# An interrupted installer must not count as a skip.
trap 'exit 130' INT

cache=${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers
[[ $cache == /* ]] || cache=$PWD/$cache
if ! node -e 'process.exit(parseInt(process.versions.node) >= 22 ? 0 : 1)' 2>/dev/null; then
  install_once "$cache/nodejs-$node_version" install_node
  PATH=$cache/nodejs-$node_version/bin:$PATH
fi
# Changing any version gives a new directory.
helia=$cache/helia-$(cksum <<<"${packages[*]} $published_before" | cut -d ' ' -f 1)
install_once "$helia" install_helia

exec python3 -B "$here/helia_cases.py" --modules "$helia/node_modules" "$@"
