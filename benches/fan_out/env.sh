# shellcheck shell=bash
# Installs Ray and Dask, and exports their interpreter as FAN_OUT_PYTHON. Source it after tests/harness/lib.sh.
#
# Ray has no build for Python 3.15, so both run on the version in .python-version, which comes from conda-forge.

_fan_out_install() { # DIRECTORY PYTHON_VERSION PACKAGE...
  from_conda_forge "$1" "python=$2" pip
  "$1/bin/python" -m pip install --quiet --disable-pip-version-check --root-user-action ignore "${@:3}"
}

_fan_out_env() {
  local ray=2.61.0 dask=2026.11.0 version directory
  version=$(<"$repository/benches/fan_out/.python-version")
  directory=$peers_cache/ray-$ray-dask-$dask-python-$version
  install_once "$directory" _fan_out_install "$version" "ray==$ray" "dask[distributed]==$dask"
  export FAN_OUT_PYTHON=$directory/bin/python
}

_fan_out_env
