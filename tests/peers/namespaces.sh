#!/usr/bin/env bash
# Tests what loopback can't, against Kubo: mDNS, the public DHT, AutoNAT, relays and hole punching.
#
# Usage: tests/peers/namespaces.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes and content
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Every node runs in a new network namespace. These are linked only to each other, so no packet leaves them, although
# some of their addresses look public.
#
# Needs unshare and nsenter (util-linux), ip (iproute2), and permission to create user and network namespaces. The NAT
# case also needs nft. If that is missing, the Debian package nftables is unpacked under
# ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers.
#
# Ends with "N passed, M failed". If something is missing, the script prints "SKIPPED: why" and runs the cases that it
# can. It then exits 77, unless one of them fails.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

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

# Debian installs ip and nft outside the PATH of ordinary users.
PATH=$PATH:/usr/sbin:/sbin
isolated=(unshare --map-root-user --net)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"
for tool in unshare nsenter ip; do
  command -v "$tool" >/dev/null || skip "$tool is not installed"
done
"${isolated[@]}" unshare --net true 2>/dev/null || skip "unshare can't create namespaces here"
"${isolated[@]}" sh -c 'ip link add type bridge && ip link add type veth' 2>/dev/null ||
  skip "bridges or veth pairs can't be created in a namespace here"
kubo=$("$here/install.sh" kubo) || exit
if ! command -v nft >/dev/null; then
  nftables=$(realpath -m "${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers/nftables")
  # Without it, only the NAT case is skipped.
  if unpack_nft "$nftables" >&2; then PATH=$PATH:$nftables/bin; fi
fi

# Nodes are initialized in this outer namespace, which needs only loopback.
exec "${isolated[@]}" sh -c 'ip link set lo up && exec "$@"' sh \
  python3 -B "$here/namespaces_cases.py" --kubo "$kubo" "$@"
