#!/bin/bash
#
# member.sh
#	Puts the staged files into effect, takes them back, and waits for the member.
#
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/staging.sh"

# A parameter that waits for a restart has an error too, without a file if its line was removed.
readonly errors="SELECT format('%s, line %s: %s: %s', sourcefile, sourceline, name, error) FROM pg_file_settings
	WHERE error IS NOT NULL AND sourcefile IS NOT NULL
		AND coalesce(lower(name), '') NOT IN (SELECT lower(name) FROM pg_settings WHERE pending_restart)
	UNION ALL SELECT format('pg_hba.conf, line %s: %s', line_number, error) FROM pg_hba_file_rules
	WHERE error IS NOT NULL"

apply() {
	local found
	[ -e "$staged/quantadb-formed.conf" ] || rm -f "$formed_file"
	install_files
	rm -rf "$staged"
	if [ -e "$transition" ] || [ -e "$leaving" ]; then
		rm -f "$transition" "$leaving" "$home/leaving"
		echo 'changed: removed the temporary settings'
	fi
	runs_old_files || configure_token
	if ! is_running; then
		control start
		echo 'changed: started the server'
		return
	fi
	reload

	# A server that is joining may admit nobody.  The next step waits for it.
	found=$(ask "$errors") || return 0
	[ -z "$found" ] || die "The configuration has errors: $found"
}

# Such a member can wait for ever for a change that needs a restart, as in a cluster that is still forming.
serves_nobody() { ! is_guest && ! (wait_until 10 is_ready) 2>/dev/null; }

step_start() {
	[ ! -d "$staged" ] || apply
	if { has_pending 2>/dev/null || { ! is_member && runs_old_files; }; } && { ! is_member || serves_nobody; }; then
		configure_token
		control restart
		echo 'changed: restarted the server'
	fi
}

# A trial start cannot find everything, such as a port that is in use.  The cluster can spare this standby.
step_first() {
	apply
	has_pending && ! runs_old_files && is_healthy >/dev/null 2>&1 && [ "$(status .state)" = replica ] || return 0
	control restart
	await_return
	echo 'changed: restarted the server'
}

step_undo() {
	rm -rf "$staged"
	[ -d "$previous" ] || return 0
	restore_files
	echo 'changed: put the previous files back'

	# systemd may be restarting a server that fails, and a start would only join that attempt.
	if ask SELECT >/dev/null 2>&1; then reload; else control restart; fi
	wait_until "$timeout" ask SELECT
}

has_joined() {	# machines, voters
	# shellcheck disable=SC2016 # variables of jq
	status --arg machines "$1" --arg voters "$2" '
		def among($list): IN($list | split(",")[]);
		.node as $own | if (.state | among("primary,replica,witness,router") | not)
			then "the state is \(.state): \(.why_not)"
		elif (.primary | among($machines) | not) then "the primary, \(.primary), is not in the inventory"
		elif ($own | among($voters)) and all(.nodes[]; .name != $own or (.role | among("voter,witness") | not))
			then "it has no vote yet"
		else "" end | if . == "" then true else halt_error end' || return 1
	is_guest || { is_ready && ask_cluster 'SELECT FROM :q.quantadb_status()' && is_pending_known; }
}

# The cluster learns of a pending change a moment after the reload.
is_pending_known() {
	! has_pending || [ "$(ask_cluster "SELECT count(*) FROM :q.quantadb_pending JOIN :q.quantadb_status() USING (node)
		WHERE needs = 'restart'")" = 1 ] || { echo 'the cluster has not learned of the pending restart'; return 1; }
}

step_await() {	# machines, voters
	local pending=false old=false checksums=false
	wait_until "$timeout" has_joined "$1" "$2"
	! has_pending || pending=true
	! runs_old_files || old=true
	! is_guest && answers "SELECT NOT current_setting('data_checksums')::bool" || checksums=true
	echo "facts: $(status -c "{primary, pending: $pending, old: $old, checksums: $checksums}")"
}

# The cluster restarts all members that need it.
step_restart() {
	require_health
	quantadb restart --pending --timeout="$timeout" || { quantadb restart --cancel || true; exit 1; }
	echo 'changed: restarted the members'
	wait_until "$timeout" is_healthy
}

step_keep() {	# machines, voters
	rm -rf "$previous" "$home/restored"
	step_await "$@"
}

"step_$3" "${@:4}"
