#!/usr/bin/env bash
# Hunts planted bugs in the built-in story, and prints a table of what it took. Fails unless each is found and shrunk to
# at most 5 faults.
#
#   simulations/hunt-bugs.sh SIM [BUG..]    by default every bug
set -euo pipefail
sim=${1:?usage: simulations/hunt-bugs.sh SIM [BUG..]}
bugs=${*:2}
bugs=${bugs:-$("$sim" hunt -h | tr -s '\n ' ' ' | sed 's/.*possible values: \([^]]*\)].*/\1/; s/,//g')}
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT

# The first number of this name that follows a key of the result.
number() { sed -n "s/.*\"$1\":{\"$2\":\([0-9]*\).*/\1/p" "$directory/result"; }

status=0
echo "| Bug | Violation | Seeds | Faults before | Faults after |"
echo "|---|---|---|---|---|"
for bug in $bugs; do
  "$sim" hunt --disable "$bug" --seeds "${SEEDS:-200}" --shrink-runs "${SHRINK_RUNS:-300}" --json \
    --out "$directory/$bug.yaml" >"$directory/result" 2>"$directory/progress" || true
  after=$(number after faults)
  if [ -z "$after" ]; then
    echo "| $bug | NOT FOUND: $(tail -n 1 "$directory/progress") | | | |"
    status=1
    continue
  fi
  violation=$(sed 's/.*"violations":\[{"id":"\([^"]*\)".*/\1/' "$directory/result")
  seeds=$(sed 's/^{"seeds_played":\([0-9]*\).*/\1/' "$directory/result")
  echo "| $bug | $violation | $seeds | $(number before faults) | $after |"
  [ "$after" -le 5 ] || status=1
done
exit "$status"
