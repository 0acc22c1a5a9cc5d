#!/usr/bin/env bash
# Cross-builds the package and the wheels for aarch64 into dist, installs them, and runs them under qemu-user.
# Needs Debian 12 on x86-64 and Linux 6.7 or newer, and micromamba for the wheels. It adds the target with rustup
# and, as root, installs the cross compiler and QEMU if needed.
#
# Usage: tests/aarch64.sh [package|wheels]
source "$(dirname "$0")/harness/lib.sh"
cd "$repository"
[[ $* =~ ^(package|wheels|)$ ]] || usage
target=aarch64-unknown-linux-gnu cache=$peers_cache/aarch64
unset PYTHONPATH "${!IPFS_KIT_@}"

# from_debian DIRECTORY APT_ARGUMENT...: unpacks what apt-get downloads. The system's package database is not used.
from_debian() {
  local file apt=(apt-get --quiet=2 -o Dir::State="$1.tmp" -o Dir::State::status="$1.tmp/status" -o Dir::Cache="$1.tmp"
    -o Dir::Cache::archives="$1.tmp" -o 'APT::Architectures=amd64,arm64')
  cd "$1.tmp"
  mkdir -p lists/partial
  touch status
  { "${apt[@]}" update && "${apt[@]}" "${@:2}"; } || skip "apt-get could not ${*:2}"
  for file in *.deb; do dpkg-deb --extract "$file" "$1"; done
}

# emulated COMMAND...: runs it in namespaces where the kernel starts aarch64 binaries with QEMU, because nodes start
# child processes. It is not root there, so install.sh adds no service. Its processes exit with it.
emulated() {
  # A script, because jobs do not inherit the environment. With SVE, which the default CPU has, QEMU 7.2 crashes in
  # glibc's memcpy on 64 KiB pages.
  printf '#!/bin/sh\nexec %q -cpu neoverse-n1 -L %q -p %s "$@"\n' "$(command -v qemu-aarch64)" "$cache/sysroot" \
    "${QEMU_PAGESIZE:-4096}" | install /dev/stdin "$work/qemu"
  HOME=$(mktemp -d -p "$work") PATH=$PATH:/usr/sbin:/sbin \
    unshare --map-root-user --net --pid --kill-child --mount-proc bash -ec '
      ip link set lo up
      mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
      echo ":aarch64:M:18:\xb7\x00::$0:" >/proc/sys/fs/binfmt_misc/register
      cd && unshare --map-user=1000 --map-group=1000 "$@"
      exit' "$work/qemu" "$@"
}

# cluster BIN_DIRECTORY: adds a file, reads it on both workers and runs two tasks, with each page size of ARM kernels.
cluster() {
  local size
  for size in 4096 16384 65536; do
    QEMU_PAGESIZE=$size PATH=$1:$PATH emulated timeout 600 bash -euo pipefail <<'END'
      LD_SHOW_AUXV=1 ipfs-kit version | grep -a "AT_PAGESZ: *$QEMU_PAGESIZE" >/dev/null
      start() {
        ipfs-kit -q --folder "$1" init --name "$1" --listen "127.0.0.1:$2" "${@:3}" >/dev/null
        ipfs-kit --folder "$1" up >"$1.log" 2>&1 &
        until ipfs-kit --folder "$1" status &>/dev/null; do kill -0 $!; sleep 1; done
      }
      trap '[ $? = 0 ] || tail ./*.log' EXIT
      start m 4700 --role master
      for n in 1 2; do
        start "w$n" "470$n" --join - <<<"$(ipfs-kit -q --folder m cluster token create --role worker)"
      done
      head -c 3000000 /dev/urandom >file
      cid=$(ipfs-kit -q --folder m add --replicas 2 file)
      for node in w1 w2; do ipfs-kit --folder "$node" cat "$cid" | cmp - file; done
      ipfs-kit -q --folder m task run transform copy --input "$cid" --watch
      # (module (memory (export "memory") 1) (func (export "_start")))
      printf '\0asm\1\0\0\0\1\4\1\140\0\0\3\2\1\0\5\3\1\0\1\7\23\2\6memory\2\0\6_start\0\0\12\4\1\2\0\13' >module
      ipfs-kit -q --folder m task run wasm "$(ipfs-kit -q --folder m add module)" --input "$cid" --watch
END
    echo "ok: a cluster with pages of $size bytes"
  done
}

check_notices() { # DIRECTORY
  local text
  for text in "on $target" '^libp2p v' '^wasmtime v' '^pyo3 v' 'Microsoft Corporation, Daan Leijen'; do
    grep -q "$text" "$1/THIRD-PARTY-NOTICES" || { echo "FAILED: the notices in $1 lack '$text'" >&2; exit 1; }
  done
}

test_package() {
  local archive
  archive=$(packaging/build-release.sh --target $target | sed -n 's/^\(dist\/[^:]*\.tar\.gz\): .*/\1/p')
  tar -xzf "$archive" -C "$work"
  emulated "$work"/ipfs-kit-*-linux-aarch64/install.sh --prefix "$work/prefix"
  check_notices "$work/prefix/share/doc/ipfs-kit"
  cluster "$work/prefix/bin"
}

test_wheels() {
  local name prefix=$cache/python-$python_version
  new_venv "$work/pip"
  install_once "$prefix" from_conda_forge --platform linux-aarch64 --no-pyc "python=$python_version"
  packaging/build-wheels.sh --target $target
  emulated "$prefix/bin/python3" -m venv --without-pip "$work/env"
  # The namespace has no network, so the dependencies are downloaded first.
  "$work/pip/bin/pip" download --quiet --disable-pip-version-check --dest "$work/wheels" --only-binary :all: \
    --platform manylinux_2_28_aarch64 --python-version "$python_version" dist/wheels/*.whl
  emulated "$work/pip/bin/pip" --python "$work/env" install --quiet --no-index --no-compile "$work"/wheels/*.whl
  for name in ipfskit ipfskit_node; do check_notices "$work"/env/lib/*/site-packages/$name-*.dist-info/licenses; done
  emulated "$work/env/bin/ipfs-kit-wasm" </dev/null
  emulated timeout 600 "$work/env/bin/python" - <<'END'
import os, ipfs_kit, ipfs_kit_py
assert os.uname().machine == "aarch64"
api, content = ipfs_kit.IPFSSimpleAPI(), os.urandom(3_000_000)
assert api.cat(api.add(content)["cid"]) == content
END
  echo "ok: Python starts a node, adds and reads"
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
need_command apt-get
hash aarch64-linux-gnu-gcc qemu-aarch64 2>/dev/null || {
  apt-get --quiet=2 update &&
    apt-get --quiet=2 install --no-install-recommends gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user
} || skip "gcc-aarch64-linux-gnu and qemu-user are not installed"
need_network_namespace
emulated true || skip "needs a mount namespace"
install_once "$cache/sysroot" from_debian -o APT::Architecture=arm64 \
  install --download-only --no-install-recommends libc6 libgcc-s1
[ -d "$(rustc --print target-libdir --target $target)" ] || rustup target add $target ||
  skip "rustup could not install the standard library for $target"
for part in ${1:-package wheels}; do "test_$part"; done
