#!/usr/bin/env bash
# Reads and pins through the gateway of a real Kubo, and compares every byte.
#
# Usage: tests/peers/gateway.sh [--program FILE] [--large MIB (16 or more)] [DIRECTORY]
#
#   --program FILE   the ipfs-kit binary to test; by default, the release binary is built
#   --large MIB      the size of the file that two pins share; at least 16, which is the default
#   DIRECTORY        the tree to read and pin; by default, 3 MiB of random files
#
# Ends with "N passed, M failed". Exits 77 if Python 3.15 is missing or Kubo can't be installed
# (tests/peers/install.sh).
source "$(dirname "$0")/../harness/lib.sh"
here=$repository/tests/peers

fail() {
  printf 'gateway.sh: %s\n' "$1" >&2
  exit 1
}
within() { # SECONDS COMMAND...: until the command succeeds
  local end=$((SECONDS + $1))
  until "${@:2}" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$end" ] || fail "not within $1 s: ${*:2}"
    sleep 0.1
  done
}

program='' large_mib=16 tree=''
while [ $# -gt 0 ]; do
  case $1 in
    --program) [ -n "${2:-}" ] || usage; program=$2; shift ;;
    --large) [[ ${2:-} =~ ^[1-9][0-9]*$ ]] && [ "$2" -ge 16 ] || usage; large_mib=$2; shift ;;
    -*) usage ;;
    *) [ -z "$tree" ] || usage; [ -d "$1" ] || fail "$1 is not a directory"; tree=$(realpath "$1") ;;
  esac
  shift
done
if [ -n "$program" ]; then
  [ -f "$program" ] && [ -x "$program" ] || fail "$program is not an executable file"
  program=$(realpath "$program")
fi

need_command python3
kubo=$("$here/install.sh" kubo) || exit
[ -n "$program" ] || program=$(release_binary)

# The caller's own node and proxy must not get the test's requests.
unset "${!IPFS_KIT_@}" http_proxy HTTP_PROXY all_proxy ALL_PROXY

work=$(mktemp -d)
clean_up() {
  local status=$?
  # shellcheck disable=SC2046
  kill $(jobs -p) 2>/dev/null || true
  wait
  [ "$status" = 0 ] || tail -n 10 "$work"/*.log >&2 || true
  rm -rf "$work"
}
trap clean_up EXIT

passed=0 failed=0
check() { # TITLE COMMAND...: a failure does not stop the other checks
  local status
  # Not in a condition, where bash would ignore `set -e` inside the command.
  set +e
  (set -e; "${@:2}")
  status=$?
  set -e
  if [ "$status" = 0 ]; then
    passed=$((passed + 1))
    echo "ok      $1 (at $SECONDS s)"
  else
    failed=$((failed + 1))
    echo "FAILED  $1 (at $SECONDS s)"
  fi
}

random_file() { head -c "$2" /dev/urandom >"$1"; } # PATH BYTES
kubo_add() { "$kubo" add --recursive --quieter --hidden --pin=false "$@"; }

# The time limit only keeps a hung command from blocking CI.
kit() { timeout --foreground $((120 + large_mib)) "$program" --folder "$work/$1" "${@:2}"; } # NODE ARGUMENT...

nodes=()
start_node() { # NAME HOST: a standalone node whose gateway is the relay
  kit "$1" --api 127.0.0.1:0 init --name "$1" >/dev/null
  IPFS_KIT_GATEWAYS="http://$2:$relay_port" "$program" --folder "$work/$1" up >"$work/$1.log" 2>&1 &
  within 60 kit "$1" status
  nodes+=("$1")
}

reset_traffic() { : >"$work/traffic"; }
requests() { grep -cE "^request ${1:-}" "$work/traffic" || true; } # [REGEX for "HOST TARGET"]
downloaded_bytes() { awk '$1 == "bytes" { sum += $2 } END { printf "%.0f\n", sum }' "$work/traffic"; }

get_matches() { # NODE CID DIRECTORY
  rm -rf "$work/output"
  kit "$1" get "$2" -o "$work/output" >/dev/null
  diff -r --no-dereference "$3" "$work/output"
}

get_from_gateway() { # NODE CID HOST_REGEX
  reset_traffic
  get_matches "$1" "$2" "$tree"
  [ "$(requests "$3.*format=raw")" -gt 0 ] || fail "no block was requested from a host that matches $3"
}

pin() { # NODE CID
  reset_traffic
  kit "$1" pin add "$2" >/dev/null
  kit "$1" pin ls --output json | grep -F "$2" >/dev/null || fail "pin ls does not list $2"
}

pin_with_one_car() { # NODE CID HOST_REGEX
  pin "$1" "$2"
  local cars blocks
  cars=$(requests "$3.*format=car") blocks=$(requests '.*format=raw')
  [ "$cars" = 1 ] && [ "$blocks" = 0 ] || fail "expected 1 CAR request and no block request, saw $cars and $blocks"
}

pin_large() {
  pin_with_one_car large "$large_root" "${served_by[path]}"
  # Also shows that the relay counts, which the next check depends on.
  [ "$(downloaded_bytes)" -ge $((large_mib << 20)) ] || fail "the relay counted only $(downloaded_bytes) bytes"
}

pin_extended() {
  pin large "$extended_root"
  # The limit allows for what socket buffers hold when the node abandons a CAR.
  local bytes limit_mib=$((large_mib < 32 ? large_mib / 2 : 16))
  bytes=$(downloaded_bytes)
  echo "        downloaded $bytes bytes in $(requests) requests"
  [ "$bytes" -lt $((limit_mib << 20)) ] || fail "the second pin downloaded $limit_mib MiB or more"
  # Requesting each block of the large file would take 4 requests per MiB.
  [ "$(requests)" -le 8 ] || fail "the second pin took more than 8 requests"
}

read_after_miss() { # NODE
  reset_traffic
  if kit "$1" cat "$missing_file" >/dev/null 2>"$work/error"; then fail "cat of missing content succeeded"; fi
  kit "$1" cat "$other_file" | cmp - "$work/other"
  grep -q E_NOT_FOUND "$work/error" || fail "expected E_NOT_FOUND, got: $(cat "$work/error")"
  [ "$(requests ".*$missing_file")" -gt 0 ] || fail "the missing content was not requested from Kubo"
}

no_gateway_is_paused() {
  local node
  for node in "${nodes[@]}"; do
    kit "$node" status --output json | python3 -c '
import json, sys
for warning in json.load(sys.stdin)["warnings"]:
    if "gateway" in warning.lower():
        sys.exit(f"{sys.argv[1]}: {warning}")' "$node"
  done
}

if [ -z "$tree" ]; then
  tree=$work/tree
  mkdir -p "$tree/many" "$tree/deep/er/empty"
  for size in 0 1 1024 262144 262145 2000000; do random_file "$tree/deep/er/file-$size" "$size"; done
  for number in $(seq 100); do random_file "$tree/many/$number" 4096; done
  cp "$tree/deep/er/file-262145" "$tree/duplicate"
  ln -s ../many "$tree/deep/link"
fi
mkdir "$work/large-tree" "$work/extended-tree"
random_file "$work/large-tree/large" $((large_mib << 20))
ln "$work/large-tree/large" "$work/extended-tree/large"
# It sorts after "large", so a depth-first CAR reaches it only after all the blocks that the node already has.
random_file "$work/extended-tree/small" 1000
random_file "$work/missing" 1000
random_file "$work/other" 1000

# The test profile listens on loopback only, and turns off bootstrap peers, mDNS and AutoConf.
export IPFS_PATH=$work/kubo IPFS_TELEMETRY=off
"$kubo" init --profile=test >/dev/null
"$kubo" config --json Bootstrap '[]'
"$kubo" config --json Gateway.NoDNSLink true
roots=()
for version in 0 1; do
  # With few links per block, even a small tree has multi-level files and a sharded directory.
  roots[version]=$(kubo_add --cid-version "$version" --max-file-links 4 --max-directory-links 64 "$tree")
done
large_root=$(kubo_add --cid-version 1 "$work/large-tree")
extended_root=$(kubo_add --cid-version 1 "$work/extended-tree")
missing_file=$(kubo_add --cid-version 1 --only-hash "$work/missing")
other_file=$(kubo_add --cid-version 1 "$work/other")
"$kubo" daemon --offline >"$work/kubo.log" 2>&1 &
kubo_pid=$!
within 60 grep -q 'Daemon is ready' "$work/kubo.log"
kubo_port=$(sed -n 's|^Gateway server listening on /ip4/127.0.0.1/tcp/||p' "$work/kubo.log")

python3 "$here/relay.py" "$kubo_port" "$work/traffic" >"$work/relay.port" 2>"$work/relay.log" &
within 60 test -s "$work/relay.port"
relay_port=$(<"$work/relay.port")

# Kubo redirects requests for localhost to CID.ipfs.localhost, and converts a CIDv0 to a CIDv1 to fit the host name.
# The root of the CAR then has the requested multihash, but not the requested CID.
declare -A host=([path]=127.0.0.1 [subdomain]=localhost)
declare -A served_by=([path]='127\.0\.0\.1:' [subdomain]='b[a-z2-7]+\.ipfs\.localhost:')
for mode in path subdomain; do
  # Two nodes, so that a pin finds nothing in the cache.
  start_node "$mode-get" "${host[$mode]}"
  start_node "$mode-pin" "${host[$mode]}"
  for version in 1 0; do
    check "$mode mode, CIDv$version: get" get_from_gateway "$mode-get" "${roots[version]}" "${served_by[$mode]}"
    check "$mode mode, CIDv$version: pin add takes one CAR" \
      pin_with_one_car "$mode-pin" "${roots[version]}" "${served_by[$mode]}"
  done
done

start_node large "${host[path]}"
check "pin add of a directory with a $large_mib MiB file" pin_large
check "pin add of the same plus a small file skips the large one" pin_extended
for mode in path subdomain; do
  check "$mode mode: a read succeeds right after a miss" read_after_miss "$mode-get"
done
check "status shows no paused gateway" no_gateway_is_paused

# Without Kubo, a read can't hide an incomplete pin by fetching the rest.
kill "$kubo_pid"
wait "$kubo_pid" || true
for mode in path subdomain; do
  for version in 1 0; do
    check "$mode mode, CIDv$version: the pin is complete" get_matches "$mode-pin" "${roots[version]}" "$tree"
  done
done
check "the large directory is complete" get_matches large "$large_root" "$work/large-tree"
check "the extended directory is complete" get_matches large "$extended_root" "$work/extended-tree"

echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
