#!/usr/bin/env bash
# Runs docs/guides/install.md, docs/guides/machines.md and docs/guides/monitoring.md on clean Debian systems. Each machine in those pages
# is a container with systemd as PID 1 and its own address on a local bridge. Every code block whose fence names a
# machine is run on that machine, unchanged.
#
# Usage: tests/operate.sh [PACKAGE.tar.gz]        without one, packaging/build-release.sh makes it
#
# Needs root, debootstrap and iproute2, and some minutes; the Debian base is kept in /var/tmp for the next
# run. Not part of the ordinary tests. Ends with "1 passed, 0 failed" and status 0, or with the block that failed.
set -euo pipefail
cd "$(dirname "$0")/.."

source tests/containers.sh

# Extracts the blocks into files named NUMBER.MACHINE. Blocks for `every` machine run when it boots, the others in
# order. install.md comes last because its only machine-specific blocks uninstall the package.
mkdir "$work/blocks"
awk -v folder="$work/blocks" '
  /^```sh [a-z0-9]+$/ { file = sprintf("%s/%03d.%s", folder, ++count, $2); next }
  /^```$/ { file = "" }
  file { print > file }
' docs/guides/machines.md docs/guides/monitoring.md docs/guides/install.md

token=
run_block() {
  local machine=$1 block=$2 out=$work/out
  sed "s/\bTOKEN\b/$token/" "$block" >"$work/$machine/system/srv/block"
  printf '%s\n' "[$machine]" "$(cat "$block")"
  local login='[ ! -e /etc/profile.d/ipfs-kit.sh ] || . /etc/profile.d/ipfs-kit.sh; . /srv/block'
  if ! on "$machine" bash -eu -c "$login" >"$out" 2>&1; then
    cat "$out"
    on "$machine" systemctl status --no-pager --full --lines 30 ipfs-kit || true
    on "$machine" journalctl --sync || true
    on "$machine" journalctl --no-pager --lines 30 --unit ipfs-kit || true
    tail -n 20 "$work/$machine/console"
    fail "this block failed on $machine"
  fi
  token=$(grep -o '^ipfskit1[a-z2-7]*$' "$out" | tail -n 1 || true)
  sed -e 's/ipfskit1[a-z2-7]*/ipfskit1…/' -e 's/^/    /' "$out" | tail -n 25
}

# Every machine knows every name in the pages before the first of them asks for it.
echo 127.0.0.1 localhost >"$work/hosts"
host=10
for block in "$work"/blocks/*; do
  machine=${block##*.}
  if [ "$machine" != every ] && [ -z "${address[$machine]:-}" ]; then
    host=$((host + 1))
    address[$machine]=10.77.0.$host
    echo "${address[$machine]} $machine.example" >>"$work/hosts"
  fi
done

count=0
for block in "$work"/blocks/*; do
  machine=${block##*.}
  [ "$machine" != every ] || continue
  if [ -z "${first_process[$machine]:-}" ]; then
    say "machine $machine"
    boot "$machine"
    kept=$token
    for first in "$work"/blocks/*.every; do
      run_block "$machine" "$first"
    done
    token=$kept
  fi
  run_block "$machine" "$block"
  count=$((count + 1))
done

say "what must be so"
# The package installs without a Rust toolchain: the machines have none.
on m1 bash -c '! command -v cargo && ! command -v rustc'
on m1 systemctl is-active ipfs-kit
complaints=$(on m1 systemd-analyze verify --man=no ipfs-kit.service 2>&1)
[ -z "$complaints" ] || fail "systemd-analyze verify: $complaints"
score=$(on m1 systemd-analyze security --no-pager ipfs-kit.service | tail -n 1)
echo "$score"
[ ! -e "$work/w1/system/usr/local/bin/ipfs-kit" ] || fail "uninstalling left the program"
[ ! -e "$work/w1/system/var/lib/ipfs-kit" ] || fail "--purge left the folder"
[ -e "$work/w2/system/var/lib/ipfs-kit/identity.key" ] || fail "uninstalling took the keys"
# A restart fails nobody who uses another machine.
on m1 bash -c '. /etc/profile.d/ipfs-kit.sh
  for ((n = 0; ; n++)); do
    [ ! -e /srv/enough ] || break
    echo "$n" >/srv/load
    ipfs-kit add --replicas 1 /srv/load >/dev/null || echo "add $n failed"
  done
  echo "$n" >/srv/enough' >"$work/load" 2>&1 &
load=$!
for machine in m2 m3 m2 m3; do
  began=$(date +%s%3N)
  on "$machine" systemctl restart ipfs-kit
  echo "$machine was away for $(($(date +%s%3N) - began)) ms"
  sleep 1
done
on m1 touch /srv/enough
wait "$load"
! grep failed "$work/load" || fail "requests failed while others restarted"
echo "$(on m1 cat /srv/enough) files were added meanwhile, none failed"
# An error that no restart mends is not tried again.
on m3 systemctl stop ipfs-kit
chmod 644 "$work/m3/system/var/lib/ipfs-kit/identity.key"
on m3 systemctl start ipfs-kit && fail "secrets that are open to others were accepted"
[ "$(on m3 systemctl show --property NRestarts --value ipfs-kit)" = 0 ] || fail "it was started again"
chmod 600 "$work/m3/system/var/lib/ipfs-kit/identity.key"
# A node that is killed comes back by itself.
# Manual starts count towards the unit's start limit, which those above would use up.
on m3 systemctl reset-failed ipfs-kit
on m3 systemctl start ipfs-kit
on m3 systemctl kill --kill-who=main --signal=KILL ipfs-kit
came_back() {
  [ "$(on m3 systemctl show --property NRestarts --value ipfs-kit)" = 1 ] \
    && on m3 systemctl is-active --quiet ipfs-kit
}
until_true 60 came_back || fail "a killed node did not come back"

printf '\n%s blocks on %s machines in %s s\n1 passed, 0 failed\n' "$count" "${#first_process[@]}" "$SECONDS"
