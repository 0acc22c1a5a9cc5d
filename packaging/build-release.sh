#!/usr/bin/env bash
# Builds dist/ipfs-kit-VERSION-linux-ARCH.tar.gz and its checksum from this checkout. Building needs the Rust
# toolchain; installing the package does not. The archive is reproducible for a given commit, toolchain and system.
#
# Usage: packaging/build-release.sh [--binaries DIR] [--target TRIPLE]
#
# With --binaries, it compiles nothing: it packages ipfs-kit, ipfs-kit-wasm and ipfs-kit-sim from DIR, with the
# fastest compression. For another architecture, --target needs its gcc and binutils, and qemu-user.
set -euo pipefail
source "$(dirname "$0")/arguments.sh"
parse_arguments "ipfs-kit ipfs-kit-wasm ipfs-kit-sim" "$@"
cd "$(dirname "$0")/.."

emulator=()
if [ -n "$target" ]; then
  linker=CARGO_TARGET_${arch^^}_UNKNOWN_LINUX_GNU_LINKER
  export CARGO_BUILD_TARGET=$target "$linker=${!linker:-${cross}gcc}"
  # The binary writes its own man pages and completions.
  emulator=("qemu-$arch" -L "${QEMU_LD_PREFIX:-/usr/$arch-linux-gnu}")
  hash "qemu-$arch" "${cross}strip"
fi

if [ -n "$binaries" ]; then
  program=$binaries/ipfs-kit executor=$binaries/ipfs-kit-wasm simulator=$binaries/ipfs-kit-sim
  compression=--fast
else
  build="${CARGO_TARGET_DIR:-target}"
  cargo build --profile dist --locked --package ipfs-kit --bin ipfs-kit
  # A separate invocation: Cargo would otherwise enable the simulator's test-only features in ipfs-kit too.
  cargo build --release --locked --package ipfs-kit-simulations --bin ipfs-kit-sim
  cargo build --release --locked --manifest-path executors/wasm/Cargo.toml --target-dir "$build/wasm"
  program=$build/$target/dist/ipfs-kit executor=$build/wasm/$target/release/ipfs-kit-wasm
  simulator=$build/$target/release/ipfs-kit-sim
  compression=--best
fi
version=$("${emulator[@]}" "$program" version | sed -n '1s/^ipfs-kit //p')
name="ipfs-kit-$version-linux-$arch"
epoch="${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}"

stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
root="$stage/$name"
install -D --strip --strip-program "${cross}strip" -m 0755 -t "$root/bin" "$program" "$executor" "$simulator"
# A relative path, because QEMU redirects "/" to its library directory.
(cd "$root" && "${emulator[@]}" bin/ipfs-kit man man >/dev/null)
mkdir "$root/completions"
"${emulator[@]}" "$root/bin/ipfs-kit" completions bash > "$root/completions/ipfs-kit.bash"
"${emulator[@]}" "$root/bin/ipfs-kit" completions zsh > "$root/completions/_ipfs-kit"
"${emulator[@]}" "$root/bin/ipfs-kit" completions fish > "$root/completions/ipfs-kit.fish"
install -m 0644 packaging/{ipfs-kit.service,programs.conf} README.md CONTRIBUTING.md LICENSE-{MIT,APACHE} "$root"
packaging/notices.sh "$root/THIRD-PARTY-NOTICES" "$target"
install -m 0755 packaging/install.sh packaging/uninstall.sh "$root"
install -D -m 0644 -t "$root/monitoring" packaging/monitoring/*
install -D -m 0644 -t "$root/simulations" simulations/scenario.schema.json
install -D -m 0644 -t "$root/simulations/shipped" simulations/shipped/*.yaml
# The whole manual, so that the links between its pages work.
find docs python/README.md -type f \( -name '*.md' -o -name '*.json' -o -name '*.png' \) -print0 \
  | xargs -0 -I '{}' install -D -m 0644 '{}' "$root/{}"
glibc=$("${cross}objdump" -T "$root"/bin/* | grep -o 'GLIBC_2\.[0-9]*' | sort -uV | tail -n 1)
echo "Linux on $arch with glibc ${glibc#GLIBC_} or newer" > "$root/PLATFORM"
(cd "$root" && find . -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum) > "$stage/SHA256SUMS"
mv "$stage/SHA256SUMS" "$root"

mkdir -p dist
tar --create --directory "$stage" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$epoch" \
  --mode='u+rwX,go+rX,go-w' "$name" | gzip --no-name "$compression" > "dist/$name.tar.gz"
(cd dist && sha256sum "$name.tar.gz" | tee "$name.tar.gz.sha256")
echo "dist/$name.tar.gz: $(stat -c %s "dist/$name.tar.gz") bytes, for $(cat "$root/PLATFORM")"
