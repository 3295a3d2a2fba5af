#!/usr/bin/env bash
#
# adoption.sh ROOT DIRECTORY
#	Moves existing servers to the Ansible role, works with them, and leaves again, while a client writes.  The
#	machines are those of ansible.sh.  They have host names, with Debian's line for 127.0.1.1, and the inventory
#	has only those.  Prints TAP lines.  run.sh calls this in new network and mount namespaces.
#
# STAGES selects among the functions in the list at the end.  To get machines for a trial by hand, run
#
#	REUSE=1 WAYS=adoption STAGES='patroni keep' test/packages/run.sh trixie
#
# It starts Debian's Patroni on db1 to db3 (10.0.0.1 to 10.0.0.3), with the database shop of the user app, whose
# password is "hush", and an empty db4.  They run until you interrupt it.  With STAGES='empty keep', all are empty.
# The controller, number 9, has etcd, psql, and a copy of packaging/ansible with quantadb.gpg in /srv/ansible.  Its
# user deployer can log in to the others and use sudo.  They have the apt repository in /srv/repo, and share
# /srv/store.  In build/packages/trixie.machines:
#
#	./on 9 runuser -l deployer		runs a command on a machine
#	./replace 2						destroys a machine, and boots an empty one with its name and address
#
# shellcheck disable=SC2016 # expanded on the machines
set -euo pipefail
base=$1 directory=$2
export HOME=/root DEBIAN_FRONTEND=noninteractive MACHINE_OWNS_NETWORK=1
unset TMPDIR http_proxy https_proxy HTTPS_PROXY

# shellcheck source=test/packages/machines.sh
. "$(dirname "$0")/machines.sh"
# shellcheck source=test/packages/controller.sh
. "$(dirname "$0")/controller.sh"
controller=9

name_machine() {	# node
	on "$1" sh -c 'hostname "db$0"; echo "127.0.0.1 localhost" >/etc/hosts
		for n in 1 2 3 4; do [ $n = "$0" ] && echo "127.0.1.1 db$n" || echo "10.0.0.$n db$n"; done >>/etc/hosts' "$1"
}

replace() {	# node
	[ ! -e "$directory/n$1" ] || discard_machine "$1"
	boot "$1"
	name_machine "$1"
}

empty() {
	local n
	for n in 1 2 3 4; do replace "$n"; done
	[ ! -e "$directory/n9" ] || discard_machine 9
	find "$directory/store" -mindepth 1 -delete
	boot_controller
	name_machine 9
	control sed -i '/ansible_host/d' inventory.yml
	set_variables <<-END
		{"vault_secret": "hush-hush-hush-hush-hush", "vault_app_password": "hush", "quantadb_timeout": 180,
		 "quantadb_address_parameters": {"HEARTBEAT": 2, "FAILED_CHECKS": 10},
		 "quantadb_cluster_settings": {"failover_timeout": "6s", "lease_duration": "4s"},
		 "quantadb_settings": {"quantadb.heartbeat_interval": "300ms"}}
	END
}

on_three() {	# command...
	local n jobs=()
	for n in 1 2 3; do on "$n" "$@" >&2 & jobs+=($!); done
	for n in "${jobs[@]}"; do wait "$n"; done
}

add_variables() { jq "$1" "$directory/vars.json" | set_variables; }
leader() { for n in 1 2 3; do [ "$(ask "$n" 'SELECT pg_is_in_recovery()')" = t ] || echo "$n"; done; }
await_standbys() { await 2 ask "$(leader)" "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"; }
shop() { PGDATABASE=shop ask "$@"; }
changes_nothing_again() { succeeds; changes_nothing; }

fill() {	# node
	ask "$1" "CREATE ROLE app LOGIN PASSWORD 'hush'"
	ask "$1" 'CREATE DATABASE shop OWNER app'
	shop "$1" 'SET ROLE app; CREATE TABLE w (n int PRIMARY KEY);
		CREATE TABLE orders AS SELECT n, md5(n::text) AS item FROM generate_series(1, 100000) n'
}

# ---- the load ----

# The client knows nothing of QuantaDB.  It notes each acknowledged row, with the time.
start_load() {
	on 9 bash -c 'rm -f /var/tmp/stop; n=$((1000000 * (EPOCHSECONDS % 2000)))
		until [ -e /var/tmp/stop ]; do
			! PGPASSWORD=hush /usr/lib/postgresql/$0/bin/psql -Xqc "INSERT INTO w VALUES ($((++n)))" 2>/dev/null \
				"host=db1,db2,db3 user=app dbname=shop target_session_attrs=read-write connect_timeout=2" ||
				echo "$n $EPOCHREALTIME"
			sleep 0.3
		done' "$major" >"$directory/load" &
	load=$!
	await_writes
}

has_more_rows() { [ "$(wc -l <"$directory/load")" -le "$1" ] || echo yes; }
await_writes() { await yes has_more_rows $(($(wc -l <"$directory/load") + 2)); }

stop_load() {	# what has happened
	local n pause
	await_writes
	on 9 touch /var/tmp/stop
	wait "$load"
	for n in 1 2 3; do
		await 0 shop "$n" "SELECT count(*) FROM unnest('{$(cut -d' ' -f1 "$directory/load" | paste -sd,)}'::int[]) n
			WHERE n NOT IN (TABLE w)"
	done
	pause=$(awk 'NR > 1 && $2 - last > most { most = $2 - last } { last = $2 } END { printf "%.1f", most }' \
		"$directory/load")
	[ "${pause%.*}" -lt 30 ] || die "$1: writes paused for $pause s"
	passed "$1, and keeps all $(wc -l <"$directory/load") acknowledged rows; the longest pause is $pause s"
}

# ---- Patroni ----

start_patroni() {	# unit
	on 9 systemd-run -q etcd --data-dir=/var/tmp/etcd --{listen,advertise}-client-urls=http://10.0.0.9:2379
	on 1 systemctl -q enable --now "$1"
	await 1 ask 1 "SELECT count(*) FROM pg_roles WHERE rolname = 'replicator'"
	for n in 2 3; do on "$n" systemctl -q enable --now "$1"; done
	await '2|1' ask 1 "SELECT count(*), count(*) FILTER (WHERE sync_state = 'sync') FROM pg_stat_replication
		WHERE state = 'streaming'"
	fill 1
}

# This is the set-up of Debian's README.
patroni() {
	empty
	on_three sh -ec 'mkdir -p /etc/postgresql-common/createcluster.d
		echo "create_main_cluster = false" >/etc/postgresql-common/createcluster.d/test.conf
		apt-get -qqy install "postgresql-$0" patroni python3-etcd iproute2 >/dev/null
		printf "etcd3:\n  host: 10.0.0.9:2379\n" >/etc/patroni/dcs.yml
		sed -i -e "s/^#\(    synchronous_mode:\) false/\1 true/" -e "s/^#\(      - host .*@NETWORK@\)/\1/" \
			-e "s/loop_wait: 10/loop_wait: 2/" -e "s/^  parameters:$/&\n    work_mem: 7MB/" /etc/patroni/config.yml.in
		pg_createconfig_patroni --hostip="$(hostname -I | xargs)" --network=10.0.0.0/24 "$0" shop' "$major"
	start_patroni "patroni@$major-shop"
}

# Here the files are in the data directory, every login needs a password, and Debian's own server is unused.
upstream_patroni() {
	empty
	on_three sh -ec 'apt-get -qqy install "postgresql-$0" patroni python3-etcd >/dev/null
		systemctl stop postgresql "postgresql@$0-main"
		systemctl -q disable postgresql
		cat >/etc/patroni/config.yml <<-END
			{scope: shop, name: patroni-$(hostname), etcd3: {host: "10.0.0.9:2379"},
			 restapi: {listen: "0.0.0.0:8008", connect_address: "$(hostname -I | xargs):8008"},
			 bootstrap: {dcs: {loop_wait: 2, synchronous_mode: true}, initdb: [data-checksums, {encoding: UTF8}]},
			 postgresql: {listen: "0.0.0.0:5432", connect_address: "$(hostname -I | xargs):5432",
			  data_dir: /var/lib/postgresql/patroni, bin_dir: /usr/lib/postgresql/$0/bin,
			  pg_hba: [local all all md5, host all all all md5, host replication replicator all md5],
			  authentication: {superuser: {username: postgres, password: hush},
			   replication: {username: replicator, password: hush}}}}
		END' "$major"
	PGPASSWORD=hush start_patroni patroni
}

adopt() {
	start_load
	refuses 'adopt it with -e quantadb_adopt=true' -e quantadb_create_cluster=true
	! grep discard_data "$output" || die 'the role offers to delete the data'
	succeeds -e quantadb_adopt=true
	stop_load 'one run adopts the servers'
	expect healthy on 1 sh -c 'runuser -u postgres -- quantadb status --json | jq -r .health'
	for n in 1 2 3; do
		expect 'on|0|100000' shop "$n" "SELECT current_setting('data_checksums'),
			(SELECT count(*) FROM pg_replication_slots WHERE slot_name !~ '^quantadb'), count(*) FROM orders"
		expect '' on "$n" sh -c 'grep -slx patroni /proc/[0-9]*/comm'
	done
	expect 0 ask 1 "SELECT count(*) FROM quantadb_journal WHERE event = 'clone'"
	changes_nothing_again
	passed 'no data was copied, the cluster is healthy, and the next run changes nothing'
}

# ---- everyday work ----

extend() {
	start_load
	add_variables '.quantadb_packages = ["postgresql-'"$major"'-cron"] | .quantadb_libraries = ["pg_cron"]
		| .quantadb_settings += {"cron.database_name": "shop", Huge_Pages: false, "quantadb.max_read_lag": false,
			default_transaction_isolation: "serializable", idle_session_timeout: "1h"}
		| .quantadb_users = [{name: "app", password: "hush", createdb: true, member_of: ["readers", "pg_monitor"]},
			{name: "readers", login: false},
			{name: "expired", password: "hush\u00a0\u2168", connection_limit: 0, valid_until: "2001-01-01 00:00+00"}]
		| .quantadb_databases = [{name: "shop", owner: "app", extensions: ["pg_cron", {name: "citext", schema: "x"}]},
			{name: "legacy", encoding: "LATIN1"}, {name: "berlin", encoding: "UTF8", locale: "de_DE.UTF-8"}]'
	succeeds
	add_variables '.quantadb_settings |= del(.default_transaction_isolation, .Huge_Pages)
		| .quantadb_users[0] += {createdb: false, member_of: ["readers"]}'
	succeeds
	stop_load 'two runs add an extension, users, databases and parameters, and remove some again'
	await 'citext x,pg_cron pg_catalog' shop 2 "SELECT string_agg(extname || ' ' || extnamespace::regnamespace, ','
		ORDER BY extname) FROM pg_extension WHERE extname <> 'plpgsql'"
	await 'f|t|f|try|7MB' ask 2 "SELECT rolcreatedb, pg_has_role('app', 'readers', 'member'),
		pg_has_role('app', 'pg_monitor', 'member'), current_setting('huge_pages'), current_setting('work_mem')
		FROM pg_roles WHERE rolname = 'app'"
	PGDATABASE=legacy expect LATIN1 ask 2 'SHOW server_encoding'
	PGDATABASE=berlin expect t ask 2 "SELECT 'a' < 'B'"
	changes_nothing_again
	passed 'they are in effect beside the inherited settings, and a user who cannot log in causes no change'
}

files_and_starts() {
	for n in 1 2 3; do
		on "$n" sh -c 'cat /etc/postgresql/*/*/pg_hba.conf /etc/postgresql/*/*/conf.d/* /etc/quantadb/backup.env'
		[ "$n" != "$(leader)" ] || ask "$n" 'SELECT pg_postmaster_start_time()'
	done | md5sum
}

mistakes() {
	local before
	before=$(files_and_starts)
	control tee typos.yml >/dev/null <<-'END'
		quantadb_client_networks: 10.0.0.0/24
		quantadb_pakages: []
		quantadb_users: [{name: app, password: 0123456, conn_limit: 2}]
		quantadb_settings: {quantadb.failover_timeout: 1s}
		quantadb_backup: {QUANTADB_BACKUP_PATH: /srv/store, QUANTADB_BACKUP_TIME: 22:30}
	END
	refuses 'into quantadb_cluster_settings.*networks must be a list.*password must be.*unknown key conn_limit' \
		-e @typos.yml
	grep -q 'BACKUP_TIME must be.*typos.yml, line 3.*Did you mean quantadb_packages' "$output" || die 'a mistake passes'
	control rm typos.yml
	refuses 'member of another cluster, .+shop.+ is .+Shop' -e quantadb_cluster_name=Shop
	! grep discard_data "$output" || die 'the role offers to delete the data'
	refuses 'could not access file .+pg_corn' -e '{"quantadb_libraries": ["pg_corn"]}'
	refuses 'invalid authentication method' -e '{"quantadb_hba_rules": ["host all all all scam"]}'
	refuses 'no parameter quantadb.prority' -e '{"quantadb_settings": {"quantadb.prority": 1}}'
	refuses 'extension postgis is not' -e '{"quantadb_databases": [{"name": "a", "extensions": ["postgis"]}]}'
	refuses 'role ap is neither' -e '{"quantadb_databases": [{"name": "a", "owner": "ap"}]}'
	refuses 'cannot write to the directory' -e '{"quantadb_backup": {"QUANTADB_BACKUP_PATH": "/srv/stor"}}'
	expect "$before" files_and_starts
	passed 'mistakes in the inventory change nothing'

	# No trial start can find this.
	fails 'previous files again' -e "$(jq -c '{quantadb_settings: (.quantadb_settings
		+ {unix_socket_directories: "/var/run/postgresql, /missing"})}' "$directory/vars.json")"
	expect "$before" files_and_starts
	changes_nothing_again
	passed 'a change with which the first standby does not start is taken back'
}

replace_primary() {
	local n
	n=$(leader)
	start_load
	replace "$n"
	control ssh-keygen -R "db$n" >/dev/null
	await_ssh "$n"
	succeeds
	stop_load 'one run replaces the machine of the primary'
	PGDATABASE=berlin expect 't|7MB' ask "$n" "SELECT 'a' < 'B', current_setting('work_mem')"
	await 0 ask "$n" 'SELECT count(*) FROM quantadb_differences'
	passed 'the new machine has the same settings, rules and locales'
}

add_router() {
	control sed -i 's/^  vars:$/    db4: {quantadb_role: router}\n&/' inventory.yml
	succeeds
	await 100000 on 4 env PGPASSWORD=hush psql -XAt -h localhost -p 9432 -U app shop -c 'SELECT count(*) FROM orders'
	changes_nothing_again
	passed 'a router member leads to the primary'
}

# The release is the installed one with another number.
minor_release() {
	local n
	dpkg-deb -R "$base"/srv/debian/postgresql-"$major"_*.deb "$directory/package"
	sed -i "s/^Version: .*/Version: $major.99-1/" "$directory/package/DEBIAN/control"
	install -d "$directory/store/later"
	dpkg-deb -Znone -b "$directory/package" "$directory/store/later" >&2
	(cd "$directory/store/later" && apt-ftparchive packages . >Packages)
	refuses 'but apt offers only' -e "quantadb_postgresql_minor=$major.99"
	for n in 1 2 3 4; do
		on "$n" tee /etc/apt/sources.list.d/later.list <<<'deb [trusted=yes] file:/srv/store/later ./' >/dev/null
	done
	n=$(leader)
	add_variables ".quantadb_postgresql_minor = \"$major.99\""
	start_load
	succeeds
	stop_load 'one run installs a minor release'
	[[ $(upgrade_order) == db?\ db?\ db?\ db$n ]] || die "the order is $(upgrade_order)"
	for n in 1 2 3 4; do expect "$major.99-1" on "$n" dpkg-query -Wf '${Version}' "postgresql-$major"; done
	passed 'it takes the primary last'
}

restore_row() {
	local time n
	time=$(date -u +%FT%T.%6N+00)
	shop "$(leader)" 'DELETE FROM orders WHERE n = 42'
	book=copy.yml succeeds -e "quantadb_copy=$time"
	n=$(grep -oP 'On db\K\d(?=, connect)' "$output")
	on "$n" env PGPASSWORD=hush bash -ec "$(block 'TO STDOUT')" >&2
	expect 100000 shop "$(leader)" 'SELECT count(*) FROM orders'
	book=copy.yml succeeds -e quantadb_copy=absent
	on "$n" test ! -e /var/lib/postgresql/quantadb-copy || die 'the copy is left'
	passed "the manual's commands restore a deleted row"
}

# ---- leaving ----

leave() {
	local n segment
	book=leave.yml refuses 'To confirm, add -e quantadb_leave=shop'
	start_load
	book=leave.yml succeeds -e quantadb_leave=shop
	stop_load 'one run leaves a primary with standbys'
	n=$(leader)
	await 'inert|2' ask "$n" "SELECT (quantadb_status()).state, count(*) FROM pg_stat_replication
		WHERE sync_state = 'quorum'"
	segment=$(ask "$n" 'SELECT pg_walfile_name(pg_switch_wal())')
	await t ask "$n" "SELECT last_archived_wal >= '$segment' FROM pg_stat_archiver"
	on "$n" systemctl start quantadb-backup || die 'the backup fails'
	passed 'commits wait for a standby, and archiving and backups go on'
}

return_to_patroni() {
	local n patronictl='patronictl -c "$(ls /etc/patroni/*shop.yml 2>/dev/null || echo /etc/patroni/config.yml)"'
	on 1 runuser -u postgres -- quantadb switchover "db$(($(leader) % 3 + 1))" >&2
	start_load
	book=leave.yml succeeds -e quantadb_leave=shop -e quantadb_leave_to=patroni
	await 'Leader,Replica,Sync Standby' on 1 sh -c "$patronictl list -f json | jq -r 'map(.Role) | sort | join(\",\")'"
	n=$(on 1 sh -c "$patronictl list -f json" | jq -r '.[] | select(.Role == "Sync Standby").Member')
	PGPASSWORD=hush stop_load 'one run returns the servers to Patroni'
	on 1 sh -c "$patronictl switchover --force --candidate $n" >&2
	PGPASSWORD=hush await "${n: -1}" leader
	PGPASSWORD=hush await_standbys
	PGPASSWORD=hush expect '' ask "${n: -1}" 'SHOW shared_preload_libraries'
	passed 'Patroni switches over, without QuantaDB'
}

# ---- other origins ----

streaming() {
	empty
	on_three sh -ec 'apt-get -qqy install "postgresql-$0" >/dev/null
		echo "host all,replication all 10.0.0.0/24 scram-sha-256" >>"/etc/postgresql/$0/main/pg_hba.conf"' "$major"
	ask 1 "CREATE ROLE replicator LOGIN REPLICATION PASSWORD 'hush'"
	ask 1 "ALTER SYSTEM SET listen_addresses = '*'"
	ask 1 'ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements'
	on 1 pg_ctlcluster "$major" main restart
	fill 1
	for n in 2 3; do
		on "$n" sh -ec 'pg_ctlcluster "$0" main stop; rm -r "/var/lib/postgresql/$0/main"
			runuser -u postgres -- pg_basebackup -d "host=db1 user=replicator password=hush" -RC -S "$(hostname)" \
				-c fast -D "/var/lib/postgresql/$0/main"
			pg_ctlcluster "$0" main start' "$major"
	done
	await_standbys
}

# The run is killed when one standby has restarted.  Two servers get an empty machine as their witness.
adopt_with_witness() {
	replace 3
	ask 1 "SELECT pg_drop_replication_slot('db3')" >/dev/null
	control sed -i 's/^    db3:$/& {quantadb_role: witness}/' inventory.yml
	control sh -c 'echo $$ >playbook.pid; exec setsid ansible-playbook site.yml -e @vars.json -e quantadb_adopt=true' \
		>"$output" 2>&1 </dev/null &
	await 1 grep -c 'service to db1' "$output"
	control sh -c 'kill -KILL -$(cat playbook.pid)'
	wait $! || true
	succeeds -e quantadb_adopt=true
	expect 'voter voter witness|1' ask 1 "SELECT string_agg(role, ' ' ORDER BY name), (quantadb_status()).can_lose
		FROM quantadb_nodes"
	expect 'pg_stat_statements, quantadb|100000' shop 2 "SELECT current_setting('shared_preload_libraries'), count(*)
		FROM orders"
	changes_nothing_again
	passed 'a killed adoption of two servers can be repeated, and adds a witness'
}

by_hand() {
	local n token
	empty
	on_three sh -ec '. /etc/os-release
		echo "deb [signed-by=/srv/repo/quantadb.gpg] file:/srv/repo $VERSION_CODENAME main" \
			>/etc/apt/sources.list.d/quantadb.list
		apt-get -qq update; apt-get -qqy install "postgresql-$0-quantadb" >/dev/null
		printf "%s\n" "shared_preload_libraries = quantadb" "quantadb.listen_addresses = '\''*'\''" \
			"listen_addresses = '\''*'\''" "max_worker_processes = 16" "quantadb.require_checksums = off" \
			>>"/etc/postgresql/$0/main/postgresql.conf"
		echo "host all all 10.0.0.0/24 scram-sha-256" >>"/etc/postgresql/$0/main/pg_hba.conf"
		pg_ctlcluster "$0" main restart
		runuser -u postgres -- psql -qc "CREATE EXTENSION quantadb"' "$major"
	fill 1
	ask 1 "SELECT quantadb_init('shop')" >/dev/null
	ask 1 "SELECT quantadb_set('failover_timeout', '6s'), quantadb_set('lease_duration', '4s')" >/dev/null
	for n in 2 3; do
		token=$(ask 1 'SELECT quantadb_join_token()')
		ask "$n" "SELECT quantadb_join('db1', '$token')" >&2 || true
		await replica ask "$n" 'SELECT state FROM quantadb_status()'
	done
	await 1 ask 1 'SELECT can_lose FROM quantadb_status()'
	on 1 runuser -u postgres -- sh -ec 'quantadb config set work_mem=7MB; quantadb config share-hba' >&2
	refuses 'does not manage yet'
	start_load
	succeeds -e quantadb_adopt=true
	stop_load 'one run takes over a cluster that was created by hand'
	expect '7MB|0' ask 2 "SELECT current_setting('work_mem'), count(*) FROM quantadb_configuration"
	changes_nothing_again
	passed 'its settings are in the files of the role, and the next run changes nothing'
}

restore_cluster() {
	local n time
	time=$(date -u +%FT%T.%6N+00)
	n=$(leader)
	shop "$n" 'DELETE FROM orders'
	time+=" $(ask "$n" 'SELECT pg_walfile_name(pg_switch_wal())')"
	await t ask "$n" "SELECT last_archived_wal >= '${time#* }' FROM pg_stat_archiver"
	refuses 'there are still members' -e "quantadb_restore=${time% *}"
	on_three pg_dropcluster --stop "$major" main
	succeeds -e "quantadb_restore=${time% *}"
	for n in 1 2 3; do expect 100000 shop "$n" 'SELECT count(*) FROM orders'; done
	changes_nothing_again
	passed 'one run restores the cluster to a time'
}

keep() {
	local node
	printf '#!/bin/sh\nn=$1; shift\nexec nsenter -t "$(cat %s/n$n/pid)" -m -p -u -i -n -C -- env -C / "$@"\n' \
		"$directory" | install /dev/stdin "$directory/on"
	printf '#!/bin/sh\necho "$1" >%s/requests && cat %s/answers\n' "$directory" "$directory" |
		install /dev/stdin "$directory/replace"
	mkfifo "$directory"/{requests,answers}
	echo "# the machines are running; see the top of $0"
	while read -r node <"$directory/requests"; do
		replace "$node"
		echo "db$node is empty, and has the same SSH key" >"$directory/answers"
	done
}

begin_machines
install -d -m 1777 "$directory/store"
for stage in ${STAGES:-patroni adopt extend mistakes replace_primary add_router minor_release restore_row leave \
	patroni adopt return_to_patroni upstream_patroni adopt return_to_patroni streaming adopt \
	streaming adopt_with_witness by_hand restore_cluster}; do
	"$stage"
done
