# Timed steps, background steps and the list of skips, for .ci/run.

step_began=$SECONDS
step_name=
step() {
  [ -z "$step_name" ] || printf -- '-- %s took %s s\n' "$step_name" "$((SECONDS - step_began))"
  step_name=$1 step_began=$SECONDS
  printf '\n== %s (%s s)\n' "$1" "$SECONDS"
}

logs=$(mktemp -d)
export TEST_SKIPS_FILE=$logs/skips
touch "$TEST_SKIPS_FILE"

# Runs a script that reports to .ci/skip and exits with 77 on a machine that can't run it.
may_skip() {
  local status=0 own
  # Concurrent steps report skips too.
  own=$(mktemp -p "$logs")
  TEST_SKIPS_FILE=$own "$@" || status=$?
  cat "$own" >>"$TEST_SKIPS_FILE"
  [ "$status" = 77 ] || return "$status"
  [ -s "$own" ] || .ci/skip "$1" "exited with 77 without a reason"
}

# Fails like .ci/skip, in case a test has ignored that script's status.
list_skips() {
  printf '\n== skips\n'
  [ -s "$TEST_SKIPS_FILE" ] || echo "nothing was skipped"
  sort -u "$TEST_SKIPS_FILE"
  [ "${CI:-}" != true ] || ! grep -q '^SKIPPED (undeclared)' "$TEST_SKIPS_FILE"
}

names=() groups=()
clean_up() {
  local status=$?
  for group in "${groups[@]}"; do kill -- "-$group" 2>/dev/null || true; done
  list_skips || status=1
  rm -rf "$logs"
  exit "$status"
}
trap clean_up EXIT

# concurrently NAME COMMAND...: starts a step that await_background waits for.
concurrently() {
  set -m
  ("${@:2}") >"$logs/${#names[@]}" 2>&1 </dev/null &
  set +m
  names+=("$1") groups+=($!)
}

at_lowest_priority() { renice -n 19 -p "$BASHPID" >/dev/null && "$@"; }

# background NAME COMMAND...: the same, using only the CPU time that tests leave idle.
background() { concurrently "$1" at_lowest_priority "${@:2}"; }

# Waits for the background steps, and shows what each has printed.
await_background() {
  for number in "${!names[@]}"; do
    step "${names[number]}"
    wait "${groups[number]}" || { cat "$logs/$number"; exit 1; }
    grep -vE '^ *(Compiling|Checking|Download)' "$logs/$number" || true
  done
  names=() groups=()
}
