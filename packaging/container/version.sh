# shellcheck shell=bash disable=SC2154 # the variables of the other parts
#
# version.sh
#	Part of the entrypoint: runs the version of PostgreSQL that the data directory needs.
#
# An image has one version, or also the next one, QUANTADB_NEW_MAJOR.  With two, the entrypoint stays the
# server's parent, and upgrade.sh runs beside it.  When that has stopped the server, the entrypoint executes
# itself again.  So an upgrade continues in the same way whether or not its container was killed, and the
# router, which outlives the server, keeps its clients.
#
new_major=${QUANTADB_NEW_MAJOR:-}
guest=$PGDATA/quantadb_witness/pg_replslot
upgrade_files=$PGDATA/quantadb/pgsql_tmp_upgrade

# These files say why the server was stopped.  "quantadb upgrade" creates the first one.
stopped_to_switch=$runtime/stopped_to_switch
stopped_to_recreate=$runtime/stopped_to_recreate

# /upgrade shows the first file.  The server creates the second one if its version keeps it from joining the cluster.
upgrade_state=$runtime/upgrade_state
cluster_major=$upgrade_state.cluster_major

has_two_versions() { [ -n "$new_major" ]; }
hosts_witness() { grep -qsx format=3 "$guest/quantadb/identity"; }
hosts_router() { grep -qsx format=4 "$guest/quantadb/identity"; }
major_of() { [ ! -e "$1/PG_VERSION" ] || cat "$1/PG_VERSION"; }	# directory

# The numbers are those of QdbUpgradeStep.  Neither version may start in these steps.
is_exchanging_files() { grep -qsx 'step=[23]' "$upgrade_files/progress"; }

use_version() {
	major=$1
	PATH=/usr/lib/postgresql/$major/bin:$PATH
}

# Replaces the shell, so call it in a subshell.
# shellcheck disable=SC2120 # upgrade.sh passes options
exec_upgrade() {	# options
	PGPASSWORD=${POSTGRES_PASSWORD:-} QUANTADB_UPGRADE_STOPPED=$stopped_to_switch \
		with_user_name exec quantadb upgrade --to "$new_major" --pgdata "$PGDATA" "$@"
}

refuse_other_version() {	# directory, versions of this image
	local found hint
	found=$(major_of "$1")
	[[ -n $found && " $2 " != *" $found "* ]] || return 0
	hint="Use the image for PostgreSQL $found.  To change the version, see \"Major upgrades in containers\" in the manual."
	if hosts_router; then
		hint="A router member has no data of the cluster, so you can empty its volume."
	elif [[ $1 == "$PGDATA" && " $2 " == *" $(major_of "$guest") "* ]]; then
		hint="Only the witness in it has been upgraded.  Use the image with both versions until /upgrade says \"done\"."
	else
		hint+="  If the cluster was upgraded without this node, and runs, empty the volume."
	fi
	die "\"$1\" has data of PostgreSQL $found, but this image has PostgreSQL $2" "$hint"
}

# A replica's volume outlives its removal from the cluster, and so can miss an upgrade.  With the same version, the
# server would join again, which also replaces its data.
was_left_behind() {
	local found
	found=$(major_of "$PGDATA")
	[[ $found =~ ^[0-9]+$ && $found -lt $major && -e $PGDATA/quantadb/identity ]] && cluster_runs_without_this_node
}

replace_outdated_directory() {
	say "replacing the data of PostgreSQL $(major_of "$PGDATA"), because the cluster was upgraded without this node"
	# If the container stops meanwhile, discard_incomplete_directory must not find this file.
	rm -f "$PGDATA/postmaster.opts"
	create_blank_directory
}

check_only_version() {
	[[ $(postgres --version) =~ \ ([0-9]+) ]]
	major=${BASH_REMATCH[1]}
	! is_exchanging_files || die "a major upgrade of \"$PGDATA\" was interrupted" "Use the image with both versions to complete it."
	! was_left_behind || replace_outdated_directory
	refuse_other_version "$PGDATA" "$major"
	refuse_other_version "$guest" "$major"
	! grep -qsx step=4 "$upgrade_files/progress" ||
		say "warning: the files of the previous version still use disk space; run \"quantadb upgrade --to $major -h /tmp\""
}

# Called with the lock on the data directory.  Sets major.
choose_version() {
	has_two_versions || { check_only_version; return; }

	# The entrypoint's own processes can have the numbers that a previous container has left here.
	rm -f "$PGDATA/postmaster.pid"
	if is_exchanging_files; then
		say "completing the interrupted upgrade to PostgreSQL $new_major"
		(exec_upgrade) || die "could not complete the upgrade" "Remove the cause, and start the container again."
	fi
	refuse_other_version "$PGDATA" "$PG_MAJOR and $new_major"
	refuse_other_version "$guest" "$PG_MAJOR and $new_major"
	major=$(major_of "$PGDATA")
	major=${major:-$(major_of "$guest")}
	use_version "${major:-$PG_MAJOR}"
}

# upgrade.sh has checked that it is blank.  A witness in it stays where it is; see find_contents.
recreate_blank_directory() {
	local own_files=(postgresql.conf postgresql.auto.conf pg_hba.conf pg_ident.conf)
	say "replacing the blank data directory with one of PostgreSQL $new_major"
	mkdir -p "$runtime/own"
	cp -t "$runtime/own" "${own_files[@]/#/$PGDATA/}"
	use_version "$new_major"
	begin_contents
	run_initdb
	cp --remove-destination -t "$staged" "${own_files[@]/#/$runtime/own/}"
	install_staged_contents
	touch "$unfilled"
	finish_contents
}

# Returns when the server has exited, unless that was a step of an upgrade.
run_server() {	# more options
	local port status=0
	has_two_versions || { env -u POSTGRES_PASSWORD postgres "${server_options[@]}" "$@"; return; }
	port=$(setting port)
	rm -f "$stopped_to_switch" "$stopped_to_recreate" "$cluster_major" {/tmp,/var/run/postgresql}/".s.PGSQL.$port.lock"
	export QUANTADB_UPGRADE_STATE=$upgrade_state
	[ -e "$upgrade_files" ] || rm -f "$QUANTADB_UPGRADE_STATE"
	follow_upgrade "$port" "$(setting quantadb.http_port)" &
	env -u POSTGRES_PASSWORD postgres "${server_options[@]}" "$@" || status=$?
	kill %follow_upgrade 2>/dev/null || true	# it may have finished
	if [ -e "$stopped_to_switch" ]; then
		# "quantadb upgrade" holds this lock until it has exchanged the files.
		flock "$PGDATA/quantadb/upgrade.lock" true
	elif [[ -e $stopped_to_recreate && $status == 0 ]]; then
		recreate_blank_directory
	else
		return $status
	fi
	exec "$0" postgres "${user_options[@]}"
}
