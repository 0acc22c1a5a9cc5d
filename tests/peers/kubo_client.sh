#!/usr/bin/env bash
# Calls every command group of the Kubo RPC API with kubo-rpc-client from npm. The same script runs against Kubo, which
# shows that its expectations are right. That client and ipfshttpclient also upload a directory tree to a three-node
# cluster, and must notice a stream that fails. All traffic stays on loopback.
#
# Usage: tests/peers/kubo_client.sh --program FILE [--rounds N] [--only PATTERN]
source "$(dirname "$0")/../harness/lib.sh"

need_nodejs
need_peer --kubo kubo
need_peer --modules kubo-rpc-client
module=$("$repository/tests/peers/install.sh" ipfshttpclient)
export PYTHONPATH=${module%/ipfshttpclient/*}
run_cases "$@"
