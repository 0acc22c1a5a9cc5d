#!/usr/bin/env bash
# Upgrades a cluster of an earlier program to this one, a node at a time, under load. Afterwards everything is compared
# with what users were told.
#
# Usage: tests/upgrade.sh [COMMIT [SEED]]        without one, the latest release
#
# Builds both programs, so it takes some minutes and is no part of the ordinary tests.
set -euo pipefail
cd "$(dirname "$0")/.."

commit=${1:-8c944272} seed=${2:-1}
mkdir -p "${CARGO_TARGET_DIR:-target}"
target=$(realpath "${CARGO_TARGET_DIR:-target}")
work=$(mktemp -d)
cleanup() {
  git worktree remove --force "$work/tree" 2>/dev/null || true
  rm -rf "$work"
}
trap cleanup EXIT
git worktree add --quiet --detach "$work/tree" "$commit"
# A newer compiler's lints would reject the older code.
(cd "$work/tree" && CARGO_TARGET_DIR="$target/before" RUSTFLAGS="${RUSTFLAGS:-} --cap-lints allow" \
  cargo build --release --locked --bin ipfs-kit)
CARGO_TARGET_DIR="$target" cargo run --release --package ipfs-kit-trials -- \
  upgrade --before "$target/before/release/ipfs-kit" --seed "$seed"
