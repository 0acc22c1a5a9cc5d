#!/usr/bin/env bash
# Tests the clients of other services: against Alertmanager, and against mocks that behave as hosted S3 and pinning
# services document it. All runs in a new network namespace, whose loopback one case slows down to 4 Mbit/s.
#
# Usage: tests/peers/services.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

unpack_alertmanager() ( # DIRECTORY
  cd "$1.tmp" && apt-get download --quiet=2 prometheus-alertmanager && dpkg-deb --extract ./*.deb "$1" ||
    skip "apt could not download Alertmanager"
)

need_network_namespace
need_command tc
install_once "$peers_cache/alertmanager" unpack_alertmanager
run_cases --alertmanager "$peers_cache/alertmanager/usr" "$@"
