#!/usr/bin/env bash
# Builds the three Python wheels into dist/wheels, for glibc 2.28 or newer (manylinux_2_28).
# Needs the Rust toolchain, Python 3.15 or newer with venv, and a package index for maturin, Zig and hatchling.
#
# Usage: packaging/build-wheels.sh [--binaries DIR] [--target TRIPLE]
#
# With --binaries, it compiles nothing: it packages ipfs-kit, ipfs-kit-wasm and libipfs_kit_native.so from DIR. These
# wheels are tagged linux_ARCH, and need the glibc that the binaries need.
# With --target for another architecture, it does not check that the wheels install; tests/aarch64.sh does.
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
"$tools/bin/python" -m pip install --quiet "$maturin>=1.17,<2" 'hatchling>=1.33' 'wheel>=0.48' build

# This and copy_trees leave the two native wheels unpacked in $work/trees.
compile_trees() {
  local directory
  # Zig links against the symbols of glibc 2.28, and maturin rejects a wheel that needs a newer one.
  for directory in python python/node; do
    PATH="$tools/bin:$PATH" \
      MATURIN_PEP517_ARGS="--locked --zig --compatibility manylinux_2_28 ${target:+--target $target}" \
      "$tools/bin/python" -m build --wheel --no-isolation --outdir "$work/$directory" "$directory"
    "$tools/bin/python" -m wheel unpack --dest "$work/trees" "$work/$directory"/*.whl
  done
}

# write_metadata PROJECT TREE: creates the project's .dist-info directory in TREE.
write_metadata() {
  mkdir "$2"
  (cd "$1" && "$tools/bin/maturin" pep517 write-dist-info --locked --compatibility linux ${target:+--target "$target"} \
    --interpreter "$tools/bin/python" --metadata-directory "$2" >/dev/null)
}

copy_trees() {
  local metadata strip=(--strip --strip-program "${cross}strip")
  write_metadata python "$work/trees/client"
  tar --create --directory python --exclude __pycache__ --exclude '*.so' ipfs_kit |
    tar -x --directory "$work/trees/client"
  install "${strip[@]}" "$binaries/libipfs_kit_native.so" "$work/trees/client/ipfs_kit/_native.abi3.so"
  write_metadata python/node "$work/trees/node"
  metadata=$(echo "$work"/trees/node/*.dist-info)
  install -D "${strip[@]}" -t "${metadata%.dist-info}.data/scripts" "$binaries"/ipfs-kit{,-wasm}
}

mkdir "$work"/{trees,wheels}
packaging/notices.sh "$work/THIRD-PARTY-NOTICES" "$target"
if [ -n "$binaries" ]; then copy_trees; else compile_trees; fi
for metadata in "$work"/trees/*/*.dist-info; do
  for file in "$work/THIRD-PARTY-NOTICES" LICENSE-{MIT,APACHE}; do
    install -D -m 0644 -t "$metadata/licenses" "$file"
    sed -i "0,/^Version: .*/s//&\nLicense-File: ${file##*/}/" "$metadata/METADATA"
  done
  "$tools/bin/python" -m wheel pack --dest-dir "$work/wheels" "${metadata%/*}"
done
"$tools/bin/python" -m build --wheel --no-isolation --outdir "$work/wheels" python/compat

if [ -z "$target" ]; then
  python3 -m venv "$work/check"
  "$work/check/bin/python" -m pip install --quiet "$work"/wheels/*.whl
  "$work/check/bin/python" -I -c 'import ipfs_kit, ipfs_kit_py'
  "$work/check/bin/ipfs-kit" version
  "$work/check/bin/ipfs-kit-wasm" </dev/null
fi

rm -rf dist/wheels
install -D -m 0644 -t dist/wheels "$work"/wheels/*.whl
ls -l dist/wheels
