#!/usr/bin/env bash
# Tests S3 remotes against a real server: archiving, reading, repair, deletion, restoring a cluster from the bucket,
# encryption, import and export. A proxy counts requests and injects faults. All traffic stays on loopback.
#
# Usage: tests/peers/remote_s3.sh --program FILE [--server garage|seaweedfs] [--rounds N] [--only PATTERN]
#
#   --server NAME        the S3 server (default garage)
#   --only PATTERN       run only the cases whose name matches this regular expression, such as lifecycle
source "$(dirname "$0")/../harness/lib.sh"

server=$(option_value --server "$@")
[[ ${server:=garage} == garage || $server == seaweedfs ]] || usage
need_peer --server-binary "$server"
need_peer --kubo kubo
run_cases "$@"
