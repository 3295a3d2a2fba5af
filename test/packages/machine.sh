#!/usr/bin/env bash
#
# machine.sh ROOT DIRECTORY
#	Boots the Debian in ROOT with its systemd, in new namespaces, until that process is killed.
#	Needs root.  The network is the caller's, which should be a private one.
#
# Changes go into DIRECTORY, where "console" is systemd's log and "pid" names the process for nsenter.
# If DIRECTORY/../store exists, the machines share it as /srv/store.
# The machine has a cgroup and terminals of its own but no devices, and /proc/sys and /sys are read-only.
# With MACHINE_OWNS_NETWORK, it can change the addresses of that network, as keepalived does.
#
set -euo pipefail
base=$1 directory=$2
root=$directory/root
umask 022

enter_root() {
	local device
	# A clone renames directories, which those of a lower layer allow only with redirect_dir.
	mount -t overlay -o "lowerdir=$base,upperdir=$directory/changes,workdir=$directory/work,redirect_dir=on" overlay "$root"
	mount -t proc proc "$root/proc"
	mount --bind -o ro "$root/proc/sys" "$root/proc/sys"
	mount -t sysfs -o ro sysfs "$root/sys"
	mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
	mount -t tmpfs -o mode=0755 tmpfs "$root/dev"
	for device in null zero full random urandom tty; do
		touch "$root/dev/$device"
		mount --bind /dev/$device "$root/dev/$device"
	done
	mkdir "$root/dev/pts"
	mount -t devpts -o newinstance,gid=5,mode=0620,ptmxmode=0666 devpts "$root/dev/pts"
	ln -s pts/ptmx "$root/dev/ptmx"
	touch "$root/dev/console" "$directory/console"
	mount --bind "$directory/console" "$root/dev/console"
	[ ! -d "$directory/../store" ] || { mkdir "$root/srv/store"; mount --bind "$directory/../store" "$root/srv/store"; }
	cd "$root"
	pivot_root . mnt
	hash -r
	umount -l /mnt
}

if [ $$ = 1 ]; then
	enter_root
	dropped=-sys_time,-sys_module,-sys_rawio,-sys_boot,-mknod,-syslog,-audit_control,-audit_read
	[ -n "${MACHINE_OWNS_NETWORK:-}" ] || dropped+=,-net_admin
	exec setpriv --bounding-set "$dropped" \
		env -i container=other /lib/systemd/systemd --unit=multi-user.target --log-target=console
fi

mkdir -p "$directory"/{root,changes,work}
cgroup=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)$(sed -n 's/^0:://p' /proc/self/cgroup)
cgroup=$(mktemp -d "$cgroup/quantadb-test.XXXXXX")
trap 'find "$cgroup" -depth -type d -delete; rm -f "$directory/pid"' EXIT
(
	echo 0 >"$cgroup/cgroup.procs"
	exec unshare --cgroup --mount --pid --uts --ipc --fork --kill-child bash "$0" "$@"
) &
until pgrep -P $! -x systemd >"$directory/pid"; do
	kill -0 $!
	sleep 0.1
done
wait $! || true
