#!/bin/sh
#
# quantadb-wait-for-storage [--require=encrypted|mounted|MOUNT_POINT] DIRECTORY...
#	Waits until each data directory, its pg_wal and its tablespaces are available.
#
# A directory that is locked with fscrypt, or whose volume is not mounted, looks like one that was
# never initialized.  Run this before anything that would create a new server there.  A DIRECTORY
# need not exist.  QUANTADB_REQUIRE_STORAGE is the default for --require.  See docs/operate/encryption.md.
#
# Exit status: 0 when the storage is available, 1 if interrupted, 2 for invalid arguments.
#
set -u
export LC_ALL=C
program=quantadb-wait-for-storage
require=${QUANTADB_REQUIRE_STORAGE:-}

usage_error() {
	printf '%s: %s\nusage: %s [--require=encrypted|mounted|MOUNT_POINT] DIRECTORY...\n' "$program" "$1" "$program" >&2
	exit 2
}

# Prints the path or its nearest ancestor that exists, if only as a dangling link.
existing_part() (
	path=$1
	while [ ! -e "$path" ] && [ ! -L "$path" ] && [ "$path" != . ]; do
		path=$(dirname -- "$path")
	done
	printf '%s\n' "$path"
)

# Prints nothing if the file system has no attributes, or lsattr is not installed.
attributes() {
	lsattr -d -- "$1" 2>/dev/null | cut -d ' ' -f 1
}

uses_fscrypt() {
	case $(attributes "$1") in
	*E*) return 0 ;;
	*) return 1 ;;
	esac
}

# Only an attempt to create something tells an empty locked directory from an unlocked one.
is_locked() (
	[ -z "$(attributes "$1")" ] || uses_fscrypt "$1" || return 1
	error=$(mkdir -- "$1/.quantadb-probe" 2>&1)
	rmdir -- "$1/.quantadb-probe" 2>/dev/null && return 1
	case $error in
	*': Required key not available') return 0 ;;
	esac
	# This user cannot write here.  Without the key, all names are shown as long encoded strings.
	uses_fscrypt "$1" && ! is_empty "$1" &&
		[ -z "$(find "$1" -mindepth 1 -maxdepth 1 -printf '%f\n' | sed -E '/^[A-Za-z0-9_,+-]{22,}$/d')" ]
)

is_empty() {
	[ -z "$(ls -A -- "$1" 2>&1)" ]
}

# Is this block device, given by its directory in /sys, a dm-crypt device or built only on such?
is_crypt_device() (
	grep -qsE '^CRYPT-(LUKS[0-9]|PLAIN)-' "$1/dm/uuid" && return 0
	for below in "$1"/slaves/*; do
		[ -e "$below" ] && is_crypt_device "$below" || return 1
	done
)

is_encrypted() (
	uses_fscrypt "$1" && return 0
	device=$(stat -c %d -- "$1") || return 1
	is_crypt_device "/sys/dev/block/$((device >> 8 & 0xfff)):$((device & 0xff | device >> 12 & 0xfff00))"
)

# The check_ functions print what is missing and what to do about it, and then fail.

check_directory() (
	wanted=$(realpath -m -- "$1") || {
		printf 'could not resolve "%s"\n' "$1"
		return 1
	}
	found=$(existing_part "$wanted")
	link=$(existing_part "$1")
	if is_locked "$found"; then
		printf 'directory "%s" is encrypted and locked; unlock it with "fscrypt unlock"\n' "$found"
	elif [ ! -e "$link" ]; then
		printf 'the target of link "%s" does not exist; mount the volume that contains "%s"\n' "$link" "$wanted"
	elif [ "$require" = encrypted ] && ! is_encrypted "$found"; then
		printf 'directory "%s" is not on encrypted storage; open and mount its volume\n' "$wanted"
	elif [ "$require" = mounted ] && [ "$(stat -c %d -- "$found")" = "$(stat -c %d /)" ]; then
		printf 'directory "%s" is on the root file system; mount its volume\n' "$wanted"
	else
		return 0
	fi
	return 1
)

# PostgreSQL keeps a subdirectory in pg_wal and in each tablespace, so an empty one is a mount point.
# The exception is a rewind or clone that was interrupted, which the server completes when it starts.
check_filled() {
	if [ ! -e "$1/quantadb/stage/journal" ] && is_empty "$2"; then
		printf 'directory "%s" is empty; mount its volume, or create the subdirectory "%s" if it is meant to be empty\n' "$2" "$3"
		return 1
	fi
}

check_data_directory() (
	check_directory "$1" || return 1
	[ -e "$1/PG_VERSION" ] || return 0
	if [ -L "$1/pg_wal" ] || [ -d "$1/pg_wal" ]; then
		check_directory "$1/pg_wal" && check_filled "$1" "$1/pg_wal" archive_status || return 1
	fi
	if [ -L "$1/quantadb_witness" ] || [ -d "$1/quantadb_witness" ]; then
		check_directory "$1/quantadb_witness" || return 1
	fi
	for tablespace in "$1"/pg_tblspc/*; do
		[ -L "$tablespace" ] || continue
		check_directory "$tablespace" && check_filled "$1" "$tablespace" 'PG_<version>_<catalog version>' || return 1
	done
)

check_all() {
	if [ "${require#/}" != "$require" ] && ! mountpoint -q -- "$require"; then
		printf 'nothing is mounted on "%s"; mount the volume\n' "$require"
		return 1
	fi
	for directory; do
		check_data_directory "$directory" || return 1
	done
}

case ${1:-} in
--require=?*)
	require=${1#*=}
	shift
	;;
esac
case $require in
'' | encrypted | mounted | /*) ;;
*) usage_error "invalid storage requirement \"$require\"" ;;
esac
[ $# -gt 0 ] || usage_error 'no directory specified'
for directory; do
	case $directory in
	'' | -*) usage_error "invalid argument \"$directory\"" ;;
	esac
done

trap 'exit 1' INT TERM
reported=
# The second pass sees all of a volume that was mounted during the first.
until problem=$(check_all "$@" && check_all "$@"); do
	[ "$problem" = "$reported" ] || printf '%s: waiting: %s\n' "$program" "$problem" >&2
	reported=$problem
	sleep 1
done
[ -z "$reported" ] || printf '%s: storage is available\n' "$program" >&2
