#!/usr/bin/env bash
# Counts the words of 1,000 files in a cluster on this machine, as WebAssembly and natively, while nodes are killed.
set -euo pipefail
cd "$(dirname "$0")/../.."

# One folder for both workspaces puts the executor beside the program.
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$PWD/target}"
out=$CARGO_TARGET_DIR/release
cargo build --release -p ipfs-kit -p ipfs-kit-trials
cargo build --release --locked --manifest-path executors/wasm/Cargo.toml
examples/wordcount/build.sh "$out/wordcount.wasm"
examples/wordcount/build.sh --native "$out/wordcount"
"$out/ipfs-kit-trials" wordcount --binary "$out/ipfs-kit" --module "$out/wordcount.wasm" --native "$out/wordcount" "$@"
