# shellcheck shell=bash
# What the test and benchmark scripts share: skipping, requirements, cached installs, and starting their Python half.
#
# A script whose requirement is missing says so and exits 77, or fails if .ci/skip does not allow that.
# Unless a script describes them itself, these options are those of runner.py, which ends with "N passed, M failed":
#
#   --program FILE       the ipfs-kit binary to test
#   --rounds N           run each case N times, with new nodes and content
#   --only PATTERN       run only the cases whose name matches this regular expression
set -euo pipefail

repository=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
peers_cache=${XDG_CACHE_HOME:-$HOME/.cache}/ipfs-kit-peers
[[ $peers_cache == /* ]] || peers_cache=$PWD/$peers_cache
# The oldest supported Python, and the Node.js that is installed if the one on the PATH has an older major version.
python_version=3.15 nodejs_version=26.10.0
# How `run_python` starts a script: the interpreter, a command in front of it, and the paths of the peers.
python=python3 isolation=() peer_options=()

skip() { # REASON
  "$repository/.ci/skip" "${0#"$repository"/}" "$1" || exit
  exit 77
}

# Prints the script's "Usage:" comment.
usage() {
  sed -n 's/^# Usage:/usage:/p' "$0" >&2
  exit 2
}

option_value() { # OPTION ARGUMENT...: prints the last value, or nothing
  local argument previous='' value=''
  for argument in "${@:2}"; do
    [ "$previous" != "$1" ] || value=$argument
    [[ $argument != "$1"=* ]] || value=${argument#*=}
    previous=$argument
  done
  echo "$value"
}

need_command() { command -v "$1" >/dev/null || skip "$1 is not installed"; }

is_supported_python() { "$1" -c "import sys; sys.exit(sys.version_info < (${python_version/./, }))" 2>/dev/null; }

need_python() { is_supported_python "$python" || skip "Python $python_version or newer is not installed"; }

need_peer() { # OPTION NAME: installs the peer, and passes its path to the cases in this option
  local path
  path=$("$repository/tests/peers/install.sh" "$2") || exit
  peer_options+=("$1" "$path")
}

need_nodejs() {
  local path
  if node -e "process.exit(parseInt(process.versions.node) >= ${nodejs_version%%.*} ? 0 : 1)" 2>/dev/null; then return; fi
  path=$("$repository/tests/peers/install.sh" nodejs) || exit
  PATH=${path%/node}:$PATH
}

# Prints its path. As root, it installs the Debian package if needed.
find_chromium() {
  command -v chromium || command -v chromium-browser || {
    ((EUID == 0)) && apt-get update --quiet=2 >&2 &&
      apt-get install --quiet=2 --no-install-recommends -o DPkg::Lock::Timeout=300 chromium >&2 && command -v chromium
  } || skip "Chromium is not installed"
}

# Makes the cases run in a network namespace that has only loopback.
need_network_namespace() {
  # Debian installs ip outside the PATH of ordinary users.
  PATH=$PATH:/usr/sbin:/sbin
  need_command unshare
  need_command ip
  isolation=(unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' sh)
  "${isolation[@]}" true 2>/dev/null || skip "needs a network namespace"
}

# The same, with what sites.py needs.
need_sites() {
  need_network_namespace
  need_command nsenter
  "${isolation[@]}" ip tuntap add mode tun 2>/dev/null || skip "needs TUN devices"
}

# Makes the cases run in new mount and network namespaces. They bring up loopback themselves.
need_mount_namespace() {
  need_command unshare
  isolation=(unshare --map-root-user --mount --net)
  "${isolation[@]}" mount -t tmpfs probe "$repository" 2>/dev/null || skip "needs a mount namespace"
}

# The same, with what it takes to mount FUSE file systems there.
need_fuse() {
  PATH=$PATH:/usr/sbin:/sbin
  need_command ip
  need_mount_namespace
  [ -r /dev/fuse ] && [ -w /dev/fuse ] || skip "needs /dev/fuse"
}

# Builds the release binary, and prints its path.
release_binary() (
  cd "$repository" && cargo build --quiet --release --bin ipfs-kit &&
    cargo metadata --format-version 1 --no-deps | sed 's|.*"target_directory":"\([^"]*\)".*|\1/release/ipfs-kit|'
)

# install_once DIRECTORY INSTALLER [ARGUMENT...]: runs `INSTALLER DIRECTORY ARGUMENT...` unless it has succeeded before.
#
# An environment contains its own path, so it can't be built elsewhere and renamed. It is installed in place under a
# lock, and a marker is written last. The installer inherits the lock, so it holds it even if this script is killed.
install_once() (
  [ ! -e "$1/installed" ] || exit 0
  # An interrupted installer must not count as a skip.
  trap 'exit 130' INT
  need_command flock
  mkdir -p "$(dirname "$1")"
  exec 9>"$1.lock"
  flock 9
  [ ! -e "$1/installed" ] || exit 0
  rm -rf "$1" "$1.tmp"
  mkdir "$1.tmp"
  "$2" "$1" "${@:3}" >&2
  rm -rf "$1.tmp"
  touch "$1/installed"
)

from_conda_forge() { # DIRECTORY PACKAGE...
  need_command micromamba
  # A private package cache, so that an interrupted download leaves nothing for the next attempt to trust.
  CONDA_PKGS_DIRS=$1.tmp micromamba create --quiet --yes --prefix "$1" --always-copy \
    --override-channels --channel conda-forge "${@:2}" || skip "micromamba could not install ${*:2} from conda-forge"
}

new_venv() { # DIRECTORY [PIP_ARGUMENT...]
  local name pip=("$1/bin/python" -m pip --quiet --disable-pip-version-check)
  for name in python3 "python$python_version" ''; do
    [ -n "$name" ] || skip "Python $python_version or newer with venv is not installed"
    if is_supported_python "$name" && "$name" -c 'import ensurepip, venv' 2>/dev/null; then break; fi
  done
  "$name" -m venv "$1" || exit
  # Probed separately, so that a package that cannot be installed is a failure and not a skip.
  timeout 60 "${pip[@]}" download --no-deps --dest "$1/probe" fsspec 2>/dev/null ||
    skip "no Python package index is reachable"
  [ $# = 1 ] || "${pip[@]}" install "${@:2}"
}

need_venv() { # DIRECTORY PIP_ARGUMENT...: sets `python` to the interpreter of this cached environment
  python=$1/bin/python
  # A cached environment may have an older Python, or one that has since been removed.
  is_supported_python "$python" || rm -f "$1/installed"
  install_once "$1" new_venv "${@:2}"
}

run_python() { # SCRIPT ARGUMENT...: replaces this process
  need_python
  export PYTHONPATH=$repository/tests:$repository/tests/peers${PYTHONPATH:+:$PYTHONPATH}
  exec "${isolation[@]}" "$python" -B "$1" "${peer_options[@]}" "${@:2}"
}

# Replaces NAME.sh with NAME_cases.py.
run_cases() { run_python "${0%.sh}_cases.py" "$@"; }

run_pytest() { run_python -m pytest -q -p no:cacheprovider -p harness.skips "$@"; }
