#!/bin/bash
#
# trial.sh
#	Stages the role's files, and finds what would keep them or the rest of the run from working on this machine.
#	The server and its files stay as they are.
#
# shellcheck disable=SC2154 source-path=SCRIPTDIR # the role sets input_*
. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/staging.sh"

stage() { [ -z "$2" ] || printf '%s\n' "${2%$'\n'}" | install -o postgres -m 600 /dev/stdin "$staged/$1"; }

stage_files() {
	local lines
	rm -rf "$staged"
	install -d -m 755 "$home"
	install -d -o postgres -m 700 "$staged"
	stage secret "$input_secret"
	stage monitor_token "$input_token"
	stage server.pem "$input_certificate"
	stage inherited.json "$input_inherited"
	stage pg_hba.conf "$input_hba"
	stage pg_ident.conf "$input_ident"
	stage quantadb-formed.conf "$input_formed"
	stage quantadb-ansible.conf "$input_settings"
	stage backup.env "$input_backup"
	[ -n "$input_backup" ] || return 0
	export QUANTADB_BACKUP_ENV=$staged/backup.env
	lines=$(as_postgres "$bin/quantadb-backup" settings)
	stage backup.conf "$lines"
}

check_certificate() {
	local key
	key=$(openssl pkey -pubout -passin pass: -in "$staged/server.pem" 2>/dev/null) || key=none
	[ "$key" = "$(openssl x509 -noout -pubkey -in "$staged/server.pem")" ] ||
		die 'quantadb_tls_file needs a certificate and its key, without a passphrase.'
}

# The server only warns of an unknown parameter of an extension.
check_own_parameters() {
	local name
	while read -r name; do
		grep -qaP "\Q$name\E\x00" "${bin%/bin}/lib/quantadb.so" || die "QuantaDB has no parameter $name."
	done < <(grep -oP '^quantadb\.\S+' "$staged/quantadb-ansible.conf")
}

# This is the trial start of src/config/trial.h.  It does not allocate shared memory beside the running server.
try_start() {
	local trial=$staged/trial name output
	install -d "$trial"/{data/base,data/global,etc/conf.d}
	cp "$data/PG_VERSION" "$trial/data"
	cp "$data/global/pg_control" "$trial/data/global"
	if [ "$input_adopt" = true ]; then
		print_main_file >"$trial/etc/postgresql.conf"
	else
		cp -rL "$etc/." "$trial/etc"
		[ ! -e "$data/postgresql.auto.conf" ] || cp "$data/postgresql.auto.conf" "$trial/data"
	fi
	for name in "$staged"/*.conf; do
		name=${name##*/}
		sed "s|$home/server.pem|$staged/server.pem|" "$staged/$name" >"$(etc=$trial/etc place_of "$name")"
	done
	chown -R postgres: "$trial"
	chmod 700 "$trial/data"
	output=$(as_postgres env QUANTADB_TRIAL_DIRECTORY="$data" QUANTADB_TRIAL_WORKERS=5 \
		QUANTADB_TRIAL_{,HUGE_}MEMORY=$((1 << 60)) "$bin/postgres" -D "$trial/data" -c data_directory="$trial/data" \
		-c config_file="$trial/etc/postgresql.conf" -c hba_file="$trial/etc/pg_hba.conf" \
		-c ident_file="$trial/etc/pg_ident.conf" -c lc_messages=C -c log_line_prefix= -C shared_memory_size 2>&1) ||
		die "The server would not start with the new files: ${output//"$trial/etc"/$etc}"
	rm -r "$trial"
}

new_value() { sed -n "s/^$1 = '\(.*\)'$/\1/p" "$staged/quantadb-ansible.conf" | tail -n 1; }

# The router of a deleted server lingers, and passes its port on.
check_ports() {
	local entry port entries=(replication_port=6432 raft_port=7432 http_port=8432)
	grep -qsa 'quantadb route[r]' /proc/[0-9]*/cmdline || entries+=(router_port=9432)
	for entry in "${entries[@]}"; do
		port=$(new_value "quantadb.${entry%=*}")
		port=${port:-${entry#*=}}
		! grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$port") [0-9A-F:]+ 0A " /proc/net/tcp{,6} ||
			die "Port $port is in use. Stop that program, or set quantadb.${entry%=*} in quantadb_settings."
	done
}

# The standbys restart first, and must keep up with the primary's limits.
check_limits() {
	local entry old new
	for entry in connections:max_connections worker_processes:max_worker_processes wal_senders:max_wal_senders \
		prepared_xacts:max_prepared_transactions locks_per_xact:max_locks_per_transaction; do
		old=$("$bin/pg_controldata" "$data" | grep -oP "^max_${entry%:*} setting: *\K\d+")
		new=$(new_value "${entry#*:}")
		[ "${new:-$old}" -ge "$old" ] || die "${entry#*:} is $old. Lower it in a run after the adoption."
	done
}

check_packages() {
	local candidate
	[ -z "$input_package" ] || apt-get -qs install "$input_package" >/dev/null || die "Cannot install $input_package."
	[ -n "$input_minor" ] || return 0
	candidate=$(apt-cache policy "postgresql-$major" | sed -n 's/^ *Candidate: //p')
	dpkg --compare-versions "$candidate" ge "$input_minor" ||
		die "quantadb_postgresql_minor is $input_minor, but apt offers only $candidate."
}

# A member without an extension's files would fail queries after a failover.
check_extensions() {
	local name
	while IFS= read -r name; do
		[ -e "/usr/share/postgresql/$major/extension/$name.control" ] ||
			die "The extension $name is not installed. Add its package to quantadb_packages."
	done < <(jq -r '.[].name' <<<"$input_extensions")
}

# If all machines are new, only the store shows that the cluster has existed.  The backups of an empty
# successor would be the ones that a restore chooses.
check_store() {
	local path last
	path=$(sed -n "s/^QUANTADB_BACKUP_PATH=//p" "$staged/backup.env" | xargs)
	grep -q '^PGBACKREST_REPO1_TYPE=' "$staged/backup.env" || as_postgres test -d "$path" -a -w "$path" ||
		die "The user postgres cannot write to the directory $path, which is QUANTADB_BACKUP_PATH."
	last=$(list_backups | sed -n 's|.*/||p' | tail -n 1)
	[ "$input_new" = false ] || [ -z "$last" ] || [ "$last" = "$input_replace" ] ||
		die "No machine is a member, but the store has backups of cluster $last. Restore them with" \
			"-e quantadb_restore=latest, or correct the inventory. To create an empty cluster instead, add" \
			"-e quantadb_replace_cluster=$last."
}

warn_of_overrides() {
	local name
	while read -r name; do
		! grep -qsi "^$name *=" "$data/postgresql.auto.conf" ||
			echo "warning: ALTER SYSTEM or \"quantadb config set\" overrides $name." \
				"End that with \"quantadb config reset $name\"."
	done < <(grep -oP '^[\w.]+(?= = )' "$staged/quantadb-ansible.conf")
}

step_stage() {
	local differing
	trap '[ $? = 0 ] || rm -rf "$staged"' EXIT
	stage_files
	differing=$(differing_files)
	check_packages
	check_extensions
	[[ $differing != *server.pem* ]] || check_certificate
	[[ -z $input_backup || $differing$input_new != *@(backup.env|true)* ]] || check_store
	if [ -n "$differing" ]; then
		[ -n "$input_package" ] || check_own_parameters
		try_start
	fi
	is_member || grep -qs '/quantadb\.so' "/proc/$(pid_line 1)/maps" || check_ports
	if [ "$input_adopt" = true ]; then check_limits; else warn_of_overrides; fi
	echo "facts: {\"differs\": $([ -n "$differing" ] && echo true || echo false)}"
}

"step_$3"
