#!/usr/bin/env bash
# Publishes a site over HTTPS from a machine without a data directory, directly and through nginx, and reads it with
# Chromium and Kubo. Everything runs in new network namespaces, which no packet leaves.
#
# Usage: tests/peers/publish.sh --program FILE [--rounds N] [--only PATTERN]
#
# Needs the Debian packages chromium, nginx, openssl, iproute2 and util-linux. Run as root, it installs the first two.
source "$(dirname "$0")/../harness/lib.sh"

need_network_namespace
"${isolation[@]}" sh -c 'ip link add type bridge && ip link add type veth' 2>/dev/null ||
  skip "needs bridges and veth pairs"
if ! (command -v nginx && command -v chromium) >/dev/null && ((EUID == 0)) && command -v apt-get >/dev/null; then
  apt-get update --quiet=2 &&
    apt-get install --quiet=2 --no-install-recommends -o DPkg::Lock::Timeout=300 chromium nginx ||
    skip "apt could not install chromium and nginx"
fi
for command in nginx nsenter openssl setpriv; do need_command "$command"; done
chromium=$(find_chromium)
need_peer --kubo kubo
# As root, nginx and Chromium would need a second user, which the namespace does not have.
isolation=(unshare --map-user=1000 --map-group=1000 --keep-caps --net sh -c 'ip link set lo up && exec "$@"' sh)
run_cases --chromium "$chromium" "$@"
