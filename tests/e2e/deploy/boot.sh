#!/usr/bin/env bash
# Runs systemd as the first process of new namespaces, with the programs installed, until standard input ends.
# It sees none of this machine's units, and its changes to /etc, /usr/bin and /run stay private.
# Usage: boot.sh PROGRAMS ETC. The folder ETC is laid over /etc, and has the units in systemd/test.
set -euo pipefail
programs=$1 etc=$2

if [ $$ -ne 1 ]; then
  # systemd takes over the control group that it starts in.
  group=$(findmnt --first-only --noheadings --types cgroup2 --output TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/hooks-test-$$
  mkdir "$group"
  (
    echo $BASHPID > "$group/cgroup.procs"
    exec unshare --pid --kill-child --mount-proc --cgroup --ipc --uts "$0" "$@"
  ) &
  disown
  stop() {
    kill -KILL $! || true
    until grep -qx 'populated 0' "$group/cgroup.events"; do sleep 0.1; done
    find "$group" -depth -type d -delete
  }
  trap stop EXIT
  echo $!
  read -r || exit 0
fi

mount --bind -o ro /proc/sys /proc/sys
mount -o remount,bind,ro /sys
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs -o mode=755 none /run
mkdir /run/bin
install "$programs"/{hooksctl,hooks-{ingest,subscribe,push-worker,inspector}} /run/bin
cp -a "$etc" /run/etc
systemd-id128 new > /run/etc/machine-id
mount -t overlay -o lowerdir=/run/bin:/usr/bin none /usr/bin
mount -t overlay -o lowerdir=/run/etc:/etc none /etc
mount -t tmpfs none /tmp
mount -t tmpfs none /var/tmp
[ ! -e /dev/console ] || mount --bind /dev/null /dev/console
# For LoadCredential. `unshare` has already detached these mounts from the machine's.
mount --make-rshared /
exec env -i container=hooks-test SYSTEMD_UNIT_PATH=/etc/systemd/test SYSTEMD_GENERATOR_PATH=/nonexistent \
  /lib/systemd/systemd --unit=sysinit.target
