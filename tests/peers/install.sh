#!/usr/bin/env bash
# Prints the path of a real peer's binary or module, and installs the peer first if it is not cached.
#
# Usage: tests/peers/install.sh NAME
#
# Peers are installed from conda-forge with micromamba, under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers. Without
# micromamba, Kubo is built with Go 1.27 or newer. ipfs-cluster is always built with Go. Packages come from npm or
# PyPI. If the peer can't be installed, the script says why and exits 77.
source "$(dirname "$0")/../harness/lib.sh"

# The package, its exact version, and its binary or module.
peers="
@ipfs-shipyard/pinning-service-compliance 1.8.1 package.json
kubo 0.40.1 ipfs
ipfs-cluster-ctl 1.1.6 ipfs-cluster-ctl
ipfs-cluster-service 1.1.6 ipfs-cluster-service
@nftstorage/ipfs-cluster 5.0.1 src/index.js
axe-core 4.14.2 axe.min.js
garage 2.2.0 garage
seaweedfs 4.18 weed
rclone 1.73.3 rclone
nodejs $nodejs_version node
kubernetes-helm 4.2.0 helm
kubernetes-server 1.34.3 kube-apiserver
etcd 3.4.16 etcd
docker-compose 5.5.1 docker-compose
ipfshttpclient 0.8.0a2 __init__.py
aioipfs 0.7.1 __init__.py
"
kubo_module_version=v0.42.0
# The version of it that Kubo and ipfs-cluster name does not build with Go 1.27.
swiss_module=github.com/cockroachdb/swiss@v0.0.0-20260820225851-333444432258

# For these sets of npm packages, the script prints their node_modules directory.
package_sets='helia storacha kubo-rpc-client'
helia_packages=(
  helia@7.1.15
  @helia/bitswap@4.0.19
  @helia/ipns@10.1.0
  @helia/libp2p@2.1.4
  @helia/unixfs@8.0.7
  @ipld/dag-pb@4.2.0
  @libp2p/identify@4.1.19
  @libp2p/kad-dht@16.4.9
  @libp2p/noise@17.0.3
  @libp2p/ping@3.1.21
  @libp2p/tcp@11.0.32
  @libp2p/yamux@8.0.3
  @multiformats/multiaddr@13.0.3
  libp2p@3.6.2
  multiformats@14.0.8
)
storacha_packages=(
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
kubo_rpc_client_packages=(kubo-rpc-client@7.1.0)
# Fixes the versions of indirect dependencies. A lock file would also name the registry that it was made with.
published_before=2027-01-07

go_build() ( # DIRECTORY MODULE VERSION
  # These modules have replacements, which `go install` of a version refuses; a module around them does not.
  cd "$1.tmp" &&
    printf '//go:build tools\n\npackage tools\n\nimport _ "%s"\n' "$2/cmd/$binary" >tools.go &&
    go mod init wrapper &&
    go mod edit -require "$2@$3" -require "$swiss_module" &&
    GOFLAGS=-mod=mod go build -o "$1/$file" "$2/cmd/$binary"
)

kubo_from_source() { # DIRECTORY
  go_build "$1" github.com/ipfs/kubo "$kubo_module_version" ||
    skip "micromamba is not installed, and Go could not build Kubo $kubo_module_version"
}

cluster_from_source() { # DIRECTORY
  go_build "$1" github.com/ipfs-cluster/ipfs-cluster "v$version" || skip "$name needs Go 1.27 or newer to build"
}

from_npm() { # DIRECTORY PACKAGE...
  need_command npm
  # Install scripts may download binaries from other hosts, and the tests need none of them.
  npm install --prefix "$1" --ignore-scripts --save-exact --before "$published_before" \
    --no-audit --no-fund --no-update-notifier --loglevel error "${@:2}" || skip "npm could not install $name"
}

from_pypi() { # DIRECTORY
  python3 -m pip install --quiet --target "$1" "$name==$version" || skip "pip could not install $name $version"
}

is_installed() { [ -e "$1/installed" ] && [ -f "$1/$file" ]; }

provide() { # DIRECTORY INSTALLER [ARGUMENT...]
  [ -e "$1/$file" ] || rm -f "$1/installed"
  install_once "$@"
  [ -e "$1/$file" ] || { echo "install.sh: $name has no file $file" >&2; exit 1; }
  echo "$1/$file"
}

for name in $package_sets; do
  [ "$name" = "$*" ] || continue
  declare -n packages=${name//-/_}_packages
  file=node_modules
  # Changing any version gives a new directory.
  provide "$peers_cache/$name-$(cksum <<<"${packages[*]} $published_before" | cut -d ' ' -f 1)" from_npm "${packages[@]}"
  exit
done

while read -r name version binary && [[ -z $name || $name != "${1:-}" ]]; do :; done <<<"$peers"
if [ $# -ne 1 ] || [ -z "$name" ]; then
  echo "usage: tests/peers/install.sh NAME; the names are:$(awk 'NF { printf " %s", $1 }' <<<"$peers") $package_sets" >&2
  exit 2
fi

file=bin/$binary
prebuilt=$peers_cache/${name/\//-}-$version
built=$peers_cache/kubo-$kubo_module_version
if [[ $binary == *.js || $binary == *.json ]]; then
  file=node_modules/$name/$binary
  provide "$prebuilt" from_npm "$name@$version"
elif [[ $binary == *.py ]]; then
  file=$name/$binary
  need_python
  # Dependencies have native modules, which only the Python that installed them can import.
  provide "$prebuilt-$(python3 -c 'import sys; print(sys.implementation.cache_tag)')" from_pypi
elif [[ $name == ipfs-cluster-* ]]; then
  provide "$prebuilt" cluster_from_source
elif is_installed "$prebuilt" || command -v micromamba >/dev/null; then
  provide "$prebuilt" from_conda_forge "$name==$version"
elif [ "$name" != kubo ]; then
  skip "$name needs micromamba, which is not installed"
elif is_installed "$built" || command -v go >/dev/null; then
  provide "$built" kubo_from_source
else
  skip "kubo needs micromamba or Go, and neither is installed"
fi
