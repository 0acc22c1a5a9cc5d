#!/usr/bin/env bash
# Tests S3 remotes against a real server: archiving, reading, repair, deletion, restoring a cluster from the bucket,
# import and export. A proxy counts requests and injects faults. All traffic stays on loopback.
#
# Usage: tests/peers/remote_s3.sh --program FILE [--server garage|seaweedfs] [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test
#   --server NAME        the S3 server (default garage)
#   --rounds N           run each case N times, with new nodes and content
#   --only PATTERN       run only the cases whose name matches this regular expression, such as lifecycle
#
# Ends with "N passed, M failed". Exits 77 if Python 3.10 is missing, or the server or Kubo can't be installed
# (tests/peers/install.sh).
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

python3 -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null ||
  { echo "SKIPPED: Python 3.10 or newer is not installed" >&2; exit 77; }

server=garage previous=
for argument; do
  [ "$previous" != --server ] || server=$argument
  [[ $argument != --server=* ]] || server=${argument#*=}
  previous=$argument
done
[[ $server == garage || $server == seaweedfs ]] || { echo "the servers are garage and seaweedfs" >&2; exit 2; }
binary=$("$here/install.sh" "$server") || exit
kubo=$("$here/install.sh" kubo) || exit

exec python3 -B "$here/remote_s3_cases.py" --server-binary "$binary" --kubo "$kubo" "$@"
