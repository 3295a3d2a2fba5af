#!/bin/bash
#
# create.sh
#	Prepares a machine that the survey has found blank, and the locales of any machine.
#
# shellcheck disable=SC2154 source-path=SCRIPTDIR # the role sets input_*
. "$(dirname "$0")/common.sh"

step_server() {	# system identifier of the data to delete or "", port, "true" for checksums, options of initdb...
	local options=("${@:4}")
	[ "$3" != true ] || options+=(--data-checksums)
	if [ -n "$1" ] && [ "$1" = "$(system_identifier)" ]; then
		pg_dropcluster --stop "$major" "$instance"
		echo "changed: deleted $data"
	fi
	if [ ! -e "$etc/postgresql.conf" ]; then
		# pg_dropcluster leaves these, and they would make the server join its former cluster.
		rm -f "$etc"/conf.d/{quantadb-*,backup}.conf "$home"/{leaving,restored,restoring,inherited.json}
		rm -rf "$original"

		# If the run ends here, the next one can see that the running server is empty.
		pg_createcluster --start --port "$2" "$major" "$instance" -- "${options[@]}"
		echo 'changed: created the server'
	elif ! has_directory || [ -e "$home/restoring" ]; then
		pg_ctlcluster "$major" "$instance" stop || true
		! has_directory || find "$data/" -mindepth 1 -delete
		[ -d "${data%/*}" ] || install -d -o postgres -g postgres "${data%/*}"
		install -d -o postgres -g postgres -m 700 "$data"
		as_postgres "$bin/initdb" -D "$data" "${options[@]}"
		rm -f "$data"/{postgresql,pg_hba,pg_ident}.conf "$home"/{leaving,restored,restoring}
		echo 'changed: created the data directory'
	elif [ "$3" = true ]; then
		enable_checksums
	fi
}

# A server that is in recovery is joining, and gets checksums with its clone.
enable_checksums() {
	! is_member && answers "SELECT NOT current_setting('data_checksums')::bool AND NOT pg_is_in_recovery()" || return 0
	control stop
	as_postgres "$bin/pg_checksums" --enable --pgdata "$data"
	control start
	echo 'changed: enabled data checksums'
}

plain() { tr -d _- | tr '[:upper:]' '[:lower:]'; }

# A running server does not see additions to the archive of locales, but finds a locale's own directory.
step_locales() {	# names...
	local name entry
	for name in "$@"; do
		! grep -qxF "$(plain <<<"$name")" <<<"$(locale -a | plain)" || continue
		entry=$(paste <(plain </usr/share/i18n/SUPPORTED) /usr/share/i18n/SUPPORTED |
			awk -v name="$(plain <<<"$name")" '$1 == name || $1 "." $2 == name { print $3, $4; exit }')
		[ -n "$entry" ] || die "The locale $name is not in /usr/share/i18n/SUPPORTED."
		grep -qxF "$entry" /etc/locale.gen || echo "$entry" >>/etc/locale.gen
		localedef --no-archive -i "$(sed -E 's/\.[^@]*//' <<<"${entry% *}")" -f "${entry#* }" "$name"
		echo "changed: generated the locale $name"
	done
}

step_permit() {
	! is_member || return 0
	as_postgres touch "$data/create_cluster.signal"
	echo 'changed: gave the permission'
}

step_formed() {
	put_file "$formed_file" 644 <<<"$input_formed"
	reload
	echo "changed: wrote $formed_file"
}

"step_$3" "${@:4}"
