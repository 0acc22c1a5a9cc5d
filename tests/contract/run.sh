#!/usr/bin/env bash
# The contract test: what was acknowledged and not withdrawn can be read. See README.md in this directory.
#
# Usage: tests/contract/run.sh --program FILE [--seeds A..B] [--minutes N] [--replay FILE] [--patience S] [--verbose]
#
# Ends with "N passed, M failed". Exits 77 if Python 3.15 is missing, or the kernel does not allow user namespaces.
source "$(dirname "$0")/../harness/lib.sh"

# The test has its own loopback interface, and mounts a file system for each node.
need_mount_namespace
PYTHONUNBUFFERED=1 run_python "$repository/tests/contract/main.py" "$@"
