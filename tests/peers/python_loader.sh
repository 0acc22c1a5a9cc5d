#!/usr/bin/env bash
# Tests ipfs_kit.data with PyTorch, through a leecher of a cluster on loopback: the order for 1, 2 and 4 ranks with 0 to
# 3 workers, resuming, killed holders, memory over three epochs, Accelerate, Lightning, and examples/training.
#
# Usage: tests/peers/python_loader.sh --program FILE [--rounds N] [--only PATTERN]
#
#   --program FILE       the ipfs-kit binary to test; must come first
#
# IPFS_KIT_NATIVE may name a prebuilt native module, from `cargo build --package ipfs-kit-python`.
# PyTorch comes from PyPI with several gigabytes of CUDA libraries, and is cached in ~/.cache/ipfs-kit-peers.
source "$(dirname "$0")/../../python/env.sh"

[ "${1:-}" = --program ] && [ -n "${2:-}" ] || usage
packages=(torch==2.16.0 torchdata==0.11.0 numpy==2.6.0 accelerate==1.16.0 pytorch-lightning==2.6.6)
# Because of its size, all clones share this environment.
torch=$peers_cache/pytorch-$(cksum <<<"${packages[*]}" | cut -d ' ' -f 1)
need_venv "$torch" --no-cache-dir "${packages[@]}"

# The native module is built on its own, as for a wheel. In a build of the workspace, actix enables tokio's parking_lot
# feature, whose global table of threads is corrupt after a fork and crashes PyTorch's workers.
if [ -z "${IPFS_KIT_NATIVE:-}" ]; then
  (cd "$repository" && cargo build --quiet --package ipfs-kit-python)
  IPFS_KIT_NATIVE=${CARGO_TARGET_DIR:-$repository/target}/debug/libipfs_kit_native.so
fi
python_env "$2"
PYTHONPATH=$("$python" -c 'import sysconfig; print(sysconfig.get_path("purelib"))')
python=$torch/bin/python
run_cases "$@"
