#!/usr/bin/env bash
# Opens the simulator's reports in Chromium, uses them, and checks them with axe. Nothing uses the network.
#
# Usage: tests/peers/sim_report.sh --program FILE [--rounds N] [--only PATTERN] [--screenshots DIRECTORY]
#
#   --program FILE            the ipfs-kit-sim binary to test
#   --rounds N                run each case N times
#   --only PATTERN            run only the cases whose name matches this regular expression
#   --screenshots DIRECTORY   save every report there: light, dark and 360 px wide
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

exec python3 -B "$here/sim_report_cases.py" --chromium "$chromium" --axe "$axe" "$@"
