# shellcheck shell=bash
# Gives a test script a Python that has this clone's packages installed. Source it from bash, in place of
# tests/harness/lib.sh:
#
#   source python/env.sh
#   python_env "$program" dask 'zarr>=3'
#   run_cases "$@"
#
# python_env PROGRAM [PIP_ARGUMENT...] builds the wheels, installs them and the given packages in a virtual environment,
# and sets `python` to its interpreter. Versions are pinned in python/tests/constraints.txt.
#
#   PROGRAM           An ipfs-kit binary, which is exported as IPFS_KIT_PROGRAM. The native module then comes from the
#                     test build. If it is empty, both are release builds and the binary is installed as a wheel.
#   IPFS_KIT_NATIVE   With PROGRAM: a prebuilt native module (libipfs_kit_native.so). Cargo is then not used.
#
# PYTHON_TESTS_PREBUILT=1 says that the native module of the test build is up to date.
#
# There is one environment per clone and list of packages, under ${XDG_CACHE_HOME:-~/.cache}/ipfs-kit-peers/python. This
# clone's packages are replaced on every call. `python_new_env` takes the same arguments and starts from an empty one.
#
# Both exit 77 if there is no Python 3.15 or newer, or if packages have to be installed and no index is reachable.

source "$(dirname "${BASH_SOURCE[0]}")/../tests/harness/lib.sh"
_python_source=$repository/python
# A node reads every exported IPFS_KIT_ variable as a setting.
export -n IPFS_KIT_NATIVE

_python_hash() { sha256sum | cut -c 1-12; }

# PROGRAM TOOLS WORK: builds the wheel of ipfskit without maturin. maturin selects one package, which changes the
# features of its dependencies and compiles them all again. This selection has those of `cargo test --workspace`.
_python_wheel_from_test_build() {
  local tree=$3/tree native=${IPFS_KIT_NATIVE:-$CARGO_TARGET_DIR/debug/libipfs_kit_native.so} version
  version=$("$1" --version)
  [ -n "${IPFS_KIT_NATIVE:-}${PYTHON_TESTS_PREBUILT:-}" ] ||
    (cd "$_python_source" && cargo build --quiet --workspace --lib --tests)
  mkdir "$tree"
  cp -r "$_python_source/ipfs_kit" "$_python_source/README.md" "$tree/"
  cp --remove-destination "$native" "$tree/ipfs_kit/_native.abi3.so"
  sed -e 's/^requires = .*/requires = ["hatchling"]/' -e 's/^build-backend = .*/build-backend = "hatchling.build"/' \
    -e "s/^dynamic = .*/version = \"${version##* }\"/" "$_python_source/pyproject.toml" >"$tree/pyproject.toml"
  printf '[tool.hatch.build]\npackages = ["ipfs_kit"]\nignore-vcs = true\n' >>"$tree/pyproject.toml"
  "$2/bin/python" -m build --quiet --wheel --no-isolation --outdir "$3/wheels" "$tree"
}

# PROGRAM TOOLS WORK: writes the wheels to WORK/wheels.
_python_wheels() {
  # `cargo test` sets these. ring's build script watches them, so all that depends on ring would be built again.
  unset "${!CARGO_PKG_@}" "${!CARGO_MANIFEST_@}"
  export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$_python_source/../target}
  if [ -n "$1" ]; then
    _python_wheel_from_test_build "$@"
  else
    (cd "$_python_source" && "$2/bin/maturin" build --quiet --release --out "$3/wheels")
    PATH="$2/bin:$PATH" "$2/bin/python" -m build --quiet --wheel --no-isolation --outdir "$3/wheels" "$_python_source/node"
  fi
  "$2/bin/python" -m build --quiet --wheel --no-isolation --outdir "$3/wheels" "$_python_source/compat"
}

# reuse|new PROGRAM PIP_ARGUMENT...
_python_install() {
  local cache=$peers_cache/python binary=${2:+$(realpath "$2")} key
  local pins=$_python_source/tests/constraints.txt tools work
  tools=$cache/tools-$(_python_hash <"$pins")
  key=$(echo "$_python_source $1 ${2:+test build} ${*:3}" | cat - "$_python_source/pyproject.toml" "$pins" | _python_hash)
  [ "$1" = reuse ] || key=new-$(echo "$_python_source" | _python_hash)
  work=$cache/$key
  mkdir -p "$work"
  (
    export PIP_DISABLE_PIP_VERSION_CHECK=1
    exec 9>"$work/lock"
    flock 9
    need_venv "$tools" -c "$pins" maturin hatchling wheel build
    rm -rf "$work/tree" "$work/wheels"
    _python_wheels "$binary" "$tools" "$work"
    [ "$1" = reuse ] || rm -rf "$work/env"
    [ ! -e "$work/env/installed" ] || ! is_supported_python "$work/env/bin/python" ||
      "$work/env/bin/python" -m pip install --quiet --force-reinstall --no-deps "$work"/wheels/*.whl
    need_venv "$work/env" -c "$pins" "$work"/wheels/*.whl "${@:3}"
  )
  python=$work/env/bin/python
  [ -z "$binary" ] || export IPFS_KIT_PROGRAM=$binary
  [ -z "$binary" ] || [ -n "${IPFS_KIT_NATIVE:-}" ] || export PYTHON_TESTS_WORKSPACE_BUILD=1
}

python_env() { _python_install reuse "$@"; }

python_new_env() { _python_install new "$@"; }
