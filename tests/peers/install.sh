#!/usr/bin/env bash
# Prints the path of a real peer's binary or module, and installs the peer first if it is not cached.
#
# Usage: tests/peers/install.sh NAME
#
# Peers are installed from conda-forge with micromamba, under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers. Without
# micromamba, Kubo is built with Go 1.26 or newer. ipfs-cluster is always built with Go. Packages come from npm or
# PyPI. If the peer can't be installed, the script prints "SKIPPED: why" to stderr and exits 77.
set -euo pipefail

# The package, its exact version, and its binary or module.
peers='
@ipfs-shipyard/pinning-service-compliance 1.8.1 package.json
kubo 0.40.1 ipfs
ipfs-cluster-ctl 1.1.6 ipfs-cluster-ctl
ipfs-cluster-service 1.1.6 ipfs-cluster-service
@nftstorage/ipfs-cluster 5.0.1 src/index.js
axe-core 4.14.1 axe.min.js
garage 2.2.0 garage
seaweedfs 4.18 weed
rclone 1.73.3 rclone
nodejs 22.22.3 node
ipfshttpclient 0.8.0a2 __init__.py
'
kubo_module_version=v0.42.0

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

from_conda_forge() { # DIRECTORY
  # A private package cache, so that an interrupted download leaves nothing for the next attempt to trust.
  CONDA_PKGS_DIRS=$1.tmp micromamba create --quiet --yes --prefix "$1" --always-copy \
    --override-channels --channel conda-forge "$name==$version" ||
    skip "micromamba could not install $name $version from conda-forge"
}

go_build() ( # DIRECTORY MODULE VERSION
  # These modules have replacements, which `go install` of a version refuses; a module around them does not.
  cd "$1.tmp" &&
    printf '//go:build tools\n\npackage tools\n\nimport _ "%s"\n' "$2/cmd/$binary" >tools.go &&
    go mod init wrapper &&
    go mod edit -require "$2@$3" &&
    GOFLAGS=-mod=mod go build -o "$1/$file" "$2/cmd/$binary"
)

kubo_from_source() { # DIRECTORY
  go_build "$1" github.com/ipfs/kubo "$kubo_module_version" ||
    skip "micromamba is not installed, and Go could not build Kubo $kubo_module_version"
}

cluster_from_source() { # DIRECTORY
  go_build "$1" github.com/ipfs-cluster/ipfs-cluster "v$version" || skip "$name needs Go 1.26 or newer to build"
}

# Only for packages without dependencies, whose versions this would not fix.
from_npm() { # DIRECTORY
  npm install --prefix "$1" --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel error \
    "$name@$version" || skip "npm could not install $name $version"
}

from_pypi() { # DIRECTORY
  python3 -m pip install --quiet --target "$1" "$name==$version" || skip "pip could not install $name $version"
}

is_installed() { [ -e "$1/installed" ] && [ -f "$1/$file" ]; }

# A conda environment contains its own path, so it can't be built elsewhere and renamed. It is installed in place under
# a lock, and a marker is written last. The installer inherits the lock, so it holds it even if this script is killed.
provide() { # DIRECTORY INSTALLER
  if ! is_installed "$1"; then
    command -v flock >/dev/null || skip "flock (util-linux) is not installed"
    mkdir -p "$cache"
    exec 9>"$1.lock"
    flock 9
    if ! is_installed "$1"; then
      rm -rf "$1/installed" "$1" "$1.tmp"
      mkdir "$1.tmp"
      "$2" "$1" >&2
      rm -rf "$1.tmp"
      [ -f "$1/$file" ] || { echo "install.sh: $name has no file $file" >&2; exit 1; }
      touch "$1/installed"
    fi
  fi
  echo "$1/$file"
}

while read -r name version binary && [[ -z $name || $name != "${1:-}" ]]; do :; done <<<"$peers"
if [ $# -ne 1 ] || [ -z "$name" ]; then
  echo "usage: tests/peers/install.sh NAME; the names are:$(awk 'NF { printf " %s", $1 }' <<<"$peers")" >&2
  exit 2
fi

# An interrupted installer must not count as a skip.
trap 'exit 130' INT

cache=${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers
[[ $cache == /* ]] || cache=$PWD/$cache
file=bin/$binary
prebuilt=$cache/${name/\//-}-$version
built=$cache/kubo-$kubo_module_version
if [[ $binary == *.js || $binary == *.json ]]; then
  file=node_modules/$name/$binary
  provide "$prebuilt" from_npm
elif [[ $binary == *.py ]]; then
  file=$name/$binary
  provide "$prebuilt" from_pypi
elif [[ $name == ipfs-cluster-* ]]; then
  provide "$prebuilt" cluster_from_source
elif is_installed "$prebuilt" || command -v micromamba >/dev/null; then
  provide "$prebuilt" from_conda_forge
elif [ "$name" != kubo ]; then
  skip "$name needs micromamba, which is not installed"
elif is_installed "$built" || command -v go >/dev/null; then
  provide "$built" kubo_from_source
else
  skip "kubo needs micromamba or Go, and neither is installed"
fi
