#!/usr/bin/env bash
#
# checks.sh
#	Runs on the confined Docker engine.  Tests the image's conventions and the compose file.
#
# shellcheck disable=SC2317 # functions that await calls
set -uo pipefail
export QUANTADB_IMAGE=localhost/quantadb
work=$(mktemp -d)
status=0

is() {	# name, found, expected
	if [ "$2" = "$3" ]; then
		echo "ok - image: $1"
	else
		printf 'not ok - image: %s\n#   found: %s\n#   expected: %s\n' "$1" "$2" "$3"
		status=1
	fi
}

await() {	# command
	local end=$((SECONDS + 600))
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] || { echo "not ok - image: timed out waiting for $*"; show_logs; exit 1; }
		sleep 0.5
	done
}

show_logs() {
	local name
	for name in $(docker ps --all --format '{{.Names}}'); do docker logs --tail 40 "$name" 2>&1 | sed "s/^/# $name: /"; done
}

has_logged() { [[ $(docker logs "$1" 2>&1) == *"$2"* ]]; }

# ---- one server ----

start_single() {	# options of docker run
	docker rm --force single >/dev/null 2>&1
	docker run --detach --name single --read-only --tmpfs /tmp --cap-drop ALL --user 12345 --volume single:/var/lib/postgresql/data \
		--env PGDATA=/var/lib/postgresql/data/pgdata --volume "$work/scripts:/docker-entrypoint-initdb.d:ro" "$@" >/dev/null
}

ask_single() { docker exec single psql -XAtq -U owner -d shop -c "$1"; }

check_single() {
	local account=(--env POSTGRES_USER=owner --env POSTGRES_DB=shop --env "POSTGRES_PASSWORD=it's a \$ecret")
	mkdir -m 755 "$work/scripts"
	echo 'CREATE TABLE runs AS SELECT 1 AS n' >"$work/scripts/1.sql"
	echo 'INSERT INTO runs VALUES (2)' | gzip >"$work/scripts/2.sql.gz"
	# shellcheck disable=SC2016 # expanded in the container
	echo '[ -z "${HANG:-}" ] || { echo hanging; sleep 3600; }' >"$work/scripts/3.sh"

	start_single "$QUANTADB_IMAGE"
	is 'a new server needs a password' "$(docker wait single) $(docker logs single 2>&1 | grep -c 'needs a password')" '1 1'

	start_single "${account[@]}" --env HANG=1 "$QUANTADB_IMAGE"
	await has_logged single hanging
	start_single "${account[@]}" "$QUANTADB_IMAGE" -c work_mem=7MB
	await docker exec single quantadb-health
	is 'an interrupted initialization starts again, under any user ID' "$(ask_single 'SELECT array_agg(n ORDER BY n) FROM runs')" '{1,2}'
	is 'options reach the server' "$(ask_single 'SHOW work_mem')" 7MB
	is 'the password works' \
		"$(docker exec single sh -c 'PGPASSWORD=$POSTGRES_PASSWORD psql -XAt -h "$(hostname)" -U owner shop -c "SELECT 1"')" 1
	docker stop --time 300 single >/dev/null
	is 'the server stops cleanly' "$(docker wait single)" 0

	# The volume of a plain server becomes a cluster.
	echo 0123456789abcdef0123456789abcdef >"$work/secret"
	start_single "${account[@]}" --volume "$work/secret:/secret:ro" --env QUANTADB_SECRET_FILE=/secret --env QUANTADB_VOTERS=localhost "$QUANTADB_IMAGE"
	await docker exec single quantadb-health
	is 'an existing volume becomes a cluster, and the scripts do not run again' \
		"$(ask_single 'CREATE EXTENSION quantadb; SELECT state, (SELECT count(*) FROM runs) FROM quantadb_status()')" 'primary|2'
	docker rm --force single >/dev/null
}

# ---- the compose file ----

compose() { docker compose --progress quiet --file packaging/container/compose.yaml --file "$work/override.yaml" "$@"; }
compose_up() { compose up --wait --wait-timeout 600 || { echo 'not ok - image: docker compose up --wait'; show_logs; exit 1; }; }
ask() { psql -XAtq 'host=127.0.0.1,127.0.0.1,127.0.0.1 port=9431,9432,9433 user=postgres' -c "$1"; }
answers() { [ "$(ask "$1")" = "$2" ]; }
await_redundancy() { await answers 'SELECT can_lose FROM quantadb_status()' 1; }

check_compose() {
	local service primary
	mkdir -m 755 "$work/seed"
	echo 'CREATE TABLE t AS SELECT 1 AS n' >"$work/seed/seed.sql"
	echo services: >"$work/override.yaml"
	for service in db1 db2 db3; do
		echo "  $service: {volumes: ['$work/seed:/docker-entrypoint-initdb.d:ro']}" >>"$work/override.yaml"
	done
	compose_up
	PGPASSWORD=$(compose exec -T db1 cat /etc/quantadb/secrets/password)
	export PGPASSWORD
	await_redundancy
	is 'one command gives three voters' "$(ask "SELECT string_agg(host, ' ' ORDER BY host) FROM quantadb_nodes WHERE role = 'voter'")" 'db1 db2 db3'
	is 'the initialization script has run on one of them' "$(compose logs | grep -c 'running /docker-entrypoint-initdb.d')" 1

	await ask 'INSERT INTO t VALUES (2)'
	primary=$(ask 'SELECT node FROM quantadb_status()')
	compose kill "$primary"
	await ask 'INSERT INTO t VALUES (3)'
	is 'the rows survive the loss of the primary' "$(ask 'SELECT array_agg(DISTINCT n) FROM t')" '{1,2,3}'

	compose down
	docker volume rm "quantadb_$primary" >/dev/null
	compose_up
	await_redundancy
	is 'a node whose volume was deleted replaces itself' \
		"$(ask "SELECT node FROM quantadb_journal WHERE event = 'replace'") $(compose exec -T "$primary" psql -XAtc 'SELECT array_agg(DISTINCT n) FROM t')" \
		"$primary {1,2,3}"
}

check_single
check_compose
[ $status = 0 ] || show_logs
exit $status
