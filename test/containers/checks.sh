#!/usr/bin/env bash
#
# checks.sh
#	Runs on the confined Docker engine.  Tests the image's conventions and the compose file, for
#	PostgreSQL 17 and 18.
#
# shellcheck disable=SC2154,SC2317 # "status" of common.sh; functions that await calls
set -uo pipefail
export QUANTADB_IMAGE
# shellcheck source=/dev/null
. test/containers/common.sh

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
	echo 'INSERT INTO runs VALUES (4)' | docker run --rm --interactive "$QUANTADB_IMAGE" xz >"$work/scripts/4.sql.xz"
	echo 'INSERT INTO runs VALUES (5)' | docker run --rm --interactive "$QUANTADB_IMAGE" zstd >"$work/scripts/5.sql.zst"
	echo 6 >"$work/scripts/six"
	cat >"$work/scripts/6.sh" <<-'END'
		SIX_FILE=/docker-entrypoint-initdb.d/six
		file_env SIX
		file_env SEVEN 7
		docker_process_sql <<<"INSERT INTO runs VALUES ($SIX), ($SEVEN)"
	END
	mkdir -m 755 "$work/scripts/passwords"
	echo 'from a file' >"$work/scripts/passwords/reader"
	echo 'CREATE ROLE reader LOGIN' >"$work/scripts/7.sql"

	start_single "$QUANTADB_IMAGE"
	is 'a new server needs a password' "$(docker wait single) $(docker logs single 2>&1 | grep -c 'needs a password')" '1 1'

	start_single "${account[@]}" --env HANG=1 "$QUANTADB_IMAGE"
	await has_logged single hanging
	start_single "${account[@]}" --env QUANTADB_PASSWORD_DIR=/docker-entrypoint-initdb.d/passwords "$QUANTADB_IMAGE" -c work_mem=7MB
	await docker exec single quantadb-health
	is 'an interrupted initialization starts again, under any user ID' "$(ask_single 'SELECT array_agg(n ORDER BY n) FROM runs')" '{1,2,4,5,6,7}'
	is 'options reach the server' "$(ask_single 'SHOW work_mem')" 7MB
	is 'the password works' \
		"$(docker exec single sh -c 'PGPASSWORD=$POSTGRES_PASSWORD psql -XAt -h "$(hostname)" -U owner shop -c "SELECT 1"')" 1
	is 'a role that a script creates gets the password in its file' \
		"$(docker exec single sh -c 'PGPASSWORD="from a file" psql -XAt -h "$(hostname)" -U reader shop -c "SELECT 1"')" 1
	docker stop --time 300 single >/dev/null
	is 'the server stops cleanly' "$(docker wait single)" 0

	# The volume of a plain server becomes a cluster.
	echo 0123456789abcdef0123456789abcdef >"$work/secret"
	start_single "${account[@]}" --volume "$work/secret:/secret:ro" --env QUANTADB_SECRET_FILE=/secret --env QUANTADB_VOTERS=localhost "$QUANTADB_IMAGE"
	await docker exec single quantadb-health
	is 'an existing volume becomes a cluster, and the scripts do not run again' \
		"$(ask_single 'CREATE EXTENSION quantadb; SELECT state, (SELECT count(*) FROM runs) FROM quantadb_status()')" 'primary|6'
	docker rm --force single >/dev/null
}

# ---- starting as root, with a separate volume for the WAL ----

start_as_root() {	# options of docker run
	docker rm --force root >/dev/null 2>&1
	docker run --detach --name root --user 0 --volume "$work/data:/data" --volume "$work/wal:/wal" --volume "$work/password:/password:ro" \
		--env PGDATA=/data --env POSTGRES_INITDB_WALDIR=/wal/wal --env POSTGRES_PASSWORD_FILE=/password "$@" "$QUANTADB_IMAGE" >/dev/null
}

has_exited() { [ "$(docker inspect --format '{{.State.Running}}' "$1")" = false ]; }

is_refused() {	# name, container, part of the message
	await has_exited "$2"
	is "$1" "$(docker wait "$2") $(docker logs "$2" 2>&1 | grep -cF "$3")" '1 1'
}

check_root() {
	mkdir -p "$work"/{data,wal}/lost+found
	install -m 600 <(echo secret) "$work/password"
	start_as_root --env POSTGRES_INITDB_WALDIR=/data/pg_wal
	is_refused 'a WAL directory inside the data directory is refused' root 'must be outside PGDATA'

	start_as_root
	await docker exec root quantadb-health
	is 'root reads the password, prepares both volumes and becomes user 999' \
		"$(stat -c %u "$work/data/postmaster.pid") $(readlink "$work/data/pg_wal")" '999 /wal/wal'
	docker exec root psql -Xqc 'CREATE TABLE t AS SELECT 1 AS n'

	# A power failure leaves the empty file, and Kubernetes' fsGroup changes the modes.
	docker rm --force root >/dev/null
	: >"$work/data/postmaster.pid"
	chmod -R g+rwX "$work/data"
	start_as_root
	await docker exec root quantadb-health
	is 'the server starts despite an empty lock file and group access' "$(docker exec root psql -XAtc 'TABLE t')" 1

	docker rm --force root >/dev/null
	rm -r "$work/data"
	start_as_root
	is_refused 'a lost data volume whose WAL remains is reported' root 'has the WAL of a data directory'
	docker rm root >/dev/null
}

# ---- the mount points of the official image ----

start_mounted() {	# options of docker run
	docker rm --force --volumes mounted >/dev/null 2>&1
	docker run --detach --name mounted --env POSTGRES_PASSWORD=secret "$@" "$QUANTADB_IMAGE" >/dev/null
}

keeps_data() {	# name, options of docker run
	start_mounted "${@:2}"
	await docker exec mounted quantadb-health
	docker exec mounted psql -Xqc 'CREATE TABLE t AS SELECT 1 AS n'
	start_mounted "${@:2}"
	await docker exec mounted quantadb-health
	is "$1" "$(docker exec mounted psql -XAtc 'TABLE t')" 1
}

check_mounts() {
	local usual=/var/lib/postgresql other=/var/lib/postgresql/data
	[ "$major" -ge 18 ] || usual=/var/lib/postgresql/data other=/var/lib/postgresql
	keeps_data "a volume on $usual outlives its container" --volume "usual:$usual"
	start_mounted --volume "other:$other"
	is_refused "a volume on $other, which would stay unused, is refused" mounted "the volume on \"$other\" does not hold"
	keeps_data 'and is used with the PGDATA of the hint' --volume "other:$other" --env "PGDATA=$other/pgdata"
	docker rm --force --volumes mounted >/dev/null
}

# ---- backups ----

start_member() {	# name, options of docker run
	docker run --detach --name "$1" --hostname "$1" --network members --volume "$work/store:/store" --volume "$work/secret:/secret:ro" \
		--env POSTGRES_PASSWORD=secret --env QUANTADB_SECRET_FILE=/secret --env QUANTADB_VOTERS=voter \
		--env QUANTADB_BACKUP=on --env QUANTADB_BACKUP_PATH=/store "${@:2}" "$QUANTADB_IMAGE" >/dev/null
}

ask_member() { docker exec "$1" psql -XAtq -c "$2"; }
holds() { [ "$(ask_member "$@")" = t ]; }
is_healthy_or_exited() { docker exec "$1" quantadb-health || has_exited "$1"; }

check_backups() {
	docker network create members >/dev/null
	install -d -o 999 "$work/store"
	mkdir -m 755 "$work/conf"
	start_member voter --volume "$work/conf:/etc/quantadb/conf.d:ro"
	docker exec voter quantadb-create-cluster
	start_member router --env QUANTADB_JOIN_AS=router
	await holds voter 'SELECT last_success IS NOT NULL FROM quantadb_backups'
	await docker exec router quantadb-health
	ask_member router "SELECT pg_stat_reset_shared('archiver'), pg_create_restore_point('a'), pg_switch_wal()" >/dev/null
	await holds router 'SELECT archived_count + failed_count > 0 FROM pg_stat_archiver'
	is "a router's host with the same variables neither keeps nor stores its own WAL" \
		"$(ask_member router 'SELECT failed_count FROM pg_stat_archiver') $(find "$work/store" -name archive.info | wc -l)" '0 1'
	await holds voter "SELECT count(quantadb_drain(name, 0) IS NULL) = 1 FROM quantadb_nodes WHERE role = 'router'"
	await docker exec router bash -o pipefail -c 'quantadb-health | grep drained'
	docker rm --force --volumes router >/dev/null

	echo 'max_prepared_transactions = 2' >"$work/conf/prepared.conf"
	docker restart --time 300 voter >/dev/null
	await docker exec voter quantadb-health
	docker exec voter psql -Xq -c "BEGIN; CREATE TABLE t AS SELECT 1 AS n; PREPARE TRANSACTION 'a'" -c "COMMIT PREPARED 'a'"
	docker exec voter quantadb-backup pgbackrest check
	docker rm --force --volumes voter >/dev/null
	start_member voter
	docker exec voter quantadb-create-cluster
	await is_healthy_or_exited voter
	is 'an empty volume is restored, although max_prepared_transactions was raised after the backup' "$(ask_member voter 'TABLE t')" 1
	docker rm --force --volumes voter >/dev/null
}

check_configuring_script() {
	local name
	echo 'ALTER SYSTEM SET max_connections = 200' >"$work/tune.sql"
	for name in first second; do
		start_member $name --env QUANTADB_BACKUP=off --env QUANTADB_VOTERS=first,second --volume "$work/tune.sql:/docker-entrypoint-initdb.d/tune.sql:ro"
	done
	docker exec second quantadb-create-cluster
	is_refused 'a script that would configure only one node is refused' first "tune.sql changed the server's configuration"
	docker rm --force --volumes first second >/dev/null
}

# ---- the compose file ----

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
	permit_cluster
	compose_up
	PGPASSWORD=$(compose exec -T db1 cat /etc/quantadb/secrets/password)
	export PGPASSWORD
	await_redundancy
	is 'two commands give three voters' \
		"$(ask "SELECT string_agg(host, ' ' ORDER BY host) FROM quantadb_nodes WHERE role = 'voter'")" 'db1 db2 db3'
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

for major in 17 18; do
	QUANTADB_IMAGE=localhost/quantadb:$major
	work=$(mktemp -d)
	check_single
	check_mounts
	check_root
	check_backups
	check_configuring_script
	check_compose
	[ "$status" = 0 ] || { show_logs; break; }
	compose down
	docker network rm members >/dev/null
	docker volume prune --all --force >/dev/null
done
exit "$status"
