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
# Ends with "N passed, M failed". Exits 77 if Python 3.15 is missing or Kubo can't be installed
# (tests/peers/install.sh). The public fixtures are read from $IPFS_KIT_FIXTURES, by default ../shared/fixtures.
# Without them the generated content is still compared, and the exit status is 77 unless a request fails.
source "$(dirname "$0")/../harness/lib.sh"

need_peer --kubo kubo

build=true
for argument; do
  case $argument in --program | --program=* | --self-check | --help | -h) build=false ;; esac
done
if "$build"; then
  program=$(release_binary)
  set -- --program "$program" "$@"
fi
run_python "$repository/tests/peers/gateway_compare.py" "$@"
