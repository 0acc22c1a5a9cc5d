#!/usr/bin/env bash
# Tests what loopback can't, against Kubo: mDNS, the public DHT, AutoNAT, relays and hole punching.
#
# Usage: tests/peers/namespaces.sh --program FILE [--rounds N] [--only PATTERN]
#
# Every node runs in a new network namespace. These are linked only to each other, so no packet leaves them, although
# some of their addresses look public.
#
# Needs unshare and nsenter (util-linux), ip (iproute2), and permission to create user and network namespaces. The NAT
# case also needs nft. If that is missing, the Debian package nftables is unpacked under
# ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers.
source "$(dirname "$0")/../harness/lib.sh"

# Unpacks the package and the libraries that this system lacks, which needs no root and changes no system file.
unpack_nft() ( # DIRECTORY
  command -v apt-get >/dev/null && mkdir -p "$1/packages" && cd "$1" && exec 9>lock && flock 9 || exit
  [ ! -e installed ] || exit 0
  packages=$(apt-get install --simulate --no-install-recommends nftables | awk '$1 == "Inst" { print $2 }') &&
    (cd packages && apt-get download --quiet=2 $packages) || exit
  for package in packages/*.deb; do dpkg-deb --extract "$package" . || exit; done
  mkdir -p bin
  printf '#!/bin/sh\nLD_LIBRARY_PATH="%s" exec "%s" "$@"\n' \
    "$(dirname "$PWD"/usr/lib/*/libnftables.so.1)" "$PWD/usr/sbin/nft" >bin/nft
  chmod +x bin/nft && touch installed
)

# Nodes are initialized in this outer namespace.
need_network_namespace
need_command nsenter
"${isolation[@]}" unshare --net true 2>/dev/null || skip "needs a network namespace"
"${isolation[@]}" sh -c 'ip link add type bridge && ip link add type veth' 2>/dev/null ||
  skip "needs bridges and veth pairs"
need_peer --kubo kubo
# Without nft, only the NAT case is skipped.
if ! command -v nft >/dev/null && unpack_nft "$peers_cache/nftables" >&2; then
  PATH=$PATH:$peers_cache/nftables/bin
fi
run_cases "$@"
