#!/usr/bin/env bash
# Fills a standalone node with blocks of 64 bytes, a million to a pin, and prints its costs at each size. With several
# binaries, the first one fills the store, and each adds the last million. A million blocks take 210 MB in $TMPDIR.
# With CHURN_SECONDS, it then adds and unpins a small file each second, and prints the node's share of a core. At 10
# million blocks, 1100 seconds cover a whole pause between two garbage collections.
#
# Usage: benches/many_blocks.sh PROFILE "MILLIONS..." PROGRAM...
source "$(dirname "$0")/../tests/harness/lib.sh"

[ $# -ge 3 ] || usage
profile=$1 sizes=$2 program=$3 work=$(mktemp -d) node='' stored=0
trap 'crash; rm -rf "$work"' EXIT
export IPFS_KIT_API_LISTEN=127.0.0.1:0 IPFS_KIT_STORAGE_GC_INTERVAL=1d

kit() { "$program" --folder "$work/node" --yes --quiet "$@"; }
clock_ms() { date +%s%3N; }
cpu_ms() { awk -v hz="$(getconf CLK_TCK)" '{ print int(($14 + $15) * 1000 / hz) }' "/proc/$node/stat"; }
read_mb() { awk '$1 == "rchar:" { print int($2 / 1e6) }' "/proc/$node/io"; }
memory_mb() { awk -v field="$1:" '$1 == field { print int($2 * 1024 / 1e6) }' "/proc/$node/status"; }
crash() { [ -z "$node" ] || { kill -KILL "$node" && wait "$node"; } 2>/dev/null || true; }

start() { # COMMAND...: returns when the command succeeds
  "$program" --folder "$work/node" up >"$work/log" 2>&1 &
  node=$!
  until kit "$@" >/dev/null 2>&1; do
    kill -0 "$node" || { cat "$work/log" && exit 1; }
    sleep 0.02
  done
}

add_million() {
  head -c 64000000 /dev/urandom >"$work/file"
  began=$(clock_ms)
  root=$(kit add --profile "$profile" --chunker size-64 "$work/file")
  add_ms=$(($(clock_ms) - began))
}

kit init >/dev/null
printf 'program\tmillions\tadd_ms\tstart_ms\theap_mb\tgc_cpu_ms\tgc_read_mb\tpeak_mb\twarm_cat_ms\n'
for millions in $sizes; do
  crash
  program=$3
  start status
  for ((; stored < millions - 1; stored++)); do add_million; done
  for program in "${@:3}"; do
    crash
    start status
    add_million
    crash
    began=$(clock_ms)
    start cat --length 1 "$root"
    start_ms=$(($(clock_ms) - began))
    sleep 2
    heap_mb=$(memory_mb RssAnon)

    kit store gc >/dev/null
    kit pin rm "$(clock_ms | kit add -)" >/dev/null
    cpu=$(cpu_ms) bytes=$(read_mb)
    kit store gc >/dev/null
    gc=($(($(cpu_ms) - cpu)) $(($(read_mb) - bytes)) "$(memory_mb VmHWM)")

    kit cat --length 3200000 "$root" | cmp -n 3200000 - "$work/file"
    began=$(clock_ms)
    kit cat --length 3200000 "$root" >/dev/null
    printf '%s\t' "$program" "$millions" "$add_ms" "$start_ms" "$heap_mb" "${gc[@]}"
    echo $(($(clock_ms) - began))
    kit pin rm "$root" >/dev/null
    kit store gc >/dev/null
  done
done

if [ -n "${CHURN_SECONDS:-}" ]; then
  add_million
  crash
  IPFS_KIT_STORAGE_GC_INTERVAL=1m # The default; init has saved the other value.
  start status
  cpu=$(cpu_ms) bytes=$(read_mb) began=$SECONDS adds=0
  while ((SECONDS - began < CHURN_SECONDS)); do
    kit pin rm "$(clock_ms | kit add -)" >/dev/null
    ((++adds <= SECONDS - began)) || sleep 1
  done
  awk -v ms=$(($(cpu_ms) - cpu)) -v s=$((SECONDS - began)) -v adds="$adds" \
    'BEGIN { printf "%d adds and unpins in %d s: %.2f %% of a core\n", adds, s, ms / s / 10 }'
  echo "$(($(read_mb) - bytes)) MB read; a collection reads ${gc[1]} MB"
fi
