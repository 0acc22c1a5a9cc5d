#!/usr/bin/env bash
# Builds the three Python wheels into dist/wheels, for this architecture and glibc 2.28 or newer (manylinux_2_28).
# Needs the Rust toolchain, Python 3.10 or newer with venv, and a package index for maturin, Zig and hatchling.
#
# Usage: packaging/build-wheels.sh [--binaries DIR]
#
# With --binaries, it compiles nothing: it packages ipfs-kit, ipfs-kit-wasm and libipfs_kit_native.so from DIR. These
# wheels are tagged linux_ARCH, and need the glibc that the binaries need.
set -euo pipefail
source "$(dirname "$0")/arguments.sh"
parse_arguments "ipfs-kit ipfs-kit-wasm libipfs_kit_native.so" "$@"
cd "$(dirname "$0")/.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export PIP_DISABLE_PIP_VERSION_CHECK=1 MATURIN_NO_MISSING_BUILD_BACKEND_WARNING=1
# The linker differs from that of other builds, so sharing their directory would rebuild them.
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}/manylinux")
export CARGO_TARGET_DIR

# Its path is stable, because Cargo rebuilds everything when the path of the linker changes.
tools=$CARGO_TARGET_DIR/tools
python3 -m venv "$tools"
maturin='maturin[zig]'
[ -z "$binaries" ] || maturin=maturin
"$tools/bin/python" -m pip install --quiet "$maturin>=1.9,<2" 'hatchling>=1.26' 'wheel>=0.42' build

compile_wheels() {
  local directory
  # Zig links against the symbols of glibc 2.28, and maturin rejects a wheel that needs a newer one.
  for directory in python python/node; do
    PATH="$tools/bin:$PATH" MATURIN_PEP517_ARGS="--locked --zig --compatibility manylinux_2_28" \
      "$tools/bin/python" -m build --wheel --no-isolation --outdir "$work/wheels" "$directory"
  done
}

# write_metadata PROJECT TREE: creates the project's .dist-info directory in TREE.
write_metadata() {
  mkdir "$2"
  (cd "$1" && "$tools/bin/maturin" pep517 write-dist-info --locked --compatibility linux \
    --interpreter "$tools/bin/python" --metadata-directory "$2" >/dev/null)
}

pack_wheels() {
  local metadata tree
  write_metadata python "$work/client"
  tar --create --directory python --exclude __pycache__ --exclude '*.so' ipfs_kit | tar -x --directory "$work/client"
  install --strip "$binaries/libipfs_kit_native.so" "$work/client/ipfs_kit/_native.abi3.so"
  write_metadata python/node "$work/node"
  metadata=$(echo "$work"/node/*.dist-info)
  install -D --strip -t "${metadata%.dist-info}.data/scripts" "$binaries"/ipfs-kit{,-wasm}
  for tree in client node; do
    "$tools/bin/python" -m wheel pack --dest-dir "$work/wheels" "$work/$tree"
  done
}

mkdir "$work/wheels"
if [ -n "$binaries" ]; then pack_wheels; else compile_wheels; fi
"$tools/bin/python" -m build --wheel --no-isolation --outdir "$work/wheels" python/compat

python3 -m venv "$work/check"
"$work/check/bin/python" -m pip install --quiet "$work"/wheels/*.whl
"$work/check/bin/python" -I -c 'import ipfs_kit, ipfs_kit_py'
"$work/check/bin/ipfs-kit" version
"$work/check/bin/ipfs-kit-wasm" </dev/null

rm -rf dist/wheels
install -D -m 0644 -t dist/wheels "$work"/wheels/*.whl
ls -l dist/wheels
