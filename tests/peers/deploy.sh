#!/usr/bin/env bash
# Builds the image around a binary, and runs the clusters of the Helm chart and compose.yaml from the image's files.
#
# Usage: tests/peers/deploy.sh --program FILE [--check-size] [--rounds N] [--only PATTERN]
#
# --check-size applies the limit of 100 MB, which is meant for a binary of the dist profile.
#
# It needs no container engine: deploy_runtime.py starts the containers in namespaces that are linked only to each
# other. It needs root for their users, cargo for the licence notices, and Debian, whose libraries go into the image.
source "$(dirname "$0")/../harness/lib.sh"

# Unpacks the package and those that this system lacks, which changes no system file.
unpack_buildah() { # DIRECTORY
  need_command apt-get
  cd "$1.tmp"
  apt-get install --simulate --reinstall --no-install-recommends buildah | awk '$1 == "Inst" { print $2 }' |
    xargs apt-get download --quiet=2 || skip "apt-get could not download buildah"
  for package in *.deb; do dpkg-deb --extract "$package" "$1"; done
}

[ "$(id -u)" = 0 ] || skip "needs root"
need_network_namespace
for command in cargo nsenter setpriv strip; do need_command "$command"; done
# Not a user namespace, which would have only one user.
isolation=(unshare --net --mount)
"${isolation[@]}" true 2>/dev/null || skip "needs a mount namespace"
"${isolation[@]}" sh -c 'ip link add type bridge && ip link add type veth' 2>/dev/null ||
  skip "needs bridges and veth pairs"
need_peer --helm kubernetes-helm
need_peer --compose docker-compose
need_venv "$peers_cache/pyyaml-6.0.5" pyyaml==6.0.5
install_once "$peers_cache/buildah" unpack_buildah
# Outside the namespace, because cargo may download crates.
"$repository/packaging/notices.sh" "$peers_cache/notices"
peer_options+=(--buildah "$peers_cache/buildah" --notices "$peers_cache/notices")
run_cases "$@"
