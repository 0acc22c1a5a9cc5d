#!/usr/bin/env bash
# Installs, upgrades and rolls back the Helm chart on a real Kubernetes API server and controller manager, in a network
# namespace that has only loopback. Pods are created but not run; deploy.sh runs them.
#
# Usage: tests/peers/chart.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_network_namespace
need_command openssl
need_peer --helm kubernetes-helm
need_peer --apiserver kubernetes-server
need_peer --etcd etcd
run_cases "$@"
