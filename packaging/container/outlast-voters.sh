#!/usr/bin/env bash
#
# outlast-voters.sh SECONDS
#	On a read replica, waits for at most that time while a primary accepts writes.  The Helm chart runs it
#	before a pod stops.  If all pods stop together, the replica then gets the primary's last commits.
#
set -u
{ read -r _ _ http_port _ </tmp/quantadb/probe; } 2>/dev/null || exit 0

follows_primary() {
	[ "$(curl --silent --max-time 1 --noproxy '*' "http://localhost:$http_port/cluster/status" |
		jq '.node as $self | .healthy and any(.nodes[]; .name == $self and .role == "replica")')" = true ]
} 2>/dev/null

while [ $SECONDS -lt "$1" ] && follows_primary; do sleep 0.2; done
