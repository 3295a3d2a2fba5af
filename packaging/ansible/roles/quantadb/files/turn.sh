#!/bin/bash
#
# turn.sh
#	Takes one member out of service and brings it back, for an upgrade, and updates the extensions afterward.
#
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"

# The token goes only to a server that the cluster's CA has certified, and does not appear in a command line.
# The built-in CA certifies every member as localhost, whatever address it has.
ask_member() {	# host and port, path
	local authority server=("https://localhost$2" --connect-to "::$1" --cacert "$data/quantadb/keys/ca.crt")
	authority=$(ask 'SHOW quantadb.tls_ca_file')
	[ -z "$authority" ] || server=("https://$1$2" --cacert "$authority")
	sed 's/^/Authorization: Bearer /' "$token_file" |
		env -C "$data" curl -sfg --noproxy '*' -m 10 --capath /dev/null --header @- "${server[@]}"
}

runs_version() {	# host and port, version of a package
	local version
	version=$(ask_member "$1" /node | jq -er .quantadb_version) || return 1
	[[ ${2#"$version"} != [0-9.]* && $2 == "$version"* ]]
}

members() {	# condition of jq; prints the name, and the host and port
	status "[.nodes[] | select($1)] | sort_by(-.priority, .lag_bytes)[]"'
		| "\(.name) \(.host | if contains(":") then "[\(.)]" else . end):\(.http_port)"'
}

step_spare() {	# version
	local name address target='' candidates
	require_health
	[ "$(status .state)" = primary ] || return 0
	candidates=$(members '.eligible and .state == "replica"') || die 'No other member can become the primary.'
	while read -r name address; do
		target=${target:-$name}
		if runs_version "$address" "$1"; then target=$name; break; fi
	done <<<"$candidates"
	quantadb switchover "$target"
	echo "changed: switched over to $target"
	wait_until "$timeout" is_standby
	wait_until "$timeout" is_healthy
}

is_standby() { status '.state == "replica"' >/dev/null; }

# A checksum would make a damaged page look valid.
step_verify() { quantadb verify; }

step_load() {	# "true" to enable checksums
	! is_running || require_health
	configure_token
	if [ "$1" = true ]; then
		control stop
		as_postgres "$bin/pg_checksums" --enable --pgdata "$data" || { control start; exit 1; }
		control start
	else
		control restart
	fi
	echo 'changed: restarted the server'
	await_return
}

step_update() {	# version
	local name address all
	all=$(members true)
	while read -r name address; do
		runs_version "$address" "$1" || { echo "$name is not known to run $1, so the extensions stay"; return; }
	done <<<"$all"
	in_each_database "SELECT format('ALTER EXTENSION %I UPDATE', name), format('SELECT %L', 'changed: updated ' || name)
		FROM pg_available_extensions
		WHERE name IN ('quantadb', 'quantadb_multimaster') AND installed_version <> default_version
		ORDER BY name \gexec"
}

"step_$3" "${@:4}"
