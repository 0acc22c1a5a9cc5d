#!/usr/bin/env bash
# The contract test: what was acknowledged and not withdrawn can be read. See README.md in this directory.
#
# Usage: tests/contract/run.sh --program FILE [--seeds A..B] [--minutes N] [--replay FILE] [--patience S] [--verbose]
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing, or the kernel does not allow user namespaces.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  { echo "SKIPPED: Python 3.10 or newer is not installed" >&2; exit 77; }

# The test has its own loopback interface, and mounts a file system for each node.
isolated=(unshare --map-root-user --mount --net)
"${isolated[@]}" mount -t tmpfs probe "$here" 2>/dev/null ||
  { echo "SKIPPED: user, mount and network namespaces are not available" >&2; exit 77; }

export PYTHONPATH="$here/../peers"
exec "${isolated[@]}" python3 -B -u "$here/main.py" "$@"
