#!/bin/sh
# Installs ipfs-kit from the unpacked release that contains this script: the binaries, documentation and shell
# completions, plus a user and a service on systemd hosts. Does not start the service. To upgrade, run the
# script of a newer release; it never changes the contents of a data directory.
#
# Usage: install.sh [--prefix DIR]      DIR defaults to /usr/local
set -eu

prefix=/usr/local
while [ $# -gt 0 ]; do
  case $1 in
    --prefix) prefix=${2:?"--prefix needs a directory"}; shift 2 ;;
    -h|--help) sed -n '2,6s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) echo "install.sh: unknown argument $1; see --help" >&2; exit 2 ;;
  esac
done
case $prefix in
  /*) ;;
  *) echo "install.sh: $prefix is not an absolute path" >&2; exit 2 ;;
esac
here=$(cd "$(dirname "$0")" && pwd)
cd "$here"

echo "checking the release"
sha256sum --check --quiet --strict SHA256SUMS
# The executor has no options, and exits with 0 if it gets no job.
{ ./bin/ipfs-kit version && ./bin/ipfs-kit-sim --version && ./bin/ipfs-kit-wasm </dev/null; } >/dev/null || {
  echo "install.sh: a binary does not run on this system; it was built for $(cat PLATFORM)" >&2
  exit 1
}

# Replace each binary atomically: a running node may start ipfs-kit-wasm at any time.
for binary in ipfs-kit-wasm ipfs-kit-sim ipfs-kit; do
  install -D -m 0755 "bin/$binary" "$prefix/bin/.$binary.new"
  mv -f "$prefix/bin/.$binary.new" "$prefix/bin/$binary"
done
for page in man/*.1; do
  install -D -m 0644 "$page" "$prefix/share/man/man1/${page#man/}"
done
install -D -m 0644 completions/ipfs-kit.bash "$prefix/share/bash-completion/completions/ipfs-kit"
install -D -m 0644 completions/_ipfs-kit "$prefix/share/zsh/site-functions/_ipfs-kit"
install -D -m 0644 completions/ipfs-kit.fish "$prefix/share/fish/vendor_completions.d/ipfs-kit.fish"
# Remove the previous release's manual and scenarios first: files may have been renamed.
rm -rf "$prefix/share/doc/ipfs-kit" "$prefix/share/ipfs-kit/simulations"
find docs -type f | while read -r page; do
  install -D -m 0644 "$page" "$prefix/share/doc/ipfs-kit/${page#docs/}"
done
install -m 0644 LICENSE-APACHE LICENSE-MIT THIRD-PARTY-NOTICES "$prefix/share/doc/ipfs-kit"
find simulations -type f | while read -r file; do
  install -D -m 0644 "$file" "$prefix/share/ipfs-kit/$file"
done
install -D -m 0644 programs.conf "$prefix/share/ipfs-kit/programs.conf"
install -D -m 0755 uninstall.sh "$prefix/share/ipfs-kit/uninstall.sh"
echo "installed $("$prefix/bin/ipfs-kit" version | head -n 1) under $prefix"

if [ "$(id -u)" -ne 0 ] || ! command -v systemctl >/dev/null; then
  echo "service not installed (needs root and systemd); run ipfs-kit up under your own service manager"
  exit 0
fi
if ! getent passwd ipfs-kit >/dev/null; then
  useradd --system --user-group --home-dir /var/lib/ipfs-kit --no-create-home \
    --shell /usr/sbin/nologin --comment "ipfs-kit node" ipfs-kit
  echo "created the user ipfs-kit"
fi
install -d -m 0700 -o ipfs-kit -g ipfs-kit /var/lib/ipfs-kit
sed "s|^ExecStart=/usr/local/bin/|ExecStart=$prefix/bin/|" ipfs-kit.service \
  | install -D -m 0644 /dev/stdin /etc/systemd/system/ipfs-kit.service
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
cat <<'NEXT'
next, as root:
  runuser -u ipfs-kit -- ipfs-kit --folder /var/lib/ipfs-kit init --help
  systemctl enable --now ipfs-kit
NEXT
