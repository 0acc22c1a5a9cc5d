#!/usr/bin/env bash
# Reads from the gateway of a standalone node with real clients. All requests stay on loopback.
#
# Usage: tests/peers/clients.sh --program FILE [--screenshots DIRECTORY] [browser|ipfsspec|duckdb|tls|dns]...
#
#   --program FILE            the ipfs-kit binary to test
#   --screenshots DIRECTORY   where the browser saves site.png and listing.png
#
# By default, all clients run:
#     browser    a site and a directory page; needs Chromium (Debian's package is chromium)
#     ipfsspec   listing and reading; installed from PyPI
#     duckdb     a Parquet query over HTTP ranges; installed from PyPI
#     tls        HTTPS and certificate renewal; needs openssl
#     dns        DNSLink from a name server; needs permission to create user, network and mount namespaces
#
# Python packages are cached under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers.
#
# Ends with "N passed, M failed", counting clients. If one can't run, the script says why and continues.
# It then exits 77, unless another one fails.
source "$(dirname "$0")/../harness/lib.sh"

ipfsspec_version=0.6.0
# conda-forge's httpfs extension is unsigned, so DuckDB refuses it. PyPI has a copy with DuckDB's signature.
# The two must have the same version.
duckdb_version=2.0.0
known=(browser ipfsspec duckdb tls dns)

program='' screenshots='' clients=()
while [ $# -gt 0 ]; do
  case $1 in
    --program) [ -n "${2:-}" ] || usage; program=$2; shift ;;
    --screenshots) [ -n "${2:-}" ] || usage; screenshots=$2; shift ;;
    *) [[ $1 != *' '* && " ${known[*]} " == *" $1 "* ]] || usage; clients+=("$1") ;;
  esac
  shift
done
[ -n "$program" ] || usage
[ -f "$program" ] && [ -x "$program" ] || { echo "clients.sh: $program is not an executable file" >&2; exit 1; }
program=$(realpath "$program")
[ ${#clients[@]} -gt 0 ] || clients=("${known[@]}")

run_client() { # CLIENT
  local arguments=() chromium
  case $1 in
    browser)
      chromium=$(find_chromium)
      arguments=("$chromium" ${screenshots:+"$screenshots"})
      ;;
    ipfsspec) need_venv "$peers_cache/ipfsspec-$ipfsspec_version" "ipfsspec==$ipfsspec_version" ;;
    duckdb) need_venv "$peers_cache/duckdb-$duckdb_version" {duckdb,duckdb-extension-httpfs}"==$duckdb_version" ;;
    tls) need_command openssl ;;
    dns) need_mount_namespace ;;
  esac
  run_python "$repository/tests/peers/clients_$1.py" "$program" "${arguments[@]}"
}

trap 'exit 130' INT
passed=0 failed=0 skipped=0
for client in "${clients[@]}"; do
  started=$SECONDS
  # Not in a condition, where bash would ignore `set -e` inside the function.
  set +e
  (set -e; run_client "$client")
  status=$?
  set -e
  case $status in
    0) passed=$((passed + 1)); echo "ok      $client ($((SECONDS - started)) s)" ;;
    77) skipped=$((skipped + 1)); echo "skipped $client" ;;
    *) failed=$((failed + 1)); echo "FAILED  $client ($((SECONDS - started)) s)" ;;
  esac
done

echo "$passed passed, $failed failed"
[ "$failed" = 0 ] || exit 1
[ "$skipped" = 0 ] || exit 77
