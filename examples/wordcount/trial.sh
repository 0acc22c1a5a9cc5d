#!/usr/bin/env bash
# Counts words with exec, wasm and kit.map in a cluster on this machine, while a worker and the leader are killed.
#
# Usage: examples/wordcount/trial.sh [--package DIRECTORY] [--python FILE] [--trials FILE] [--files N]
#
#   --package DIRECTORY  contains ipfs-kit and ipfs-kit-wasm
#   --python FILE        the interpreter of an environment in which the ipfskit wheel is installed
#   --trials FILE        the ipfs-kit-trials binary
#   --files N            the number of files in each count
#
# Whatever is not given is built from this clone. Needs Go 1.27 or newer.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)

usage() {
  echo "usage: $0 [--package DIRECTORY] [--python FILE] [--trials FILE] [--files N]" >&2
  exit 2
}

package= python= trials= options=()
while [ $# -gt 0 ]; do
  [ -n "${2:-}" ] || usage
  case $1 in
    --package) package=$(realpath "$2") ;;
    # Resolving the link would leave the virtual environment.
    --python) python=$(realpath --no-symlinks "$2") ;;
    --trials) trials=$(realpath "$2") ;;
    --files) options=(--files "$2") ;;
    *) usage ;;
  esac
  shift 2
done
cd "$root"

# With one target directory for both workspaces, the node finds ipfs-kit-wasm.
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$root/target}"
release=$CARGO_TARGET_DIR/release
[ -n "$package" ] && [ -n "$trials" ] || cargo build --release -p ipfs-kit -p ipfs-kit-trials
[ -n "$package" ] || cargo build --release --locked --manifest-path executors/wasm/Cargo.toml
binary=${package:-$release}/ipfs-kit
if [ -z "$python" ]; then
  source python/env.sh
  python_env "$binary"
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
examples/wordcount/build.sh "$work/wordcount.wasm"
examples/wordcount/build.sh --native "$work/wordcount"
"${trials:-$release/ipfs-kit-trials}" wordcount --binary "$binary" \
  --native "$work/wordcount" --module "$work/wordcount.wasm" --python "$python" "${options[@]}"
