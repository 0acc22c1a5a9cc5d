#!/usr/bin/env bash
# Uses the web dashboard in Chromium, and checks every page with axe. All traffic stays on loopback.
#
# Usage: tests/peers/dashboard.sh --program FILE [--rounds N] [--only PATTERN] [--screenshots DIRECTORY]
#                                 [--assets DIRECTORY]
#
#   --program FILE            the ipfs-kit binary to test
#   --rounds N                run each case N times, with new nodes
#   --only PATTERN            run only the cases whose name matches this regular expression
#   --screenshots DIRECTORY   save every page there: light, dark and 360 px wide, in each state of the cluster
#   --assets DIRECTORY        use the scripts and styles in this directory instead of the binary's, to try a change of
#                             src/api/dashboard/assets without a build
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 or Chromium (Debian's package is chromium) is missing, or if
# axe-core can't be installed (tests/peers/install.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

skip() {
  echo "SKIPPED: $1" >&2
  exit 77
}

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  skip "Python 3.10 or newer is not installed"
chromium=$(command -v chromium || command -v chromium-browser) || skip "Chromium is not installed"
axe=$("$here/install.sh" axe-core) || exit

exec python3 -B "$here/dashboard_cases.py" --chromium "$chromium" --axe "$axe" "$@"
