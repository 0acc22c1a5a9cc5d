#!/usr/bin/env bash
# Tests ipfs_kit.data with PyTorch, through a leecher of a cluster on loopback: the order for 1, 2 and 4 ranks with 0 to
# 3 workers, resuming, killed holders, memory over three epochs, Accelerate, Lightning, and examples/training.
#
# Usage: tests/peers/python_loader.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test; must come first
#   --rounds N           run each case N times, with new nodes
#   --only PATTERN       run only the cases whose name matches this regular expression
#
# IPFS_KIT_NATIVE may name a prebuilt native module, from `cargo build --package ipfs-kit-python`.
# PyTorch comes from conda-forge, whose build needs no CUDA libraries, and is cached in ~/.cache/ipfs-kit-peers.
# Ends with "N passed, M failed". Exits 77 if micromamba or Python 3.10 is missing, or no package index is reachable.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
[ "${1:-}" = --program ] && [ $# -ge 2 ] || { echo "usage: $0 --program FILE [OPTION..]" >&2; exit 2; }

torch=${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers/pytorch-trainers
if [ ! -e "$torch/installed" ]; then
  command -v micromamba >/dev/null || { echo "SKIPPED: micromamba is not installed" >&2; exit 77; }
  mkdir -p "$(dirname "$torch")"
  (
    flock 9
    [ ! -e "$torch/installed" ] || exit 0
    rm -rf "$torch"
    micromamba create --quiet --yes --prefix "$torch" --channel conda-forge pytorch-cpu torchdata numpy \
      accelerate pytorch-lightning
    touch "$torch/installed"
  ) 9>"$torch.lock"
fi

# The native module is built on its own, as for a wheel. In a build of the workspace, actix enables tokio's parking_lot
# feature, whose global table of threads is corrupt after a fork and crashes PyTorch's workers.
if [ -z "${IPFS_KIT_NATIVE:-}" ]; then
  (cd "$here/../.." && cargo build --quiet --package ipfs-kit-python)
  IPFS_KIT_NATIVE=${CARGO_TARGET_DIR:-$here/../../target}/debug/libipfs_kit_native.so
fi
source "$here/../../python/env.sh"
python_env "$2"
# Our packages use Python's stable ABI, so PyTorch's interpreter can import them whatever its version is.
PYTHONPATH=$("$python" -c 'import sysconfig; print(sysconfig.get_path("purelib"))') \
  exec "$torch/bin/python" -B "$here/python_loader_cases.py" "$@"
