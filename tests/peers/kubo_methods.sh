#!/usr/bin/env bash
# Calls each public method of kubo-rpc-client, ipfshttpclient and aioipfs with default arguments, against Kubo and
# against ipfs-kit, and compares the outcomes. The calls and the allowed differences are in kubo_methods_calls.py.
# It runs in a network namespace that has only loopback.
#
# Usage: tests/peers/kubo_methods.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_network_namespace
need_nodejs
need_peer --kubo kubo
need_peer --kubo-rpc-client kubo-rpc-client
need_peer --ipfshttpclient ipfshttpclient
need_peer --aioipfs aioipfs
run_cases "$@"
