# shellcheck shell=bash
#
# data_directory.sh
#	Part of the entrypoint: checks the data directory, and replaces its contents atomically.
#
# PGDATA can be a mount point, and a member is recognized by the directory's inode, so PGDATA itself
# is never renamed or removed.  Instead, two entries in it record its state:
#
#	quantadb.incomplete		The contents are being created.  If the container stops meanwhile, the
#							next start discards them.  This directory also holds the staged files.
#	quantadb.unfilled		The contents come from initdb alone, and may be replaced if all listed
#							servers turn out to be blank.
#
incomplete=$PGDATA/quantadb.incomplete
unfilled=$PGDATA/quantadb.unfilled
staged=$incomplete/data

# This file can precede the contents, and outlives them.  The server removes it.
permission=$PGDATA/create_cluster.signal

# This option marks the server that runs the initialization scripts in postmaster.opts.
temporary_server_mark=cluster_name=initializing

# A witness, and the address that its host has stored for it, outlive the host's contents in an upgrade.
find_contents() {
	local kept=(! -name lost+found ! -name quantadb.incomplete ! -name "${permission##*/}")
	[ ! -e "$PGDATA/quantadb_witness/pg_replslot/quantadb/identity" ] ||
		kept+=(! -name quantadb_witness ! -name quantadb)
	find -H "$PGDATA" -mindepth 1 -maxdepth 1 "${kept[@]}" "$@"
}

# Two containers cannot see each other's processes, so postmaster.pid does not keep them apart.
# The server inherits the lock.  A file system without such locks is not an error.
lock_data_directory() {
	local status=0
	[ /proc/self/fd/9 -ef "$PGDATA" ] || exec 9<"$PGDATA"
	flock --nonblock --conflict-exit-code 200 9 || status=$?
	[ $status = 200 ] || return 0
	say "waiting for another container to stop using \"$PGDATA\""
	flock 9
}

# A power failure can leave a lock file empty, and the server then refuses to start until it is removed.
# The lock on the data directory shows that no other container is writing it.
remove_empty_lock_files() {
	local file
	for file in "$PGDATA/postmaster.pid" {/tmp,/var/run/postgresql}/.s.PGSQL.*.lock; do
		if [ -O "$file" ] && [ ! -s "$file" ]; then
			say "removing empty lock file \"$file\""
			rm "$file"
		fi
	done
}

# Kubernetes' fsGroup makes the directory writable for the group, which the server does not accept.
set_mode() { [ "$(stat -L -c %a "$PGDATA")" = 750 ] || chmod 00700 "$PGDATA"; }

# A link in pg_tblspc is made only to a place that has no files of this version yet.
discard_contents() {
	[[ $(postgres --version) =~ \ ([0-9]+) ]]
	rm -rf {"$PGDATA","$staged"}/pg_tblspc/*/PG_"${BASH_REMATCH[1]}"_*
	if [ -d "$incomplete/wal" ]; then
		find "$incomplete/wal/" -mindepth 1 -delete
	fi
	find_contents -exec rm -rf --one-file-system {} +
	find "$incomplete" -mindepth 1 -delete
}

discard_incomplete_directory() {
	local options=$PGDATA/postmaster.opts
	if [ -s "$options" ] && [ ! -e "$unfilled" ] && ! grep -qF $temporary_server_mark "$options"; then
		die "the initialization of \"$PGDATA\" was interrupted, but another server has used the directory since" \
			"To keep the data, remove \"$incomplete\".  To start again, empty the directory."
	fi
	say "discarding the results of an interrupted initialization"
	discard_contents
	finish_contents
}

# Data that is merely in an unexpected place must not be mistaken for a first start.
check_first_start() {
	local found
	found=$(find_contents -print -quit)
	[ -z "$found" ] || die "\"$PGDATA\" is neither empty nor a data directory: it contains \"${found##*/}\"" \
		"Check PGDATA and the volume's mount point.  If the directory is encrypted, unlock it."
	[[ $PGDATA =~ ^/var/lib/postgresql/(data|[0-9]+/docker)$ ]] || return 0
	for found in /var/lib/postgresql/{.,data,*/docker}/PG_VERSION; do
		[ ! -e "$found" ] || die "\"$PGDATA\" is empty, but \"${found%/*}\" has data of PostgreSQL $(<"$found")" \
			"Set PGDATA to that directory, and use an image that has its version."
	done
}

# If the host restarts without mounting the volume, the same container finds an empty directory on another file system.
# shellcheck disable=SC2154 # runtime
check_file_system() {
	local record=$runtime/file_system found
	found=$(stat --file-system --format '%T %i' "$PGDATA")
	[[ -e $PGDATA/PG_VERSION || ! -s $record || $(<"$record") == @("$found"|tmpfs\ *) ]] ||
		die "\"$PGDATA\" is empty, and on another file system than at this container's last start" \
			"Mount the volume, and restart the container.  If the volume is lost, create the container again."
	echo "$found" >"$record"
}

# Print the usual mount point that has a volume of the user, if PGDATA is not on such a volume.  The
# image's own volumes are anonymous: the engine names them with 64 digits, and the next container gets
# new ones.
find_unused_volume() {	# file in the format of /proc/self/mountinfo
	local root point rest data holder='' unused=''
	local -A lasting=()
	data=$(realpath -m "$PGDATA")
	while read -r _ _ _ root point rest; do
		printf -v point %b "${point//\\/\\0}"
		lasting[$point]=true
		[[ $point != / && ! $root =~ /[0-9a-f]{64}(/_data)?$ ]] || lasting[$point]=false
		[[ $data/ != "${point%/}"/* || ${#point} -lt ${#holder} ]] || holder=$point
		[[ ! $point =~ ^/var/lib/postgresql(/data)?$ || $rest == *' - tmpfs '* ]] || ! ${lasting[$point]} || unused=$point
	done <"$1"
	${lasting[${holder:-/}]:-false} || echo "$unused"
}

# A server that already has its data there must still start, so that the data can be moved.
check_volumes() {
	local unused problem
	unused=$(find_unused_volume /proc/self/mountinfo)
	[ -n "$unused" ] || return 0
	problem="the volume on \"$unused\" does not hold \"$PGDATA\", so the database would be lost with this container"
	[ -e "$PGDATA/PG_VERSION" ] || die "$problem" "Set PGDATA to \"$unused/pgdata\", or mount the volume where it contains PGDATA."
	say "warning: $problem"
}

open_data_directory() {
	mkdir -p "$PGDATA" || die "could not create directory \"$PGDATA\"" \
		"Mount a volume that user $(id -u) can write to.  If the volume is encrypted, unlock it."
	[ -O "$PGDATA" ] || die "\"$PGDATA\" belongs to user $(stat -L -c %u "$PGDATA"), but the container runs as user $(id -u)" \
		"Change the owner, or start the container as root.  For a new volume, you can also set PGDATA to a subdirectory."
	lock_data_directory
	set_mode
	remove_empty_lock_files
	[ ! -e "$incomplete" ] || discard_incomplete_directory
	choose_version
	[ -e "$PGDATA/PG_VERSION" ] || check_first_start
	check_file_system
	check_volumes
	[ ! -e "$PGDATA/quantadb/identity" ] || rm -f "$unfilled"
}

is_unfilled() { [ -e "$unfilled" ]; }

# Leave PGDATA empty and marked as incomplete.  The caller then creates a data directory in $staged.
begin_contents() {
	mkdir "$incomplete"
	[ ! -L "$PGDATA/pg_wal" ] || ln -s "$(readlink -f "$PGDATA/pg_wal")" "$incomplete/wal"
	sync "$incomplete" "$PGDATA"
	# discard_incomplete_directory must not find this file without quantadb.unfilled.
	rm -f "$PGDATA/postmaster.opts"
	discard_contents
	mkdir -m 700 "$staged"
	[ -z "${POSTGRES_INITDB_WALDIR:-}" ] || claim_wal_directory
}

# The link allows discard_contents to empty the directory, so it must not point to older files.
claim_wal_directory() {
	mkdir -p "$POSTGRES_INITDB_WALDIR"
	[ ! -d "$POSTGRES_INITDB_WALDIR/archive_status" ] ||
		die "\"$PGDATA\" is empty, but \"$POSTGRES_INITDB_WALDIR\" has the WAL of a data directory" \
			"Mount the volume with that data directory.  If it is lost, empty the WAL directory too."
	[ -z "$(ls -A "$POSTGRES_INITDB_WALDIR")" ] || die "WAL directory \"$POSTGRES_INITDB_WALDIR\" is not empty" \
		"If it is a mount point, set POSTGRES_INITDB_WALDIR to a subdirectory."
	chmod 00700 "$POSTGRES_INITDB_WALDIR"
	ln -s "$POSTGRES_INITDB_WALDIR" "$incomplete/wal"
	sync "$incomplete"
}

install_staged_contents() {
	if [ -L "$incomplete/wal" ]; then
		find "$staged/pg_wal" -mindepth 1 -maxdepth 1 -exec mv -t "$POSTGRES_INITDB_WALDIR" {} +
		rmdir "$staged/pg_wal"
		ln -s "$POSTGRES_INITDB_WALDIR" "$staged/pg_wal"
	fi
	rm -f "$staged"/{postmaster.opts,quantadb.unfilled,quantadb.all_blank,quantadb.seed_from}
	rm -rf "$staged"/{lost+found,quantadb.incomplete,create_cluster.signal}
	find "$staged" -mindepth 1 -maxdepth 1 -exec mv -t "$PGDATA" {} +
	chmod --reference="$staged" "$PGDATA"
	set_mode
	rmdir "$staged"
}

finish_contents() {
	[ ! -e "$PGDATA/PG_VERSION" ] || initdb --sync-only "$PGDATA" >/dev/null
	sync "$PGDATA"
	rm -r "$incomplete"
	sync "$PGDATA"
}
