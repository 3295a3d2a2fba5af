#!/usr/bin/env bash
#
# plain_machine.sh DIRECTORY MAJOR
#	Like machine.sh, but the machine is this Debian without systemd, with the programs of PG_BINDIR
#	and a stopped cluster "main".  Everything that it writes goes into DIRECTORY, or into memory.
#
set -euo pipefail
directory=$1 major=$2
bindir=/usr/lib/postgresql/$major/bin
umask 022

cover() {	# directory, mode
	install -d -m "$2" "$directory/root$1"
	mount --bind "$directory/root$1" "$1"
}

if [ $$ = 1 ]; then
	mkdir "$directory"/{changes,work}
	mount -t overlay -o "lowerdir=/etc,upperdir=$directory/changes,workdir=$directory/work" overlay /etc
	mount -t tmpfs -o mode=0755 tmpfs /run
	install -d -o postgres /run/postgresql
	for path in /etc/postgresql /var/lib/postgresql /var/log/postgresql /usr/local/bin /srv; do cover $path 755; done
	chown postgres: /etc/postgresql /var/lib/postgresql
	mkdir /srv/store
	mount --bind "$directory/../store" /srv/store
	mount --bind "$PG_BINDIR" "$bindir"
	ln -s "$bindir"/quantadb{,-backup} /usr/local/bin

	# One of these two hides DIRECTORY.  Debian 13 has /tmp in memory.
	cd "$directory/root"
	install -d -m 1777 var/tmp
	mount --no-canonicalize --bind var/tmp /var/tmp
	cd /
	mount -t tmpfs tmpfs /tmp
	pg_createcluster --locale C.UTF-8 "$major" main -- --no-sync --wal-segsize=1 >/dev/null
	echo ready >/run/ready
	# This shell reaps orphaned processes.
	while :; do sleep 1000; done
fi

mkdir -p "$directory"
unshare --cgroup --mount --pid --uts --ipc --fork --kill-child --mount-proc bash "$0" "$@" &
until pgrep -P $! >"$directory/pid"; do
	kill -0 $!
	sleep 0.1
done
wait $! || true
