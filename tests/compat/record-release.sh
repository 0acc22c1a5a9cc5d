#!/usr/bin/env bash
# Records the data directories of a release for tests/program/releases.rs. Run it once for each release.
#
# Usage: tests/compat/record-release.sh BINARY NAME NET
#
# BINARY is the release's own. NET is the first three parts of loopback addresses that no other test uses, such as
# 127.37.1: members keep their addresses. The archive releases/NAME.tar.gz holds
#
#   standalone/ master/ worker/   data directories; their keys and tokens protect nothing else
#   content/                      what was added
#   answers.json                  a stream of commands, each with what the release printed for it
#
# and from the first release with remotes on, for which this script needs curl and Python,
#
#   claims.json                   a stream of the claims that were made through each API
#   texts.json                    a stream of commands that read content, each with what it must print
#   NODE-alice.token              the tokens of a named user
#   bucket/ bucket.addr           the objects of the remotes, and the address at which the nodes expect them
set -euo pipefail
kit=$(realpath "$1") name=$2 net=$3
here=$(realpath "$(dirname "$0")")
archive=$here/releases/$name.tar.gz
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$work"' EXIT
cd "$work"

on() { "$kit" --folder "$1" "${@:2}"; }
has() { "$kit" "$@" --help >/dev/null 2>&1; }

up() {
  "$kit" --folder "$1" up >"$1.log" 2>&1 &
  for _ in $(seq 300); do
    if on "$1" pin ls >/dev/null 2>&1; then return; fi
    sleep 0.2
  done
  cat "$1.log" >&2
  exit 1
}

# record COMPARE NODE ARGUMENT...: later releases must print the same `values`, or at least the same `fields`.
record() {
  local output
  output=$(on "$2" --output json "${@:3}")
  printf '{"compare":"%s","node":"%s","command":"%s","output":%s}\n' "$1" "$2" "${*:3}" "$output" >>answers.json
}

mkdir -p content/tree/deep
echo "a small file" >content/small.txt
yes "a file of several blocks" | head -c 2500000 >content/tree/large.txt || true
printf 'a,b\n1,2\n' >content/tree/deep/table.csv
echo "removed again" >removed.txt

fill() {
  small=$(on "$1" -q add --name small.txt "${@:2}" content/small.txt)
  tree=$(on "$1" -q add --name tree "${@:2}" content/tree)
  on "$1" -q pin rm "$(on "$1" -q add "${@:2}" removed.txt)" >/dev/null
}

record_content() {
  record values "$1" pin ls
  # The first release computed wrong sizes for these two.
  record fields "$1" pin status "$tree"
  record fields "$1" ls "$tree"
  record values "$1" dag stat "$tree"
  record fields "$1" status
  record fields "$1" store stat
}

more=()
if has remote; then source "$here/record-features.sh"; fi

on standalone init --name standalone --storage-max 2GiB >/dev/null
up standalone
fill standalone
if has remote; then fill_features standalone; fi
record_content standalone
record fields standalone version

on master --api 127.0.0.1:0 init --role master --name master --listen "$net.1:4701" --advertise "$net.1:4701" >/dev/null
up master
on master -q cluster token create --role worker >token
on worker --api 127.0.0.1:0 init --join "$(cat token)" --role worker --name worker --zone rack1 \
  --listen "$net.2:4701" --advertise "$net.2:4701" >/dev/null
up worker
fill worker --replicas 2
on master pin add "$small" --name small.txt --replicas 2 --meta kind=note >/dev/null
if has remote; then fill_features master; fi
if has task; then
  # The log so far becomes a checkpoint, so that both are read.
  on master cluster config set members.repair_grace 5m >/dev/null
  on master pin add "$small" --name second-claim --replicas 1 >/dev/null
  # It waits for a label that nobody has: a finished task would be forgotten a week after this recording.
  task=$(on master -q task run analyze --input "$small" --name waiting --label absent)
  on master index flush >/dev/null
  on master cluster raft snapshot >/dev/null
  if has remote; then claim_through_each_api master operator late; fi
  on master cluster config set pins.replicas_max 4 >/dev/null
  record values master cluster config get
  record values master cluster config history
  record values master task show "$task"
  record values master pin status "$small"
fi
record_content master
record values master index find tree
record fields master node ls
record fields worker status
record fields worker actors

kill $(jobs -p)
wait
mkdir -p "$(dirname "$archive")"
tar --sort=name --owner=0 --group=0 --numeric-owner --exclude='*.sock' --exclude='*/*.addr' \
  -c standalone master worker content answers.json "${more[@]}" | gzip -9n >"$archive"
ls -l "$archive"
