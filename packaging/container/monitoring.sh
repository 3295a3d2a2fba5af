# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with the other parts
#
# monitoring.sh
#	Part of the entrypoint: provides the monitor token, and reads the status pages of other members with it.
#
# The token is a digest of the cluster's secret.  So all nodes have the same one, and it does not reveal the
# secret.  The operator and the Ansible role derive it in the same way.
#

# curl's exit status for a certificate that it cannot verify.
unverified=60

# The server refuses a shorter secret, which the token would help to guess.
derive_tokens() {	# secret file
	local line
	[ -r "$1" ] || return 0
	while IFS=$' \t\r' read -r line || [ -n "$line" ]; do
		[ ${#line} -lt 22 ] || printf 'quantadb monitor %s' "$line" | sha256sum | cut -d ' ' -f 1
	done <"$1"
}

store_tokens() {	# secret file
	local new
	new=$(mktemp "$runtime/monitor_token.XXXXXX") && derive_tokens "$1" >"$new" && mv "$new" "$runtime/monitor_token"
}

path_setting() {	# parameter
	local path
	path=$(optional_setting "$1")
	[[ $path == /* ]] || path=${path:+$PGDATA/$path}
	echo "${path:-/dev/null}"
}

# quantadb-monitor-token follows the link, because the user can choose another file.
prepare_monitor_token() {
	secret_file=$(path_setting quantadb.secret_file)
	store_tokens "$secret_file"
	ln -sfn "$(path_setting quantadb.monitor_token_file)" "$runtime/token_in_use"
	ln -sfn "$(path_setting quantadb.tls_ca_file)" "$runtime/external_ca"
}

# The process must not be a child of the postmaster, or hold the lock on the data directory.
follow_secret() {
	prepare_monitor_token
	[ "$secret_file" != /dev/null ] || return 0
	( (set +e; trap '' HUP; watch_secret) </dev/null >/dev/null 2>&1 9<&- &)
}

watch_secret() {
	local known='' now
	while sleep 10 && kill -0 $$; do
		now=$(<"$secret_file") || continue
		[ "$now" = "$known" ] || { store_tokens "$secret_file" && known=$now; }
	done
}

fetch() { curl --silent --fail --globoff --noproxy '*' --connect-timeout 3 --max-time 10 "$@"; }

# The token goes only to a server that the cluster's CA has certified, and does not appear in a command line.
# The built-in CA certifies every member as localhost, whatever address it has.
# A cluster without a secret has no token, so the member shows its certificate.  curl must not prompt for a passphrase.
fetch_from_member() {	# directory of the member here, host:port, path
	local header server=("https://localhost$3" --connect-to "::$2" --cacert "$1/quantadb/keys/ca.crt")
	[ ! -s "$runtime/external_ca" ] || server=("https://$2$3" --cacert "$runtime/external_ca")
	if header=$("$parts/monitor-token.sh" 2>/dev/null); then
		header="Authorization: Bearer $header"
	elif [ ! -s "$runtime/external_ca" ]; then
		server+=(--cert "$1/quantadb/pgsql_tmp_keys/node.pem" --pass none)
	fi
	fetch "${server[@]}" --capath /dev/null --header @- <<<"$header"
}
