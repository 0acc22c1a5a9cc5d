#!/usr/bin/env bash
# Formatting, lints and tests of the WebAssembly executor, which the main workspace leaves out.
set -euo pipefail
cd "$(dirname "$0")"

cargo fmt --check
cargo clippy --locked --all-targets -- -D warnings
cargo test --locked
