#!/usr/bin/env bash
#
# upgrade.sh [CASE...]
#	Runs on the confined Docker engine.  Upgrades the cluster of the compose file from 17 to 18, as
#	docs/upgrade/containers.md describes, while clients write through routers.
#
# shellcheck disable=SC2016,SC2034,SC2154,SC2317 # variables of containers and of common.sh; functions that await calls
set -uo pipefail
# shellcheck source=/dev/null
. test/containers/common.sh
export QUANTADB_IMAGE PGPASSWORD PGUSER=postgres PGCONNECT_TIMEOUT=10
major=17-18 poll_seconds=2
old=localhost/quantadb-17 both=localhost/quantadb-17-18 new=localhost/quantadb-18
declare -A clients=()

container() { echo "quantadb-$1-1"; }
inside() { docker exec "$(container "$1")" "${@:2}"; }
address() { docker inspect --format '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$(container "$1")"; }
get() { inside "$1" curl --silent --fail --max-time 10 "http://localhost:8432$2"; }	# node, path
shows() { get "$1" /upgrade | jq -e "$2"; }	# node, condition
own_progress() { shows "$1" ".nodes[] | select(.name == \"$1\").progress == \"$2\""; }
ask() { psql -XAtq -h 127.0.0.1 -p 9430 -c "$1"; }
answers() { [ "$(ask "$1")" = "$2" ]; }
await_redundancy() { await answers 'SELECT can_lose FROM quantadb_status()' 1; }
starts() { docker inspect --format '{{.State.StartedAt}}' "$(container "$1")"; }
data_of() { docker inspect --format '{{.Mountpoint}}' "quantadb_$1"; }

request() {	# value of quantadb.upgrade_to
	inside db1 quantadb config set "quantadb.upgrade_to=$1" >/dev/null
}

# Each health check starts a process in the container, which adds up on a small machine.
override() {	# node, its variables, its volume
	echo "  $1: {environment: {$2}, healthcheck: {interval: 15s, timeout: 60s}, volumes: !override" \
		"[${3:+$3, }'secrets:/etc/quantadb/secrets:ro', '$work/store:/store', '$work/conf:/etc/quantadb/conf.d:ro']}"
} >>"$work/override.yaml"

replace_containers() {	# image, nodes
	local node
	QUANTADB_IMAGE=$1
	for node in "${@:2}"; do
		compose_up --no-deps "$node"
		await_redundancy
	done
}

start_client() {	# number, node
	python3 test/containers/client.py "host=$(address "$2") port=9432" "$1" "$work/stop.$1" >"$work/acked.$1" &
	clients[$1]=$!
	await test -s "$work/acked.$1"
}

has_written_or_ended() { grep -q '|18$' "$work/acked.$1" || ! kill -0 "${clients[$1]}"; }

end_client() {	# number, name of the result
	await has_written_or_ended "$1"
	touch "$work/stop.$1"
	wait "${clients[$1]}"
	is "$2" "$? $(cut -d '|' -f 3 "$work/acked.$1" | uniq | xargs)" '0 17 18'
}

has_rows() {	# node
	[ "$(inside "$1" psql -XAt -c 'SELECT * FROM acked ORDER BY 1, 2')" = "$(cat "$work"/acked.*)" ]
}

check_rows() {	# nodes
	local node
	for node in "$@"; do
		await has_rows "$node"
		is "$node has each acknowledged row once, and runs" "$(inside "$node" psql -XAtc 'SHOW server_version_num' | cut -c 1-2)" 18
	done
}

await_done() {	# nodes
	local node
	for node in "$@"; do await shows "$node" '.state == "done"'; done
}

# The container is not restarted, and must not change the volume.
is_refused() {	# name, node, image, part of the message
	local before output
	before=$(find "$(data_of "$2")" -printf '%p %s %T@\n' | cksum)
	output=$(QUANTADB_IMAGE=$3 compose run --rm --no-deps -T "$2" 2>&1 </dev/null)
	is "$1" "$? $(grep -cF "$4" <<<"$output") $(find "$(data_of "$2")" -printf '%p %s %T@\n' | cksum)" "1 1 $before"
}

program_of() { docker top "$(container "$1")" -o pid,args | awk '$2 == "quantadb" && $3 == "upgrade" {print $1; exit}'; }
signal_program() { kill "-$1" "$(program_of "$2")"; }

# PostgreSQL 17.12 gives each new column an option that 18.6 rejects, so that the upgrade is refused.  This
# makes the test's tables like those of an earlier minor release.
forget_column_versions() {
	inside db1 sh -c 'PGPASSWORD=$(cat "$POSTGRES_PASSWORD_FILE") psql -Xq -h localhost -p 9432 -c "$0"' \
		"UPDATE pg_attribute SET attoptions = NULL WHERE attoptions::text LIKE '{pg_attver=%'"
}

witness_identity() { grep -E '^(member|incarnation)=' "$(data_of db3)/quantadb_witness/pg_replslot/quantadb/identity"; }
has_backup() { answers 'SELECT last_success IS NOT NULL FROM quantadb_backups' t; }

# A stopped program holds back the decision, so each kill hits its step.
kill_around_decision() {	# the primary, the replica
	local files
	files=$(data_of "$1")/quantadb/pgsql_tmp_upgrade
	await shows "$2" '.phase == "frozen"'
	signal_program STOP "$2"
	compose kill "$1"
	is 'the last primary is killed before the decision' "$(get "$2" /upgrade | jq -r .phase)" frozen
	docker start "$(container "$1")" >/dev/null
	await own_progress "$1" staged
	inside "$2" quantadb-health >/dev/null
	is 'in the pause, a container is healthy, and a router member is ready' "$? $(get router /readiness | jq .ok)" '0 true'

	# The directory makes a rename fail when half of the files have been moved.
	signal_program STOP "$1"
	install -d -o 999 "$files"/retired/{base,base/obstacle}
	signal_program CONT "$2"
	await shows "$1" '.phase | IN("switching", "done")'
	compose kill "$1"
	is 'it is killed again after the decision' "$(cat "$(data_of "$1")/PG_VERSION") $(grep step "$files/progress")" '17 step=1'
	docker start "$(container "$1")" >/dev/null
	await has_logged "$(container "$1")" 'could not complete the upgrade'
	compose stop "$1"
	is 'and then ends in the middle of the exchange' "$(grep step "$files/progress") $(find "$(data_of "$1")" -maxdepth 1 -name PG_VERSION | wc -l)" 'step=2 0'
	is_refused 'an image with one version leaves that volume alone' "$1" "$old" 'was interrupted'
	rm -r "$files/retired/base"
	docker start "$(container "$1")" >/dev/null
}

# Two data nodes with backups, and a witness.  Their volumes are their data directories, as in the official image of 17.
case_kills() {
	local node primary replica=db1 identity before voters="QUANTADB_VOTERS: 'db1, db2, db3/witness'"
	for node in db1 db2 db3; do
		override "$node" "$voters, PGDATA: /var/lib/postgresql/data, QUANTADB_BACKUP: 'on', QUANTADB_BACKUP_PATH: /store" "'$node:/var/lib/postgresql/data'"
	done
	override router "$voters"
	QUANTADB_IMAGE=$both
	permit_cluster
	compose_up db1 db2 db3 router
	PGPASSWORD=$(inside db1 cat /etc/quantadb/secrets/password)
	await ask "SELECT quantadb_set('failover_timeout', '10s')"
	await ask "SELECT quantadb_set('lease_duration', '5s')"
	await ask "SELECT quantadb_set('open_timeout', '60s')"
	await_redundancy
	await has_backup
	ask "CREATE TABLE acked (client int, n int, major int DEFAULT current_setting('server_version_num')::int / 10000)"
	forget_column_versions
	primary=$(ask 'SELECT node FROM quantadb_status()')
	[ "$primary" != db1 ] || replica=db2
	identity=$(witness_identity)
	before=$(starts "$replica")
	start_client 1 router
	start_client 2 "$replica"

	request 18
	kill_around_decision "$primary" "$replica"
	await_done db1 db2 db3
	is 'the other container has not restarted' "$(starts "$replica")" "$before"
	end_client 2 'a client of its router has kept its connection'
	is 'the files of the old version are gone' "$(find "$(data_of db1)" "$(data_of db2)" -name pgsql_tmp_upgrade | wc -l)" 0
	await has_backup
	is 'the new version has a full backup' "$(inside "$replica" quantadb-backup pgbackrest info --output=json |
		jq -r '.[0] | .backup[-1] as $last | "\($last.type) \(.db[] | select(.id == $last.database.id).version)"')" 'full 18'

	await_redundancy
	replace_containers "$new" db3 db2 db1
	is 'the witness is the same member in the image of 18' "$(witness_identity)" "$identity"
	end_client 1 'a client of the router container has kept its connection through all of that'
	check_rows db1 db2

	compose rm --stop --force db2
	is_refused 'the image of 17 refuses the data of 18' db2 "$old" 'has data of PostgreSQL 18, but this image has PostgreSQL 17'
	docker volume rm quantadb_db2 >/dev/null
	replace_containers "$both" db2
	is 'a node that has lost its volume gets the new version' "$(get db2 /upgrade | jq .postgresql)" 18
	QUANTADB_IMAGE=$old
	compose_up --no-deps --force-recreate router
	is 'a router of 17 joins the cluster of 18' "$(ask 'SELECT max(major) FROM acked')" 18
}

# One node, which begins with the image of 17.
case_refusals() {
	override db1 'QUANTADB_VOTERS: db1' "'db1:/var/lib/postgresql'"
	QUANTADB_IMAGE=$old
	permit_cluster
	compose_up db1
	inside db1 psql -Xq -c 'CREATE DATABASE closed ALLOW_CONNECTIONS false' \
		-c "CREATE COLLATION stale (locale = 'en_US.utf8', version = '0.1'); CREATE TABLE names (name text COLLATE stale)" 2>/dev/null
	forget_column_versions
	request 18
	is 'an image with one version says that it cannot upgrade' "$(get db1 /upgrade | jq -r .state)" failed

	QUANTADB_IMAGE=$both
	compose_up --no-deps db1
	await shows db1 '.state == "failed"'
	is 'a refusal shows outside, and ends the tries' "$(get db1 /upgrade | jq -r '"\(.postgresql) \(.phase) \(.why_not | test("closed database"))"')" '17 none true'
	is 'the command itself names the setting' "$(inside db1 quantadb upgrade --to 18 2>&1 | grep -c quantadb.upgrade_to=18)" 1
	request 0
	await shows db1 '.state == "idle"'
	inside db1 psql -Xqc 'DROP DATABASE closed'
	request 18
	await shows db1 '.why_not | test("version of a collation")'
	is 'after a new request, a changed collation is refused' "$(get db1 /upgrade | jq -r .phase)" none
	inside db1 psql -Xqc 'ALTER COLLATION stale REFRESH VERSION' 2>/dev/null
	await_done db1
	is 'the next try succeeds when the cause is gone' "$(get db1 /upgrade | jq -r '"\(.postgresql) \(.phase)"')" '18 done'
}

[ $# != 0 ] || set -- refusals kills
for name in "$@"; do
	work=$(mktemp -d)
	mkdir -m 755 "$work/conf"
	install -d -o 999 "$work/store"
	echo 'quantadb.upgrade_max_pause = 20min' >"$work/conf/upgrade.conf"
	echo services: >"$work/override.yaml"
	"case_$name"
	[ "$status" = 0 ] || { show_logs; break; }
	compose --profile router down --volumes
done
exit "$status"
