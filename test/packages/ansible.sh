#!/usr/bin/env bash
#
# ansible.sh ROOT DIRECTORY
#	Runs the role in packaging/ansible, with its example inventory, on copies of the Debian in ROOT.  The
#	controller is a machine too, whose root is ROOT.controller, so it has the Ansible of that release.
#	Prints TAP lines.  run.sh calls this in new network and mount namespaces.
#
# shellcheck disable=SC2016 # expanded on the machines
set -euo pipefail
base=$1 directory=$2
nodes=(1 2 3)
export HOME=/root DEBIAN_FRONTEND=noninteractive MACHINE_OWNS_NETWORK=1
unset TMPDIR http_proxy https_proxy HTTPS_PROXY

# shellcheck source=test/packages/machines.sh
. "$(dirname "$0")/machines.sh"
# shellcheck source=test/packages/controller.sh
. "$(dirname "$0")/controller.sh"
controller=9

user="o'brien \"a\" \$HOME" database="the \"shop's\" a=b" password="hush' \"\\ \$(x) é:1"

identifier() { ask "$1" 'SELECT system_identifier FROM pg_control_system()'; }
started() { ask "$1" 'SELECT pg_postmaster_start_time()'; }

set_accounts() {
	jq -n --arg user "$user" --arg database "$database" --arg password "$password" \
		'{quantadb_users: [{name: $user, password: $password}],
		  quantadb_databases: [{name: $database, owner: $user}]}' |
		set_variables
}

as_application() {	# host, statement
	on 2 env PGUSER="$user" PGPASSWORD="$password" PGDATABASE="$database" PGSSLMODE=verify-full \
		PGCONNECT_TIMEOUT=10 PGSSLROOTCERT=/etc/quantadb/server.pem psql -XAtq -h "$1" -p 9432 -c "$2"
}

rows() {	# node, options of psql...
	PGDATABASE=$database ask "$1" "SELECT count(*), md5(string_agg(t::text, '' ORDER BY n)) FROM t" "${@:2}"
}

fill() {
	as_application 10.0.0.2 'CREATE TABLE t AS SELECT n, random() FROM generate_series(1, 1000) n'
	PGDATABASE=$database await 1000 ask 2 'SELECT count(*) FROM t'
	stored=$(rows 2)
}

has_rows() { for n in "$@"; do await "$stored" rows "$n"; done; }

# Without a terminal, these programs read the vault's password from standard input.
with_vault() {	# commands
	control setsid -w bash -ec 'ansible-vault() { yes hush | command ansible-vault "$@"; }
		ansible-playbook() { yes hush | command ansible-playbook "$@"; }
		eval "$0"' "$1"
}

# The commands and the inventory are the manual's, with nothing added.
follow_manual() {
	local commands connect password
	commands=$(block 'ansible-vault encrypt')
	connect=$(block sslrootcert)
	# shellcheck disable=SC2317 # called by succeeds
	playbook() { with_vault "$commands"; }
	creates_cluster
	password=$(with_vault 'ansible-vault view vault.yml' | sed -n 's/^vault_app_password: "\(.*\)"/\1/p')
	await 'app|shop' on 2 env -C /var/tmp PGPASSWORD="$password" sh -c \
		"cp /etc/quantadb/server.pem server.crt; $connect -XAtc 'SELECT user, current_catalog'"
	expect t ask "$(status 2 'primary[2:]')" 'SELECT last_success IS NOT NULL FROM quantadb_backups'
	passed "the manual's example gives a cluster with its user, its database, its address and a backup"
	commands=$(sed -n '/ansible-playbook/s/ -e quantadb_create_cluster=true//p' <<<"$commands")
	succeeds
	changes_nothing
	passed "a second run of the manual's example changes nothing"
}

replace_machines() {
	local n
	for n in "${nodes[@]}" 9; do discard_machine "$n"; done
	find "$directory/store" -mindepth 1 -delete
	for n in "${nodes[@]}"; do boot "$n"; done
	boot_controller
	set_variables <<-END
		{"vault_secret": "hush-hush-hush-hush-hush'",
		 "quantadb_address_parameters": {"HEARTBEAT": 2, "FAILED_CHECKS": 10},
		 "quantadb_backup": {"QUANTADB_BACKUP_PATH": "/srv/store", "PGBACKREST_REPO1_CIPHER_TYPE": "aes-256-cbc",
		  "PGBACKREST_REPO1_CIPHER_PASS": "hush' \"\$x"},
		 "quantadb_settings": {"quantadb.heartbeat_interval": "300ms", "log_statement": "all", "app.text": "a'b\\\\c"}}
	END
	set_accounts
}

refuse_to_begin() {
	refuses 'quantadb_secret must be.*a password without a line break' \
		-e '{"quantadb_secret": "hush", "quantadb_users": [{"name": "a", "password": "hush\n"}]}'
	refuses 'quantadb_settings must not' -e '{"quantadb_settings": {"data_directory": "/srv/data"}}'
	refuses 'leaves out db2, db3' --limit db1
	on 1 systemctl stop ssh
	control sh -c 'rm -f ~/.ansible/cp/*'
	refuses 'Could not reach db1, and no other machine is a member'
	on 1 systemctl start ssh
	passed 'invalid variables, --limit and an unreachable machine do not lead to a cluster'
}

create() {
	local n
	creates_cluster
	first_cluster=$(status 2 cluster_id)
	first_backup=$(jq '{quantadb_backup}' "$directory/vars.json")
	fill
	has_rows 1 2 3
	await 1000 as_application 10.0.0.100 'SELECT count(*) FROM t'
	for n in "${nodes[@]}"; do
		expect "never|on|a'b\\c" ask "$n" "SELECT current_setting('quantadb.found'), current_setting('data_checksums'),
			current_setting('app.text')"
		expect on-failure on "$n" systemctl show --value -p Restart "postgresql@$major-main"
	done
	passed 'one run gives a cluster, and the application reaches its database at the address with verified TLS'
	ask "$(status 2 'primary[2:]')" 'REVOKE CONNECT ON DATABASE postgres FROM PUBLIC'
	n=$(status 2 'nodes | map(select(.state == "replica"))[0].name')
	on 2 runuser -u postgres -- quantadb drain "$n" >&2
	succeeds
	changes_nothing
	on 2 runuser -u postgres -- quantadb undrain "$n" >&2
	succeeds --check
	changes_nothing
	passed 'a second run changes nothing, and accepts a drained member'
}

restore() {
	local primary segment
	primary=$(status 2 'primary[2:]')
	segment=$(ask "$primary" "SELECT pg_walfile_name(pg_create_restore_point('end'))")
	ask "$primary" 'SELECT pg_switch_wal()' >/dev/null
	await t ask "$primary" "SELECT last_archived_wal >= '$segment' FROM pg_stat_archiver"
	on 3 runuser -u postgres -- sh -ec "quantadb-backup restore /var/tmp/restored
		touch /var/tmp/restored/postgresql.conf
		echo 'local all all peer' >/var/tmp/restored/pg_hba.conf
		/usr/lib/postgresql/$major/bin/pg_ctl start -D /var/tmp/restored -l /var/tmp/restored.log \
			-o '-p 5440 -c listen_addresses='" >&2
	expect "$stored" rows 3 -p 5440
	on 3 runuser -u postgres -- "/usr/lib/postgresql/$major/bin/pg_ctl" stop -D /var/tmp/restored >&2
	passed 'the backup restores all rows'
}

add_member() {
	local n before
	boot 4
	on 4 apt-get -qy install "postgresql-$major" >&2
	await 1 ask 4 'SELECT 1'
	ask 4 'CREATE TABLE precious AS SELECT 42 AS n'
	control sed -i 's/^  vars:$/    db4: {ansible_host: 10.0.0.4, quantadb_voter: false}\n&/' inventory.yml
	before=$(started 4)
	refuses "db4 has a database that is not empty.*quantadb_discard_data=$(identifier 4)"
	expect "42|$before" ask 4 'SELECT n, pg_postmaster_start_time() FROM precious'
	set_variables <<<"{\"quantadb_discard_data\": \"$(identifier 4)\"}"
	refuses 'the run must include db1, db2, db3' --limit db4
	passed 'a machine with data is refused, and keeps it'

	password+=' 2'
	set_accounts
	jq '{quantadb_settings: (.quantadb_settings + {shared_buffers: "64MB"})}' "$directory/vars.json" | set_variables
	succeeds
	has_rows 1 2 3 4
	for n in 1 2 3 4; do expect 64MB ask "$n" 'SHOW shared_buffers'; done
	expect replica ask 4 "SELECT role FROM quantadb_nodes WHERE name = 'db4'"
	await 1000 as_application 10.0.0.100 'SELECT count(*) FROM t'
	for n in 1 2 3 4; do
		expect 0 on "$n" sh -c '{ journalctl; cat /var/log/postgresql/*.log; } | grep -c hush'
	done
	passed 'with consent it becomes a member; a setting and a password change; no log has a secret'
}

lose_first_machine() {
	local id
	id=$(status 2 cluster_id)
	discard_machine 1
	refuses "Could not reach db1. To continue"
	succeeds --limit 'db2'
	changes_nothing
	boot 1
	await_ssh 1
	succeeds --limit db1
	expect "$id" status 1 cluster_id
	has_rows 1
	passed 'a lost first machine is replaced, and joins the same cluster'
}

# The run is killed between the creation of the servers and that of the cluster.
begin_again() {
	local n
	for n in 1 2 3 4; do on "$n" systemctl stop keepalived; done
	on 4 systemctl stop "postgresql@$major-main"
	control sed -i '/^    db4:/d' inventory.yml
	set_variables <<<'{"quantadb_cluster_name": "old", "quantadb_version": "0.5.0", "quantadb_address": "",
		"quantadb_backup": {}}'
	refuses 'db1 is a member of another cluster'
	has_rows 1 2 3
	passed 'members of another cluster are refused'

	set_variables <<<"{\"quantadb_discard_data\": \"$(identifier 2)\"}"
	control sh -c 'echo $$ >playbook.pid; exec setsid ansible-playbook site.yml -e @vars.json "$0"' \
		--extra-vars=quantadb_create_cluster=true \
		>"$output" 2>&1 </dev/null &
	await 1 grep -c 'Write the settings, and' "$output"
	control sh -c 'kill -KILL -$(cat playbook.pid)'
	wait $! || true
	creates_cluster
	expect old status 2 cluster
	fill
	passed 'a run that was killed can be repeated'
}

upgrade() {
	local n primary=1 order=(2 3)
	# The order of the inventory would take this primary first.
	[ "$(status 2 primary)" = db1 ] || ask 1 'SELECT quantadb_promote()' >&2
	await db1 status 2 primary
	set_variables <<<"{\"quantadb_version\": \"$version\"}"
	on "${order[1]}" apt-mark hold "postgresql-$major-quantadb" >&2
	fails "fatal: \[db${order[1]}\]"
	expect "$version" status "${order[0]}" quantadb_version node
	for n in "${order[1]}" "$primary"; do expect 0.5.0 status "$n" quantadb_version node; done
	expect 0.5.0 ask 2 "SELECT extversion FROM pg_extension WHERE extname = 'quantadb'"
	passed 'an upgrade stops at the first failure, before the primary'

	# This is the state after an interruption between the installation and the restart.
	on "${order[1]}" apt-get -qy --allow-change-held-packages install "postgresql-$major-quantadb=$version" >&2
	succeeds
	expect 'db3 db1' upgrade_order
	for n in "${nodes[@]}"; do
		expect "$version" status "$n" quantadb_version node
		await "$version" ask "$n" "SELECT extversion FROM pg_extension WHERE extname = 'quantadb'"
	done
	has_rows 1 2 3
	refuses 'does not downgrade' -e quantadb_version=0.5.0
	passed 'the next run completes it, and every member has the same rows as before'
}

lose_all_data() {
	local n
	for n in "${nodes[@]}"; do
		on "$n" sh -c "pg_ctlcluster $major main stop && mv /var/lib/postgresql/$major/main /srv/unmounted"
	done
	refuses 'The cluster has existed'
	for n in 2 3; do on "$n" mv /srv/unmounted "/var/lib/postgresql/$major/main"; done
	on 1 tee /etc/fstab <<<'/dev/vdb /var/lib/postgresql ext4 noauto 0 0' >/dev/null
	refuses 'db1 has not mounted /var/lib/postgresql'
	on 1 truncate -s 0 /etc/fstab
	succeeds
	has_rows 1 2 3
	passed 'missing data directories lead to no empty cluster, and one lost directory is replaced'
}

keep_only_backups() {
	local n
	for n in "${nodes[@]}"; do on "$n" pg_dropcluster --stop "$major" main >&2; done
	jq '.quantadb_cluster_name = "shop"' <<<"$first_backup" | set_variables
	fails "the store has backups of cluster $first_cluster" -e quantadb_create_cluster=true
	for n in "${nodes[@]}"; do
		on "$n" test ! -e "/etc/postgresql/$major/main/conf.d/quantadb-ansible.conf" || die "db$n was configured"
	done
	creates_cluster -e "quantadb_replace_cluster=$first_cluster"
	passed 'empty machines replace a cluster that has backups only with consent'
}

version=$(sed -nE "s/^default_version = '(.*)'/\1/p" quantadb.control)
begin_machines
install -d -m 1777 "$directory/store"
for n in "${nodes[@]}"; do boot "$n"; done
boot_controller
(follow_manual)
replace_machines
refuse_to_begin
create
restore
add_member
lose_first_machine
begin_again
upgrade
lose_all_data
keep_only_backups
