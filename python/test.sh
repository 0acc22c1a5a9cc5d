#!/usr/bin/env bash
# Builds the packages, installs them into a new virtual environment, and tests them there as their users would.
#
#   python/test.sh                   all three, with the program that packages carry
#   python/test.sh --program FILE    the same with an existing binary, and the native module from the test build
#
# Exits 77 where there is no Python of 3.10 or newer, or no index of packages.
set -euo pipefail
cd "$(dirname "$0")"

program=
[ "${1:-}" != --program ] || program=$(realpath "$2")

new_enough='import ensurepip, sys, venv; sys.exit(sys.version_info < (3, 10))'
python=
for name in python3 python3.14 python3.13 python3.12 python3.11 python3.10; do
  if command -v "$name" >/dev/null && "$name" -c "$new_enough" 2>/dev/null; then
    python=$name
    break
  fi
done
[ -n "$python" ] || { echo "SKIPPED: there is no Python of 3.10 or newer with venv here"; exit 77; }

# What `cargo test` leaves behind: ring's build script watches these, and all that depends on ring would be built again.
unset "${!CARGO_PKG_@}" "${!CARGO_MANIFEST_@}"
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$PWD/../target}"
work="$CARGO_TARGET_DIR/python"
tools="$work/tools" wheels="$work/wheels" env="$work/env"
export PIP_DISABLE_PIP_VERSION_CHECK=1
mkdir -p "$work"
[ -x "$tools/bin/python" ] || "$python" -m venv "$tools"
if ! timeout 60 "$tools/bin/python" -m pip download --quiet --no-deps --dest "$work/reached" fsspec 2>/dev/null; then
  echo "SKIPPED: no index of Python packages can be reached"
  exit 77
fi

# maturin selects one package, which changes the features of its dependencies, and would compile them all again. With
# this selection they are those of `cargo test --workspace`.
wheel_from_test_build() {
  local tree="$work/tree" version
  version=$("$program" --version)
  cargo build --quiet --workspace --lib --test python
  rm -rf "$tree" && mkdir "$tree"
  cp -r ipfs_kit README.md "$tree/"
  cp "$CARGO_TARGET_DIR/debug/libipfs_kit_native.so" "$tree/ipfs_kit/_native.abi3.so"
  sed -e 's/^requires = .*/requires = ["hatchling"]/' -e 's/^build-backend = .*/build-backend = "hatchling.build"/' \
    -e "s/^dynamic = .*/version = \"${version##* }\"/" pyproject.toml >"$tree/pyproject.toml"
  printf '[tool.hatch.build]\npackages = ["ipfs_kit"]\nignore-vcs = true\n' >>"$tree/pyproject.toml"
  "$tools/bin/python" -m build --quiet --wheel --no-isolation --outdir "$wheels" "$tree"
}

"$tools/bin/python" -m pip install --quiet 'maturin>=1.9,<2' 'hatchling>=1.26' build
rm -rf "$wheels" "$env"
if [ -n "$program" ]; then
  wheel_from_test_build
else
  "$tools/bin/maturin" build --quiet --release --out "$wheels"
  (cd node && "$tools/bin/maturin" build --quiet --release --out "$wheels")
fi
"$tools/bin/python" -m build --quiet --wheel --no-isolation --outdir "$wheels" compat

"$python" -m venv "$env"
"$env/bin/python" -m pip install --quiet "$wheels"/*.whl -r tests/requirements.txt
[ -z "$program" ] || export IPFS_KIT_PROGRAM="$program"
# Away from the sources, so that what is imported is what was installed.
cp -r tests pyproject.toml README.md ../docs/catalogue.md "$env/"
# IPFS_KIT_UPDATE=1 writes the snapshot of public names here, not to the copy.
export PYTHON_TESTS_SOURCE="$PWD/tests"
cd "$env"
exec bin/python -m pytest -q tests
