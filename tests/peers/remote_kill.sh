#!/usr/bin/env bash
# Kills the leader of three masters with SIGKILL at a request to Garage, during upload, repacking and deletion in turn.
# After each round, all acknowledged content must read back from the remote. After the grace period, the bucket must
# have exactly the packs that `remote status` counts, and none may be unused. All traffic stays on loopback.
#
# Usage: tests/peers/remote_kill.sh --program FILE [--rounds N] [--only PATTERN] [--seed N]
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           kill the leader N times, in the same cluster (default 10)
#   --only PATTERN       use only the phases that match this regular expression: upload, repacking, deletion
#   --seed N             repeat the choice of the requests, but not the timing (default random)
#
# Exits 77 if Python 3.10 is missing or Garage can't be installed (tests/peers/install.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  { echo "SKIPPED: Python 3.10 or newer is not installed" >&2; exit 77; }
garage=$("$here/install.sh" garage) || exit

exec python3 -B "$here/remote_kill_cases.py" --server-binary "$garage" "$@"
