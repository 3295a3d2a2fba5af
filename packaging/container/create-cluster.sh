#!/usr/bin/env bash
#
# quantadb-create-cluster [HOST]
#	Permits the blank voters to create an empty cluster, once.  It does not wait for the cluster.
#
# The permission is a file in the data directory of one voter, so it is lost with the data.  That is PGDATA, which
# need not exist yet, or the directory of HOST, where this program logs in as the superuser as soon as it can.
#
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "$(readlink -f "$0")")/environment.sh"
say() { printf 'quantadb-create-cluster: %s\n' "$*" >&2; }
[[ $# -le 1 && ${1:-} != -* ]] || { echo 'usage: quantadb-create-cluster [HOST]' >&2; exit 2; }

permit_here() {
	[[ ! -e $PGDATA/quantadb/identity && ! -e $PGDATA/quantadb_witness ]] || return 0
	mkdir -p "$PGDATA" && touch "$PGDATA/create_cluster.signal" && echo created
}

permit_on() {	# host
	PGPASSWORD=${POSTGRES_PASSWORD:-} PGCONNECT_TIMEOUT=10 PGOPTIONS='-c search_path=pg_catalog -c role=none' \
		psql -XAtqw --set ON_ERROR_STOP=1 --host "$1" --username "${POSTGRES_USER:-postgres}" postgres <<-'END'
		SELECT format('COPY (SELECT WHERE false) TO %L', current_setting('data_directory') || '/create_cluster.signal'),
			'SELECT ''created'''
		WHERE pg_stat_file('quantadb/identity', true) IS NULL AND pg_stat_file('quantadb_witness', true) IS NULL \gexec
	END
}

if [ $# = 0 ]; then
	result=$(permit_here)
else
	read_variable_file POSTGRES_USER
	read_variable_file POSTGRES_PASSWORD
	until result=$(permit_on "$1"); do sleep 1; done
fi
if [ -n "$result" ]; then
	say 'the voters may create an empty cluster if all of them are blank'
else
	say 'the server is a member of a cluster already'
fi
