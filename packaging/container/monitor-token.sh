#!/usr/bin/env bash
#
# quantadb-monitor-token
#	Prints the token with which the status pages of this container's cluster can be read.
#
grep -s -m 1 -oE '[^[:space:]]+' /tmp/quantadb/token_in_use ||
	{ echo 'quantadb-monitor-token: this container has no token; set QUANTADB_SECRET_FILE' >&2; exit 1; }
