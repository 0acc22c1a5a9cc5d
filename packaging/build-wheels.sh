#!/usr/bin/env bash
# Builds the three Python wheels into dist/wheels, for this architecture and glibc 2.28 or newer (manylinux_2_28).
# Needs the Rust toolchain, Python 3.10 or newer with venv, and a package index for maturin, Zig and hatchling.
set -euo pipefail
cd "$(dirname "$0")/.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export PIP_DISABLE_PIP_VERSION_CHECK=1
# The linker differs from that of other builds, so sharing their directory would rebuild them.
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}/manylinux")
export CARGO_TARGET_DIR

# Its path is stable, because Cargo rebuilds everything when the path of the linker changes.
tools=$CARGO_TARGET_DIR/tools
python3 -m venv "$tools"
"$tools/bin/python" -m pip install --quiet 'maturin[zig]>=1.9,<2' 'hatchling>=1.26' build

# Zig links against the symbols of glibc 2.28, and maturin rejects a wheel that needs a newer one.
for directory in python python/node; do
  (cd "$directory" && PATH="$tools/bin:$PATH" \
    maturin build --release --locked --zig --compatibility manylinux_2_28 --out "$work/wheels")
done
"$tools/bin/python" -m build --wheel --no-isolation --outdir "$work/wheels" python/compat

python3 -m venv "$work/check"
"$work/check/bin/python" -m pip install --quiet "$work"/wheels/*.whl
"$work/check/bin/python" -I -c 'import ipfs_kit, ipfs_kit_py'
"$work/check/bin/ipfs-kit" version

rm -rf dist/wheels
install -D -m 0644 -t dist/wheels "$work"/wheels/*.whl
ls -l dist/wheels
