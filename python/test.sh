#!/usr/bin/env bash
# Builds the packages, installs them into a new virtual environment, and tests them there as their users would.
#
#   python/test.sh [PYTEST_ARGUMENT...]                  all three packages, from release builds
#   python/test.sh --program FILE [PYTEST_ARGUMENT...]   with an existing binary, and the native module of the test build
#
# Exits 77 if there is no Python 3.15 or newer, or no package index. python/env.sh describes the environment.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/env.sh"

program=
if [ "${1:-}" = --program ]; then
  program=$2
  shift 2
fi
python_new_env "$program" -r "$here/tests/requirements.txt"

# Away from the sources, so that what is imported is what was installed.
cd "$(dirname "$python")/.."
cp -r "$here"/{tests,pyproject.toml,README.md,../docs/guides/catalogue.md} .
# Tests find the clone here. IPFS_KIT_UPDATE=1 writes generated files to it, not to the copy.
export PYTHON_TESTS_SOURCE="$here/tests"
run_pytest "$@"
