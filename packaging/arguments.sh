# shellcheck shell=bash
# The command line of build-release.sh and build-wheels.sh.

# parse_arguments FILES [--binaries DIR]: sets `binaries` to the absolute path of DIR, or to "" without the option.
# DIR must contain FILES, a list separated by spaces.
parse_arguments() {
  local files=$1 file
  shift
  binaries=
  [ $# -gt 0 ] || return 0
  if [ $# -ne 2 ] || [ "$1" != --binaries ]; then
    echo "usage: $0 [--binaries DIR]    DIR contains: $files" >&2
    exit 2
  fi
  binaries=$(realpath -m -- "$2")
  for file in $files; do
    [ -f "$binaries/$file" ] || { echo "$0: $binaries/$file is missing" >&2; exit 2; }
  done
}
