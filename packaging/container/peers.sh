# shellcheck shell=bash disable=SC2154,SC2030,SC2031 # the variables of the other parts; PGDATA in a subshell
#
# peers.sh
#	Part of the entrypoint: asks other servers for their status while this one does not run.
#
# The Helm chart sets this parameter to the pods with data that are not in quantadb.voters.
replicas_parameter=quantadb_container.replicas

# Print host:port for each entry, except for witnesses.
list_addresses() {	# list in the format of quantadb.voters
	local entries entry port
	port=$(setting quantadb.http_port) || return
	IFS=$', \t' read -ra entries <<<"$1"
	for entry in "${entries[@]}"; do
		[[ -n $entry && ${entry,,} != */witness ]] || continue
		[[ $entry != *:*:* || $entry == \[* ]] || entry=[$entry]
		[[ $entry =~ :[0-9]+$ ]] || entry+=:$port
		echo "$entry"
	done
}

fetch() { curl --silent --fail --globoff --noproxy '*' --connect-timeout 3 --max-time 10 "$@"; }

# The voters know nothing of a replica that has survived them, and it can have commits that no backup has.
# A blank server has no certificate, so it can answer only on the paths that need no TLS.
replicas_are_blank() {
	local replicas address blank
	{ replicas=$(optional_setting $replicas_parameter) && replicas=$(list_addresses "$replicas"); } || exit
	while read -r address; do
		[ -n "$address" ] || continue
		blank=$(fetch "http://$address/bootstrap/directory" | jq '.blank | booleans') || blank=
		if [ -z "$blank" ]; then
			# The operator cannot remove a pod that has no room until the cluster has a primary.
			! operator_says off || continue
			say "all voters are blank; waiting for replica $address to answer, because it can have the cluster's data"
			say "hint: Start that replica, or take it out of the parameter $replicas_parameter."
			return 1
		elif [ "$blank" != true ]; then
			say "all voters are blank, but replica $address has data, which can be newer than any backup"
			say "hint: To keep the data, make it a voter and run quantadb_recover() there.  Otherwise empty its volume."
			return 1
		fi
	done <<<"$replicas"
}

# Print the voters, if a server with these settings would join them as a replica.
# The configuration files in PGDATA can have parameters that this version does not know.
list_voters_to_join() (
	PGDATA=$runtime/no_data
	mkdir -p "$PGDATA" && write_configuration && role=$(optional_setting quantadb.join_as) &&
		[[ ${role,,} =~ ^(replica)?$ ]] && list_addresses "$(setting quantadb.voters)"
)

# Does the cluster that PGDATA belongs to accept writes with this image's version, and without this member?
# The answer lets data be deleted, so it must come from a server that the cluster's own CA has certified.
cluster_runs_without_this_node() {
	local id name address status
	id=$(sed -n 's/^cluster=//p' "$PGDATA/quantadb/identity")
	name=$(sed -n 's/^name=//p' "$PGDATA/quantadb/identity")
	while read -r address; do
		status=$(fetch "https://$address/cluster/status" --cacert "$PGDATA/quantadb/keys/ca.crt" --capath /dev/null) ||
			continue
		# Unlike --exit-status, this also fails for an empty answer.
		[ "$(jq --arg id "$id" --arg name "$name" --argjson major "$major" '.cluster_id == $id and .healthy and
			.postgresql == $major and all(.nodes[]; .name != $name)' <<<"$status")" != true ] || return 0
	done < <(list_voters_to_join)
	return 1
}
