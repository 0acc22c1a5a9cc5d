#!/usr/bin/env bash
# Sends the same requests to Kubo's gateway and to ours, and compares the responses.
#
# Usage: tests/peers/compare.sh [--program FILE | --self-check] [--only PATTERN] [--verbose]
#
#   --program FILE       the ipfs-kit binary to test; by default, the release binary is built
#   --self-check         compare two Kubo nodes, and allow no difference
#   --only PATTERN       send only the requests whose name matches this regular expression
#   --verbose            also list the requests that pass
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing or Kubo can't be installed
# (tests/peers/install.sh). The public fixtures are read from $IPFS_KIT_FIXTURES, by default ../shared/fixtures.
# Without them the generated content is still compared, and the exit status is 77 unless a request fails.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  { echo "SKIPPED: Python 3.10 or newer is not installed" >&2; exit 77; }
kubo=$("$here/install.sh" kubo) || exit

build=true
for argument; do
  case $argument in --program | --program=* | --self-check | --help | -h) build=false ;; esac
done
if "$build"; then
  (cd "$here/../.." && cargo build --quiet --release --bin ipfs-kit)
  target=$(cd "$here/../.." && cargo metadata --format-version 1 --no-deps |
    sed 's/.*"target_directory":"\([^"]*\)".*/\1/')
  set -- --program "$target/release/ipfs-kit" "$@"
fi

exec python3 -B "$here/gateway_compare.py" --kubo "$kubo" "$@"
