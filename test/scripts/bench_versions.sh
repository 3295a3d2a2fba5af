#!/usr/bin/env bash
#
# bench_versions.sh
#	Prints failover and commit benchmarks side by side for this machine's PostgreSQL and
#	for the versions in Debian 13 and testing (in_debian.sh).  Needs root.
#
set -euo pipefail
cd "$(dirname "$0")/../.."

# shellcheck disable=SC2016 # it runs in each release
measure='"$(scripts/pg_config.sh)" --version &&
	QUANTADB_BENCH_WAYS="kill_all switchover" make -s bench ONLY="commits failover"'

row() {	# what runs a command in that release
	local said
	said=$("$@" sh -c "$measure" 2>&1) || { echo "$said" >&2; status=1; }
	sed -nE 's/^PostgreSQL ([^ ]+).*/| \1/p; s/^no writes .* p50 ([0-9]+ ms).*/| \1/p
		s/^(not )?ok .* commits per second over stock: (.*), limit.*/| \2/p' <<<"$said" | tr '\n' ' '
	echo '|'
}

status=0
echo '| PostgreSQL | commits a second, over stock: 1 client | 4 | 16 | no writes after kill -9, p50 | at a switchover |'
echo '|---|---|---|---|---|---|'
row env
row test/scripts/in_debian.sh trixie
row test/scripts/in_debian.sh forky
exit "$status"
