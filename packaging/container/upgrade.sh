# shellcheck shell=bash disable=SC2154 # the variables of the other parts
#
# upgrade.sh
#	Part of the entrypoint: runs "quantadb upgrade" when quantadb.upgrade_to asks for it.
#
# This is a background process beside the server, in an image with two versions.  It decides only when to
# run the program; the program and the cluster keep the data safe.  An attempt forbids changes of the
# members, and can pause writes.  So it begins only while all nodes can take part, and is not repeated forever.
#
max_failures=3
retry_seconds=30

# Shown by /upgrade.  Changes also go to the log.
report() {	# state, reason
	[ "$reported" != "$*" ] || return 0
	printf '%s\n%s\n' "$1" "${2:-}" >"$QUANTADB_UPGRADE_STATE.new" && mv "$QUANTADB_UPGRADE_STATE"{.new,} || return 0
	[ "$1" = idle ] || say "upgrade to PostgreSQL $new_major: $1${2:+: $2}"
	reported=$*
}

ask() { curl --silent --fail --globoff --noproxy '*' --max-time 10 "$@"; }
ask_status() { ask "http://localhost:$http_port/cluster/status" | jq -e "$1" >/dev/null; }	# condition

# Sets view and some of its keys.  Returns false while the server does not answer.
look() {
	view=$(ask "http://localhost:$http_port/upgrade") || return
	read -r role wanted max_pause phase target < <(jq -r '"\(.role) \(.wanted // 0) \(.max_pause_ms / 1000) \(.phase) \(.target)"' <<<"$view")

	# For quantadb-health.  Routers hold their clients for the same time.
	if ! is_paused; then
		rm -f "$runtime/paused_until"
	elif [ ! -e "$runtime/paused_until" ]; then
		echo $((EPOCHSECONDS + 2 * max_pause)) >"$runtime/paused_until"
	fi
}

is_paused() { [[ $phase =~ ^(draining|frozen|switching)$ ]]; }
is_decided() { [[ $phase =~ ^(switching|done)$ && $target == "$new_major" ]]; }

# The cluster waits for this node, whatever the setting says.
must_continue() { is_paused || is_decided; }

# Print why that member cannot take part now.
check_member() {	# host, port, whether it is a witness
	local host=$1 answer
	[[ $host != *:* ]] || host=[$host]
	answer=$(fetch_from_member "$PGDATA" "$host:$2" /upgrade || ask "http://$host:$2/upgrade") ||
		{ echo "does not answer"; return; }
	jq -r --argjson new "$new_major" --argjson witness "$3" '
		if .available != $new then "does not run an image that upgrades to PostgreSQL \($new)"
		elif $witness then (select(.state != "prepared") | "is not prepared: \(.why_not // .state)")
		elif .wanted != $new then "does not have quantadb.upgrade_to = \($new)"
		elif .state == "failed" then "has failed: \(.why_not)"
		else (select(.role != "primary" and .role != "replica") | "is neither the primary nor a streaming replica") end' <<<"$answer"
}

# Print why no attempt should begin or go on waiting.
find_hindrance() {
	local host http witness name reason
	[ "$wanted" = "$new_major" ] || { echo "quantadb.upgrade_to was changed"; return; }
	reason=$(jq -r '.obstacle // empty' <<<"$view")
	[ -z "$reason" ] || { echo "$reason"; return; }
	while read -r host http witness name; do
		[ "$name" != "$(jq -r .node <<<"$view")" ] || [[ ! $role =~ ^(primary|replica)$ ]] || continue
		reason=$(check_member "$host" "$http" "$witness")
		[ -z "$reason" ] || { echo "node \"$name\" $reason"; return; }
	done < <(jq -r '.nodes[] | "\(.host) \(.http_port) \(.witness) \(.name)"' <<<"$view")
}

start_program() {	# options
	: >"$runtime/upgrade_errors"
	(exec_upgrade --host /tmp --port "$port" --dbname postgres --no-password --max-pause "$max_pause" \
		--error-file "$runtime/upgrade_errors" "$@") &
	program=$!
}

# Sets error.
await_program() {
	local status=0
	wait "$program" || status=$?
	error=$(paste -sd ' ' "$runtime/upgrade_errors")
	error=${error:-quantadb upgrade exited with status $status.}
	return $status
}

count_failure() {
	failures=$((failures + 1))
	next_try=$((SECONDS + retry_seconds))
	if [ "$failures" -lt $max_failures ]; then report waiting "$error"; else report failed "$error"; fi
}

# An interrupted program aborts its attempt.  Members do not answer for a moment when the pause begins,
# hence the second look.
run_attempt() {
	local reason='' next_check=$((SECONDS + 5))
	report running
	start_program
	while sleep 2 && kill -0 "$program" 2>/dev/null; do
		if [ -z "$reason" ] && look && ! must_continue && [ $SECONDS -ge $next_check ]; then
			reason=$(find_hindrance)
			next_check=$((SECONDS + 5))
			if [ -n "$reason" ] && look && ! must_continue; then kill "$program" 2>/dev/null; else reason=; fi
		fi
	done
	if await_program; then
		# The entrypoint ends this process, and starts the new version.
		[ ! -e "$stopped_to_switch" ] || exit 0
	elif [ -n "$reason" ]; then
		report waiting "$reason"
	elif look && is_decided; then
		report waiting "$error"
	else
		count_failure
	fi
}

# pg_upgrade keeps no statistics before version 18, and no extended ones since.
finish_data_node() {
	local options=(--all --analyze-only --quiet --host /tmp --port "$port" --no-password)
	if [ -e "$upgrade_files" ]; then
		! is_decided || run_attempt
	elif [[ $role =~ ^(primary|replica)$ ]]; then
		[ "$major" -lt 18 ] || options+=(--missing-stats-only)
		if [ "$role" = primary ]; then
			report running "collecting statistics"
			PGPASSWORD=${POSTGRES_PASSWORD:-} vacuumdb "${options[@]}" || say "warning: could not collect statistics; run ANALYZE in each database"
		fi
		finish
	fi
}

finish() {
	rm -f "$runtime/paused_until"
	report "done"
	exit 0
}

follow_on_data_node() {
	local reason
	if [ "$wanted $max_pause" != "$request" ]; then
		request="$wanted $max_pause" failures=0 next_try=0
	fi
	if [ "$major" = "$new_major" ]; then
		finish_data_node
	elif must_continue; then
		run_attempt
	elif [ "$wanted" = 0 ] || [ "$wanted" = "$major" ]; then
		report idle
		remove_leftovers
	elif [ "$wanted" != "$new_major" ]; then
		report failed "this image upgrades to PostgreSQL $new_major, not to $wanted"
	elif [[ $failures -lt $max_failures && $SECONDS -ge $next_try ]]; then
		reason=$(find_hindrance)
		if [ -n "$reason" ]; then report waiting "$reason"; else run_attempt; fi
	fi
}

# The hard links of a killed attempt would keep dropped tables on the disk.  A rehearsal removes them.
remove_leftovers() {
	$has_leftovers && [[ $role =~ ^(primary|replica)$ ]] || return 0
	has_leftovers=false
	start_program --check
	await_program
}

count_own_objects() {	# database
	PGOPTIONS='-c search_path=pg_catalog -c role=none' PGPASSWORD=${POSTGRES_PASSWORD:-} \
		psql -XAtw --host /tmp --port "$port" --dbname "$1" --command "SELECT count(*) FROM (
		SELECT objid FROM pg_catalog.pg_depend UNION ALL SELECT oid FROM pg_catalog.pg_database
		UNION ALL SELECT oid FROM pg_catalog.pg_authid UNION ALL SELECT oid FROM pg_catalog.pg_tablespace
		UNION ALL SELECT 16384 FROM pg_catalog.pg_largeobject_metadata) AS o WHERE objid >= 16384"
}

# Stop the server, so that the entrypoint creates the directory again with the new version.
recreate_if_blank() {
	local counts
	if ! counts=$(count_own_objects postgres && count_own_objects template1); then
		report waiting "could not inspect this server's own databases; see the container's log"
	elif is_unfilled && [[ $counts == $'0\n0' && ! -e $PGDATA/quantadb/identity ]]; then
		report running
		touch "$stopped_to_recreate" && pg_ctl stop --silent --no-wait --mode fast --pgdata "$PGDATA" && exit 0
	else
		report failed "this server has data of its own for PostgreSQL $major; save what you need, and empty its volume"
		exit 0
	fi
}

# A witness switches by itself once it is prepared.  Its host is replaced when the cluster can do without it.
follow_on_witness() {
	if [ "$major" = "$new_major" ]; then
		finish
	elif [ "$(major_of "$guest")" = "$new_major" ]; then
		report running "waiting until the cluster can lose a node"
		! ask_status '.can_lose > 0' || recreate_if_blank
	elif [[ -e $guest/quantadb/pgsql_tmp_upgrade/prepared || -e $guest/quantadb/pgsql_tmp_upgrade/decided ]]; then
		report prepared
	elif [ $SECONDS -ge "$next_try" ] && { [ "$role" = replica ] || is_decided; }; then
		start_program
		await_program || count_failure
	fi
}

# A blank server has the old version, until it learns that the cluster has the new one.
follow_on_other_server() {
	if [ "$major" != "$new_major" ] && grep -qsx "$new_major" "$cluster_major"; then
		recreate_if_blank
	elif [ "$wanted" = 0 ]; then
		report idle
	else
		report waiting "this server is not a member of a cluster"
	fi
}

follow_upgrade() {	# port, HTTP port
	local port=$1 http_port=$2 reported='' request='' failures=0 next_try=0 has_leftovers=false
	local view role wanted max_pause phase target program error
	set +e
	trap '' HUP
	[ ! -e "$upgrade_files" ] || has_leftovers=true
	while kill -0 $$ 2>/dev/null && ! hosts_router; do
		if ! look; then
			:
		elif [ -e "$PGDATA/quantadb/identity" ]; then
			follow_on_data_node
		elif hosts_witness; then
			follow_on_witness
		else
			follow_on_other_server
		fi
		sleep 2
	done
}
