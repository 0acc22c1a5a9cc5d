# Timed steps and background steps, for .ci/run.

step_began=$SECONDS
step_name=
step() {
  [ -z "$step_name" ] || printf -- '-- %s took %s s\n' "$step_name" "$((SECONDS - step_began))"
  step_name=$1 step_began=$SECONDS
  printf '\n== %s (%s s)\n' "$1" "$SECONDS"
}

# Runs a script that exits with 77, and says why, on a machine that can't run it.
may_skip() { "$@" || [ $? = 77 ]; }

logs=$(mktemp -d)
names=() groups=()
clean_up() {
  for group in "${groups[@]}"; do kill -- "-$group" 2>/dev/null || true; done
  rm -rf "$logs"
}
trap clean_up EXIT

# background NAME COMMAND...: starts a step at the lowest priority, so that it uses the CPU time that tests leave idle.
background() {
  set -m
  (renice -n 19 -p "$BASHPID" >/dev/null && "${@:2}") >"$logs/${#names[@]}" 2>&1 </dev/null &
  set +m
  names+=("$1") groups+=($!)
}

# Waits for the background steps, and shows what each has printed.
await_background() {
  for number in "${!names[@]}"; do
    step "${names[number]}"
    wait "${groups[number]}" || { cat "$logs/$number"; exit 1; }
    grep -vE '^ *(Compiling|Checking|Download)' "$logs/$number" || true
  done
  names=() groups=()
}
