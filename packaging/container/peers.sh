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

# The chart also names the pods that "kubectl scale" can have added.  Such a name resolves only while its pod exists.
list_replicas() {
	local certain possible address
	{ certain=$(optional_setting $replicas_parameter) && list_addresses "$certain"; } || return
	possible=$(optional_setting quantadb_container.possible_replicas) || return
	while read -r address; do
		! getent hosts "${address%:*}" >/dev/null || echo "$address"
	done < <(list_addresses "$possible")
}

# An empty list says that there are none.
knows_replicas() { setting $replicas_parameter || setting quantadb_container.possible_replicas; } >/dev/null 2>&1

# The voters know nothing of a replica that has survived them, and it can have commits that no backup has.
# A blank server has no certificate, so it can answer only on the paths that need no TLS.
replicas_are_blank() {
	local replicas address blank
	replicas=$(list_replicas) || exit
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
	mkdir -p "$PGDATA" && write_configuration && prepare_monitor_token &&
		role=$(optional_setting quantadb.join_as) && [[ ${role,,} =~ ^(replica)?$ ]] &&
		list_addresses "$(setting quantadb.voters)"
)

# Does the cluster that PGDATA belongs to accept writes with this image's version, and without this member?
# The answer lets data be deleted, so it must come from a server that the cluster's own CA has certified.
cluster_runs_without_this_node() {
	local id name address status
	id=$(sed -n 's/^cluster=//p' "$PGDATA/quantadb/identity")
	name=$(sed -n 's/^name=//p' "$PGDATA/quantadb/identity")
	while read -r address; do
		status=$(fetch_from_member "$PGDATA" "$address" /cluster/status) || continue
		# Unlike --exit-status, this also fails for an empty answer.
		[ "$(jq --arg id "$id" --arg name "$name" --argjson major "$major" '.cluster_id == $id and .healthy and
			.postgresql == $major and all(.nodes[]; .name != $name)' <<<"$status")" != true ] || return 0
	done < <(list_voters_to_join)
	return 1
}

# Do the voters accept writes as another cluster than that of the router member here, as after a restore?
# A voter with another CA gets no token, and its answer is not verified.  But a router has no data, and needs the
# secret to join.
voters_have_another_cluster() {
	local id address status result=1
	id=$(sed -n 's/^cluster=//p' "$guest/quantadb/identity")
	while read -r address; do
		if status=$(fetch_from_member "$guest" "$address" /cluster/status); then
			[ "$(jq -r .cluster_id <<<"$status")" != "$id" ] || return 1
			[ "$(jq .healthy <<<"$status")" != true ] || result=0
		elif [ $? = "$unverified" ] && fetch "https://$address/readiness" --insecure >/dev/null; then
			result=0
		fi
	done < <(list_addresses "$(setting quantadb.voters)")
	return $result
}

watch_router() {	# HTTP port
	while sleep 10 && kill -0 $$ 2>/dev/null; do
		hosts_router || continue
		! fetch "http://localhost:$1/readiness" >/dev/null || continue
		voters_have_another_cluster || continue
		say "the voters have another cluster; stopping, so that this router joins it at the next start"
		touch "$guest/left_behind" && pg_ctl stop --silent --no-wait --mode fast && return
	done
}

# The process must not be a child of the postmaster, or hold the lock on the data directory.
follow_cluster_as_router() {
	local port
	[[ -n $voters && ${QUANTADB_JOIN_AS:-} == router ]] || return 0
	# The server removes this directory.
	[ ! -e "$guest/left_behind" ] || mv -T "$guest" "${guest%/*}/partial"
	port=$(setting quantadb.http_port)
	( (set +e; trap '' HUP; watch_router "$port") </dev/null 9<&- &)
}
