#!/usr/bin/env bash
# Tests the modules of ipfs_kit_py against Kubo, Garage and Storacha's upload service, on loopback only. The modules
# that need only other members are tested by python/tests/test_modules.py.
#
# Usage: tests/peers/python_modules.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes and content
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing or a peer can't be installed
# (tests/peers/install.sh, tests/peers/remote_storacha.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

program= previous=
for argument; do
  [ "$previous" != --program ] || program=$argument
  [[ $argument != --program=* ]] || program=${argument#*=}
  previous=$argument
done
[ -n "$program" ] || { echo "--program FILE is required" >&2; exit 2; }

kubo=$("$here/install.sh" kubo) || exit
garage=$("$here/install.sh" garage) || exit
# That script installs the Storacha packages before it reads its arguments. The newest installation is used.
"$here/remote_storacha.sh" --help >/dev/null
storacha=
for marker in "${XDG_CACHE_HOME:-$HOME/.cache}"/ipfs-kit-peers/storacha-*/installed; do
  [[ $storacha -nt $marker ]] || storacha=$marker
done
modules=$(realpath "${storacha%/*}/node_modules")

# shellcheck source=python/env.sh
source "$here/../../python/env.sh"
python_env "$program"

exec "$python" -B "$here/python_modules_cases.py" --kubo "$kubo" --garage "$garage" --modules "$modules" "$@"
