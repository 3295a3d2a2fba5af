#!/usr/bin/env bash
#
# boot_systemd.sh DIRECTORY
#	Runs the machine's systemd as process 1 of new namespaces, until that process is killed.
#	Needs root.  The network is the caller's, which should be a private one.
#
# systemd sees no unit of the machine but PostgreSQL's, so it sets no kernel parameter and starts
# no other service.  It has a cgroup of its own, and the root file system, /proc/sys and /sys are
# read-only.  DIRECTORY is writable and outlasts a boot: "units" takes further units, "etc" is
# /etc/postgresql, "console" is systemd's log, and "pid" names the process for nsenter.
#
set -euo pipefail
directory=$1
umask 022

install_units()
{
	local target

	mkdir -p "$directory"/{units,generators,etc}
	chown postgres: "$directory/etc"
	cp /lib/systemd/system/postgresql{,@}.service "$directory/units"
	cp /lib/systemd/system-generators/postgresql-generator "$directory/generators"
	for target in sysinit basic network network-online shutdown; do
		printf '[Unit]\nDefaultDependencies=no\n' >"$directory/units/$target.target"
	done
	printf '[Unit]\nWants=postgresql.service\n' >"$directory/units/multi-user.target"
}

confine()
{
	local device place

	mount --bind "$directory" "$directory"
	mount --bind -o ro /proc/sys /proc/sys
	mount -t sysfs -o ro sysfs /sys 2>/dev/null || mount -o remount,bind,ro /sys
	mount -t cgroup2 cgroup2 /sys/fs/cgroup
	mount --bind "$directory/etc" /etc/postgresql
	for place in /run /var/log/postgresql; do
		mount -t tmpfs -o mode=0755 tmpfs $place
	done
	chown postgres /var/log/postgresql
	[[ $directory == /tmp/* ]] || mount -t tmpfs tmpfs /tmp
	mkdir /run/dev
	mount -t tmpfs -o mode=0755 tmpfs /run/dev
	mkdir /run/dev/shm
	mount -t tmpfs tmpfs /run/dev/shm
	touch /run/dev/console "$directory/console"
	mount --bind "$directory/console" /run/dev/console
	for device in null zero random urandom; do
		touch /run/dev/$device
		mount --bind /dev/$device /run/dev/$device
	done
	mount --no-mtab --move /run/dev /dev
	mount -o remount,bind,ro /
}

if [ $$ = 1 ]; then
	confine
	exec setpriv --bounding-set -sys_time,-sys_module,-sys_rawio,-sys_boot,-net_admin,-mknod env -i container=other \
		"SYSTEMD_UNIT_PATH=$directory/units:/run/systemd/system:/run/systemd/generator" \
		"SYSTEMD_GENERATOR_PATH=$directory/generators" \
		/lib/systemd/systemd --unit=multi-user.target --log-target=console --default-standard-output=null
fi

install_units
cgroup=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)$(sed -n 's/^0:://p' /proc/self/cgroup)
cgroup=$(mktemp -d "$cgroup/quantadb-test.XXXXXX")
trap 'find "$cgroup" -depth -type d -delete; rm -f "$directory/pid"' EXIT
(
	echo 0 >"$cgroup/cgroup.procs"
	exec unshare --cgroup --mount --pid --uts --ipc --fork --kill-child --mount-proc bash "$0" "$directory"
) &
until pgrep -P $! -x systemd >"$directory/pid"; do
	kill -0 $!
	sleep 0.1
done
wait $! || true
