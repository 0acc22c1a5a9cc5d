#!/usr/bin/env bash
# Reads from the gateway of a standalone node with real clients. All requests stay on loopback.
#
# Usage: tests/peers/clients.sh --program FILE [--screenshots DIRECTORY] [CLIENT...]
#
#   --program FILE            the ipfs-kit binary to test
#   --screenshots DIRECTORY   where the browser saves site.png and listing.png
#   CLIENT                    by default, all of these:
#     browser    a site and a directory page; needs Chromium (Debian's package is chromium)
#     ipfsspec   listing and reading; installed from PyPI
#     duckdb     a Parquet query over HTTP ranges; installed from PyPI
#     tls        HTTPS and certificate renewal; needs openssl
#     dns        DNSLink from a name server; needs permission to create user, network and mount namespaces
#
# Python packages are cached under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers.
#
# Ends with "N passed, M failed", counting clients. If one can't run, the script prints "SKIPPED: why" and continues.
# It then exits 77, unless another one fails.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

ipfsspec_version=0.6.0
# conda-forge's httpfs extension is unsigned, so DuckDB refuses it. PyPI has a copy with DuckDB's signature.
duckdb_version=1.5.5
cache=${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers
known=(browser ipfsspec duckdb tls dns)

usage() {
  echo "usage: tests/peers/clients.sh --program FILE [--screenshots DIRECTORY] [CLIENT...]; clients: ${known[*]}" >&2
  exit 2
}
skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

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

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"

install_packages() ( # DIRECTORY REQUIREMENT...: as in install.sh, under a lock and with a marker that is written last
  command -v flock >/dev/null || skip "flock (util-linux) is not installed"
  mkdir -p "$(dirname "$1")"
  exec 9>"$1.lock"
  flock 9
  if [ -e "$1/installed" ] && "$1/bin/python" -c '' 2>/dev/null; then return; fi
  python3 -m venv --clear "$1" || skip "Python's venv module is not installed"
  "$1/bin/python" -m pip install --quiet --disable-pip-version-check "${@:2}" || skip "pip could not install ${*:2}"
  touch "$1/installed"
)

run_client() { # CLIENT
  local python=(python3) arguments=() path
  case $1 in
    browser)
      path=$(command -v chromium || command -v chromium-browser) || skip "Chromium is not installed"
      arguments=("$path" ${screenshots:+"$screenshots"})
      ;;
    ipfsspec)
      path=$cache/ipfsspec-$ipfsspec_version
      install_packages "$path" "ipfsspec==$ipfsspec_version"
      python=("$path/bin/python")
      ;;
    duckdb)
      path=$cache/duckdb-$duckdb_version
      install_packages "$path" "duckdb==$duckdb_version" "duckdb-extension-httpfs==$duckdb_version"
      python=("$path/bin/python")
      ;;
    tls) command -v openssl >/dev/null || skip "openssl is not installed" ;;
    dns)
      python=(unshare --map-root-user --net --mount)
      "${python[@]}" true 2>/dev/null || skip "unshare can't create namespaces here"
      python+=(python3)
      ;;
  esac
  "${python[@]}" -B "$here/clients_$1.py" "$program" "${arguments[@]}"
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
