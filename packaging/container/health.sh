#!/usr/bin/env bash
#
# quantadb-health
#	The image's health check.  A server of a cluster must be ready, and any other must accept
#	connections.  The entrypoint writes the file "probe" just before it starts the server.
#
set -u
# A container must not be replaced because a major upgrade pauses writes.
if { read -r end </tmp/quantadb/paused_until; } 2>/dev/null && [ $EPOCHSECONDS -lt "$end" ]; then exit 0; fi
{ read -r kind port http_port data </tmp/quantadb/probe; } 2>/dev/null || { echo "the data directory is being prepared"; exit 1; }
if [ "$kind" = cluster ] || [ -e "$data/quantadb/identity" ]; then
	answer=$(curl --silent --show-error --fail-with-body --noproxy '*' "http://localhost:$http_port/readiness")
	status=$?
	echo "$answer"
	# A restart does not end a drain.  The reason is longer if something else is wrong too.
	[[ $status == 0 || $answer == *'"this node is drained"'* ]] || exit 1
else
	pg_isready --port "$port" --dbname postgres || exit 1
fi
