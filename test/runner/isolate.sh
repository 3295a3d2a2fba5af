#!/usr/bin/env bash
#
# isolate.sh DIRECTORY memory|disk command...
#	Runs a test as the first process of new namespaces, which the caller has created.
#
# The test has its own loopback interface, so its ports are free, and its own shared memory.
# This shell reaps orphaned processes at once, and all processes of the test end with it.
# Debian's pg_ctlcluster starts the system's server, so the directories in QUANTADB_COVERED are
# covered with their copies below QUANTADB_INSTALL.  With "memory", DIRECTORY is a tmpfs, whose
# contents are saved if the test fails.
#
set -eu
directory=$1
storage=$2
shift 2

ip link set lo up
mount -t tmpfs tmpfs /dev/shm
IFS=: read -r -a covered <<<"$QUANTADB_COVERED"
for original in "${covered[@]}"; do
	mount --bind "$QUANTADB_INSTALL$original" "$original"
done
exec 8<"$directory"
[ "$storage" = disk ] || mount -t tmpfs -o size=16g,mode=0755 tmpfs "$directory"
chown postgres: "$directory"

status=0
"$@" 8<&- || status=$?
if [ "$storage" = memory ] && { [ $status != 0 ] || [ -n "${QUANTADB_KEEP:-}" ]; }; then
	# The descriptor still refers to the directory below the tmpfs.
	cp -a "$directory/." /proc/$$/fd/8/
fi
exit $status
