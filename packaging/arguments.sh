# shellcheck shell=bash
# The command line of build-release.sh and build-wheels.sh.

# parse_arguments FILES [--binaries DIR] [--target TRIPLE]: DIR must contain FILES, a list separated by spaces. Sets:
#
#   binaries   the absolute path of DIR, or ""
#   arch       the target's architecture
#   target     TRIPLE, or "" for this machine's architecture
#   cross      the prefix of the target's gcc and binutils, or "" for this machine's architecture
parse_arguments() {
  local files=$1 file
  shift
  binaries='' target='' cross='' arch=$(uname -m)
  while [ $# -gt 0 ]; do
    case "$1 ${2:-}" in
      '--binaries '?*) binaries=$(realpath -m -- "$2") ;;
      '--target aarch64-unknown-linux-gnu' | '--target x86_64-unknown-linux-gnu') arch=${2%%-*} ;;
      *)
        echo "usage: $0 [--binaries DIR] [--target {aarch64,x86_64}-unknown-linux-gnu]    DIR contains: $files" >&2
        exit 2
        ;;
    esac
    shift 2
  done
  [ "$arch" = "$(uname -m)" ] || target=$arch-unknown-linux-gnu cross=$arch-linux-gnu-
  for file in ${binaries:+$files}; do
    [ -f "$binaries/$file" ] || { echo "$0: $binaries/$file is missing" >&2; exit 2; }
  done
}
