# shellcheck shell=bash
# Debian containers with systemd as PID 1, for tests of the release package. Source it from the root of the clone.
#
# It sets `package` to the script's first argument, or builds the package if there is none. Before `boot MACHINE`, set
# `address[MACHINE]` and write `$work/hosts`. Machines start from `$base/system`, and are removed on exit.

say() { printf '\n== %s (%ss)\n' "$1" "$SECONDS"; }
fail() {
  printf '%s: %s\n' "${0##*/}" "$1" >&2
  exit 1
}
[ "$(id -u)" -eq 0 ] || fail "this needs root"
for tool in debootstrap ip unshare nsenter; do
  command -v "$tool" >/dev/null || fail "$tool is missing (debootstrap, iproute2, util-linux)"
done

package=${1:-}
if [ -z "$package" ]; then
  say "the package"
  package=$(packaging/build-release.sh | tee /dev/stderr | sed -n 's/^\(dist\/[^:]*\.tar\.gz\): .*/\1/p')
fi
[ -e "$package.sha256" ] || fail "$package.sha256 is missing"

base=/var/tmp/ipfs-kit-operate-base
if [ ! -e "$base/complete" ]; then
  say "a Debian base in $base"
  rm -rf "$base"
  debootstrap --variant=minbase --include=systemd,nftables,curl,ca-certificates bookworm "$base/system" \
    >"$base.log" 2>&1 || fail "debootstrap failed; see $base.log"
  touch "$base/complete"
fi

work=$(mktemp -d)
bridge=ipfskit$$
declare -A first_process address
cleanup() {
  for machine in "${!first_process[@]}"; do
    kill -KILL "${first_process[$machine]}" 2>/dev/null || true
  done
  wait
  ip link del "$bridge" 2>/dev/null || true
  for root in "$work"/*/system; do
    umount --recursive --lazy "$root" 2>/dev/null || true
  done
  rm -rf "$work"
}
trap cleanup EXIT
ip link add "$bridge" type bridge
ip link set "$bridge" up

# Prepares what a container manager prepares, and becomes the machine's first process.
cat >"$work/boot" <<'BOOT'
set -eu
root=$1 name=$2
mount -t proc proc "$root/proc"
mount -t sysfs sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs tmpfs "$root/run"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
for node in null zero full random urandom tty; do
  touch "$root/dev/$node"
  mount --bind "/dev/$node" "$root/dev/$node"
done
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
mount -t tmpfs tmpfs "$root/dev/shm"
ln -s pts/ptmx "$root/dev/ptmx"
hostname "$name"
ip link set lo up
# Not chroot: the service's own mounts need a root that is one.
cd "$root"
pivot_root . mnt
exec env -i container=other PATH=/usr/sbin:/usr/bin:/sbin:/bin chroot . /bin/sh -c '
  umount --lazy /mnt
  exec /lib/systemd/systemd --log-target=console --log-level=warning --unit=multi-user.target'
BOOT

# Waits, at most so many seconds, until a command succeeds.
until_true() {
  local end=$((SECONDS + $1))
  shift
  until "$@"; do
    [ "$SECONDS" -lt "$end" ] || return 1
    sleep 0.2
  done
}

# Runs a script on a machine, in a login-like shell that stops at the first failure.
on() {
  local machine=$1
  shift
  nsenter --target "${first_process[$machine]}" --all --root env -i --chdir=/srv HOME=/srv \
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"
}

is_up() { on "$1" systemctl is-system-running 2>/dev/null | grep -qE 'running|degraded'; }

boot() {
  local machine=$1
  mkdir -p "$work/$machine"/{upper,scratch,system}
  mount -t overlay overlay "$work/$machine/system" \
    -o "lowerdir=$base/system,upperdir=$work/$machine/upper,workdir=$work/$machine/scratch"
  cp "$work/hosts" "$work/$machine/system/etc/hosts"
  cp "$package" "$package.sha256" "$work/$machine/system/srv/"
  unshare --pid --mount --net --uts --ipc --cgroup --fork --kill-child \
    bash "$work/boot" "$work/$machine/system" "$machine" >"$work/$machine/console" 2>&1 &
  local outer=$!
  until_true 10 pgrep --parent "$outer" >/dev/null || fail "$machine does not start"
  first_process[$machine]=$(pgrep --parent "$outer")
  local end=v-$machine
  ip link add "$end" type veth peer name eth0 netns "${first_process[$machine]}"
  ip link set "$end" master "$bridge" up
  nsenter --target "${first_process[$machine]}" --net ip address add "${address[$machine]}/24" dev eth0
  nsenter --target "${first_process[$machine]}" --net ip link set eth0 up
  until_true 60 is_up "$machine" || fail "$machine does not boot: $(tail -n 5 "$work/$machine/console")"
}
