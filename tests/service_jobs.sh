#!/usr/bin/env bash
# Runs jobs under the packaged systemd unit on a clean Debian system: WebAssembly with the unit as installed, then
# multiprocessing, DuckDB, Node.js and Java with programs.conf. Also checks that an upgrade and restart use no retry.
#
# Usage: tests/service_jobs.sh [--without-drop-in] [PACKAGE.tar.gz]
#
# Without a package, packaging/build-release.sh builds one. With --without-drop-in, multiprocessing must fail.
# Needs root, debootstrap, iproute2 and pip. The Debian system is cached in /var/tmp.
set -euo pipefail
cd "$(dirname "$0")/.."

drop_in=yes
if [ "${1:-}" = --without-drop-in ]; then
  drop_in=no
  shift
fi
source tests/containers.sh

debian_packages=(python3 nodejs openjdk-17-jre-headless wabt)
duckdb=duckdb==2.0.1
minimal=$base
base=/var/tmp/ipfs-kit-jobs-base
contents="${debian_packages[*]} $duckdb"
if [ "$(cat "$base/complete" 2>/dev/null)" != "$contents" ]; then
  say "$contents in $base"
  rm -rf "$base"
  mkdir "$base"
  cp -a "$minimal/system" "$base"
  cp /etc/hosts /etc/resolv.conf "$base/system/etc"
  # Java's installation needs /proc.
  DEBIAN_FRONTEND=noninteractive unshare --pid --fork --root "$base/system" --mount-proc sh -c \
    'apt-get update && apt-get install --yes --no-install-recommends "$@" && apt-get clean' sh "${debian_packages[@]}" \
    >"$base.log" 2>&1 || fail "apt-get failed; see $base.log"
  python3 -m pip install --python-version 3.11 --only-binary :all: --target "$base/system/opt/duckdb" "$duckdb" \
    >>"$base.log" 2>&1 || fail "pip failed; see $base.log"
  echo "$contents" >"$base/complete"
fi

passed=0 failed=0
# check NAME COMMAND...: counts the outcome, and shows the output of a failure.
check() {
  if "${@:2}" >"$work/out" 2>&1; then
    echo "ok      $1"
    passed=$((passed + 1))
  else
    echo "FAILED  $1"
    tail -n 20 "$work/out" | sed 's/^/    /'
    failed=$((failed + 1))
  fi
}

kit() { on jobs timeout 90 runuser -u ipfs-kit -- ipfs-kit --folder /var/lib/ipfs-kit "$@"; }

# succeeds TASK TEXT: waits until the task has succeeded, and looks for the text in its log.
succeeds() {
  local status=0 log
  kit task result "$1" || status=$?
  log=$(kit task logs "$1")
  echo "$log"
  [ "$status" -eq 0 ] && [[ $log == *"$2"* ]]
}

submit() { kit -q task run --retries 0 "$@"; }

# shell_prints TEXT SCRIPT
shell_prints() { succeeds "$(submit exec sh -- -c "$2")" "$1"; }

wasm_runs() { succeeds "$(submit wasm "$module" "$1")" "hello from wasm"; }

# Prints the process IDs of the service's `sleep` commands.
sleepers() { pgrep --ns "${first_process[jobs]}" --nslist pid --exact sleep; }

# The job waits for a file that appears only at the end, so every restart interrupts it. There are several, because a
# signal that wrongly reaches the job races with the node's shutdown.
restart_uses_no_retry() {
  local task
  task=$(submit exec sh -- -c 'until [ -e /opt/restarted ]; do sleep 1; done; echo finished') || return
  on jobs sh -c 'ipfs-kit-*/install.sh' || return
  for _ in {1..10}; do
    until_true 30 sleepers >/dev/null || { kit task items "$task"; return 1; }
    # reset-failed clears the unit's start limit.
    on jobs sh -c 'systemctl reset-failed ipfs-kit && systemctl restart ipfs-kit' || return
  done
  on jobs touch /opt/restarted && succeeds "$task" finished
}

uninstalls() { on jobs /usr/local/share/ipfs-kit/uninstall.sh && ! on jobs ls -A /usr/local/bin | grep .; }

say "the unit as installed"
echo 127.0.0.1 localhost jobs >"$work/hosts"
address[jobs]=10.77.0.11
boot jobs
on jobs sh -c 'tar -xzf ipfs-kit-*.tar.gz && ipfs-kit-*/install.sh' >/dev/null
kit init --role master --name jobs --listen 127.0.0.1:14701 --advertise 127.0.0.1:14701 >/dev/null
on jobs systemctl start ipfs-kit || fail "the node does not start: $(on jobs journalctl --lines 20 --unit ipfs-kit)"
cat >"$work/jobs/system/srv/hello.wat" <<'END'
(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  ;; One iovec (offset 8, length 16), followed by its text.
  (data (i32.const 0) "\08\00\00\00\10\00\00\00hello from wasm\n")
  (func (export "_start") (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 32)))))
END
on jobs wat2wasm hello.wat
module=$(kit -q add --replicas 1 hello.wasm)
check "WebAssembly" wasm_runs installed

say "native programs"
overrides=/etc/systemd/system/ipfs-kit.service.d
install -D -m 0644 /dev/stdin "$work/jobs/system$overrides/settings.conf" <<'END'
[Service]
Environment=IPFS_KIT_TASKS_PROGRAMS=/bin/sh
Environment=IPFS_KIT_TASKS_READABLE=/opt,/proc,/sys/fs/cgroup,/etc/java-17-openjdk
END
[ "$drop_in" = no ] || on jobs install -D -m 0644 -t "$overrides" /usr/local/share/ipfs-kit/programs.conf
on jobs sh -c 'systemctl daemon-reload && systemctl restart ipfs-kit'
check "multiprocessing" shell_prints '[1, 2]' \
  'python3 -c "import multiprocessing; print(multiprocessing.Pool(2).map(abs, [-1, -2]))"'
check "DuckDB" shell_prints '[(42,)]' \
  'PYTHONPATH=/opt/duckdb python3 -c "import duckdb; print(duckdb.sql(\"select 6 * 7\").fetchall())"'
check "Node.js" shell_prints 49999995000000 'node -e "let s = 0; for (let i = 0; i < 1e7; i++) s += i; console.log(s)"'
check "Java" shell_prints 'mixed mode' 'java -version'
check "a job cannot read the data directory" shell_prints 'Permission denied' '! cat /var/lib/ipfs-kit/version'
check "a job cannot create namespaces" shell_prints 'Operation not permitted' '! unshare --user true'

say "upgrade and uninstall"
check "a restart uses no retry" restart_uses_no_retry
# A different argument prevents reuse of the first result.
check "WebAssembly after the upgrade" wasm_runs upgraded
check "uninstalling removes every binary" uninstalls

printf '\n%s passed, %s failed\n' "$passed" "$failed"
[ "$failed" -eq 0 ]
