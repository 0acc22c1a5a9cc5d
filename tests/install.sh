#!/usr/bin/env bash
# Installs ipfs-kit as the manual describes, and runs the demo with each installed binary outside the checkout.
#
#   tests/install.sh             all parts
#   tests/install.sh cargo       cargo install from this clone's git URL
#   tests/install.sh package     the unpacked release package and its simulator; tests/operate.sh runs its install.sh
#   tests/install.sh pip-clone   the commands of python/README.md for a clone
#   tests/install.sh pip-git     the commands of python/README.md for a git URL
#
# `cargo` and `pip-git` install HEAD; the others use the working tree. All parts build in CARGO_TARGET_DIR.
# Exits 77 if the pip parts were skipped, for lack of Python 3.15 or newer or of a package index, and nothing failed.
source "$(dirname "$0")/harness/lib.sh"
cd "$(dirname "$0")/.."
root=$PWD

all="cargo package pip-clone pip-git"
parts=${*:-$all}
for part in $parts; do
  [[ " $all " == *" $part "* ]] || { echo "unknown part '$part'; the parts are: $all" >&2; exit 2; }
done

CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-target}")
export CARGO_TARGET_DIR PIP_DISABLE_PIP_VERSION_CHECK=1
# The test must use only what it installs.
unset PYTHONPATH "${!IPFS_KIT_@}"

work=$(mktemp -d)
built_elsewhere=
clean_up() {
  rm -rf "$work"
  # pip builds its own checkout of HEAD into the same target directory. Cargo compares modification times, so it would
  # take that build for one of the uncommitted files here.
  [ -z "$built_elsewhere" ] || git -C "$root" diff -z --name-only HEAD | (cd "$root" && xargs -0r touch -c --)
}
trap clean_up EXIT

fail() { echo "FAILED: $*" >&2; exit 1; }

url="file://$root"
if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
  # Cargo cannot fetch from a shallow clone, so serve HEAD's files from a repository with one commit.
  git init --quiet "$work/repository"
  git archive HEAD | tar -x -C "$work/repository"
  git -C "$work/repository" add --all --force
  git -C "$work/repository" -c user.name=test -c user.email=test@example.invalid commit --quiet --no-gpg-sign -m HEAD
  url="file://$work/repository"
fi

# demo BINARY: runs the demo in a new directory that holds a few files.
demo() {
  local data
  data=$(mktemp -d -p "$work")
  mkdir "$data/notes"
  echo "hello" > "$data/hello.txt"
  seq 1 10000 > "$data/notes/numbers.txt"
  head -c 3000000 /dev/urandom > "$data/random.bin"
  (cd "$data" && "$1" demo)
}

install_with_cargo() {
  (cd "$work" && cargo install --locked --git "$url" ipfs-kit --root "$work/prefix")
  demo "$work/prefix/bin/ipfs-kit"
}

# The package's install.sh is not run here: as root, it would add a user and a service to this machine.
unpack_package() {
  local archive package="$work/package"
  archive=$(packaging/build-release.sh | sed -n 's/^\(dist\/[^:]*\.tar\.gz\): .*/\1/p')
  mkdir "$package"
  tar -xzf "$archive" -C "$package" --strip-components 1
  (cd "$package" && sha256sum --check --quiet --strict SHA256SUMS)
  grep -q '^libp2p v' "$package/THIRD-PARTY-NOTICES" || fail "the package has no third-party notices"
  demo "$package/bin/ipfs-kit"
  "$package/bin/ipfs-kit-wasm" </dev/null || fail "the package has no working WebAssembly executor"

  cmp simulations/scenario.schema.json "$package/simulations/scenario.schema.json"
  diff -r simulations/shipped "$package/simulations/shipped"
  (cd "$package" && bin/ipfs-kit-sim run simulations/shipped/leader-loss.yaml --seed 1 --report "$work/report.html")
  grep -q '"passed":true' "$work/report.html" || fail "the simulator wrote no report of a run that passed"
}

# Prints the `pip install` lines of the page's shell blocks.
documented_commands() { sed -n '/^```sh$/,/^```$/{/^pip install /p}' python/README.md; }

status=0

# install_with_pip PART DIRECTORY COMMANDS: runs the commands in the directory, in a new virtual environment.
install_with_pip() {
  local env="$work/$1" log="$work/$1.log" directory=$2 commands=$3
  [ -n "$commands" ] || fail "python/README.md has no commands for $1"
  (new_venv "$env") || {
    status=$?
    [ "$status" = 77 ] || exit "$status"
    return
  }

  (cd "$directory" && PATH="$env/bin:$PATH" PIP_LOG="$log" bash -euxc "$commands")
  # The project does not own these names on any index.
  if grep -i 'to search for versions of ipfskit' "$log"; then fail "pip looked up one of our packages on an index"; fi
  "$env/bin/pip" check

  local binary
  binary=$(cd "$work" && "$env/bin/python" -c 'import ipfs_kit.daemon, ipfs_kit_py; print(ipfs_kit.daemon.program())')
  [ "$binary" = "$(realpath "$env/bin/ipfs-kit")" ] || fail "the package uses $binary and not the binary from the wheel"
  "$binary-wasm" </dev/null || fail "the wheel has no working WebAssembly executor"
  demo "$binary"
}

for part in $parts; do
  printf '\n== %s (%s s)\n' "$part" "$SECONDS"
  case $part in
    cargo) install_with_cargo ;;
    package) unpack_package ;;
    pip-clone) install_with_pip "$part" "$root" "$(documented_commands | grep -vF 'git+URL')" ;;
    pip-git)
      built_elsewhere=yes
      commands=$(documented_commands | grep -F 'git+URL' || true)
      install_with_pip "$part" "$work" "${commands//git+URL/"git+$url"}"
      ;;
  esac
done
exit "$status"
