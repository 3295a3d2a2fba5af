#!/usr/bin/env bash
#
# backups.sh ROOT DIRECTORY
#	Runs the code blocks of backup.md, verify-backups.md, seed.md and branches.md on four Debian machines
#	whose data directories are behind symbolic links.  Prints TAP lines.  Needs new network and mount
#	namespaces.  With ROOT, they run systemd and install from /srv/repo; with "/", see plain_machine.sh.
#
# The only changes to the blocks are the version of PostgreSQL, and a shared directory in place of S3.
#
set -euo pipefail
base=$1 directory=$2
nodes=(1 2 3)
export DEBIAN_FRONTEND=noninteractive PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
unset TMPDIR "${!QUANTADB_@}" http_proxy https_proxy HTTPS_PROXY

# shellcheck source=test/packages/machines.sh
. "$(dirname "$0")/machines.sh"

block() {	# page, text that only this block contains
	awk -v wanted="$2" '
		/^ *```/ { if (inside && index(code, wanted)) { printf "%s", code; found++ } inside = !inside; code = ""; next }
		inside { sub(/^   /, ""); code = code $0 "\n" }
		END { exit found != 1 }' "docs/operate/$1" | sed "s/\b17\b/$major/g"
}

# Runs blocks in one root shell, and leaves what they print in $output.  A bare Debian has no sudo.
follow() {	# node, page, a text of each block
	# shellcheck disable=SC2016 # expanded by that shell
	local text code='sudo() { if [ "$1" = -u ]; then runuser -u "$2" -- "${@:3}"; else "$@"; fi; }; cd /root'
	code+="; token=${api_token:-}"
	for text in "${@:3}"; do
		code+=$'\n'$(block "$2" "$text") || die "$2 does not have one block with \"$text\""
	done
	on "$1" bash -ec "$code" >"$directory/output" 2>&1 </dev/null ||
		{ cat "$directory/output" >&2; die "$2 fails on n$1: ${*:3}"; }
	output=$(<"$directory/output")
}

log_of() { on "$1" cat "/var/log/postgresql/postgresql-$major-main.log"; }
count_in_logs() { for n in "${nodes[@]}"; do log_of "$n"; done | grep -c "$1" || true; }
has_in_logs() { [ "$(count_in_logs "$1")" = 0 ] || echo yes; }

# The link is the data directory itself, or one of its parents.
prepare() {	# node
	local moved=/var/lib/postgresql/$major
	[ $(($1 % 2)) = 0 ] || moved+=/main
	boot "$1"
	if [ "$base" != / ]; then
		on "$1" apt-get -qy install "postgresql-$major-quantadb" curl jq pgbackrest >&2
		on "$1" pg_ctlcluster "$major" main stop
	fi
	on "$1" sh -c "mv $moved /srv/disk && ln -s /srv/disk $moved"
	configure "$1"
}

set_up_backups() {	# node
	follow "$1" backup.md 'install -D'
	block backup.md QUANTADB_BACKUP_PATH= | sed '/^PGBACKREST/d; s,=/quantadb$,=/srv/store,' |
		on "$1" tee /etc/quantadb/backup.env >/dev/null
	follow "$1" backup.md 'quantadb-backup settings'
}

back_up() {
	local n verifier
	for n in "${nodes[@]}"; do set_up_backups "$n"; done
	for n in "${nodes[@]}"; do
		await t ask "$n" "SELECT pending_restart FROM pg_settings WHERE name = 'archive_mode'"
	done
	follow 1 backup.md 'sudo -u postgres quantadb restart'
	await t ask 1 'SELECT last_success IS NOT NULL FROM quantadb_backups'
	ask 1 "$(block backup.md 'FROM quantadb_backups')" >/dev/null
	[ "$(count_in_logs 'archive_mode must be enabled')" = 0 ] || die 'a backup began before archiving was on'
	passed 'backup.md leads to a backup'

	await yes has_in_logs 'backup was verified\|verification of the backup failed'
	[ "$(count_in_logs 'verification of the backup failed')" = 0 ] || die 'the scheduled verification fails'
	passed 'the scheduled verification succeeds'

	await_health
	verifier=$(primary)
	await 0 on "$verifier" sh -c 'grep -ls "^postgres: .*quantadb verif[y]" /proc/[0-9]*/cmdline | wc -l'
	follow "$verifier" verify-backups.md 'sudo -u postgres quantadb-backup verify'
	[[ $(on 1 stat -f -c %T /tmp) != tmpfs || $output == *'verifying in "/var/tmp/'* ]] ||
		die "it verifies in memory: $output"
	passed 'so does one by hand, outside a /tmp that is in memory'
}

seed() {
	local token
	ask "$(primary)" 'INSERT INTO t SELECT 1, generate_series(1, 1000)'
	prepare 4
	set_up_backups 4
	api_token=$(ask 1 "SELECT quantadb_api_token('monitor', '10 min')") follow 4 seed.md cluster_id 'restore --standby'
	token=$(ask 1 'SELECT quantadb_join_token()')
	await 1 ask 4 'SELECT 1'
	# The server restarts as a member, which can end this session.
	ask 4 "$(block seed.md quantadb_join | sed "s/TOKEN/$token/")" >&2 || true
	await replica ask 4 'SELECT state FROM quantadb_status()'
	await '500500|on' ask 4 "SELECT sum(n), current_setting('archive_mode') FROM t"
	[ "$(ask 1 "SELECT count(*) FROM quantadb_journal WHERE event ~ '^clone' AND node = 'n4'")" = 0 ] ||
		die 'n4 was cloned'
	passed 'seed.md leads to a replica that has all rows and would archive'
}

branch() {
	local query="SELECT sum(n), to_tsvector('cats running'), current_setting('TimeZone') FROM t"
	follow 4 branches.md 'quantadb-backup branch'
	[[ $output != *LOG:* && $output != *HINT:* ]] || die "a branch prints its recovery log: $output"
	[ "$(ask 4 "$query" -p 5440)" = "$(ask 4 "$query" -p 5432)" ] || die 'the branch gives other results'
	ask 4 'DELETE FROM t' -p 5440
	follow 4 branches.md 'pg_ctl stop'
	[ "$(ask 4 'SELECT count(*) FROM t')" = 1000 ] || die 'the branch has changed the original'
	passed 'branches.md leads to a writable copy that gives the same results'
}

begin_machines
install -d -m 1777 "$directory/store"
for n in "${nodes[@]}"; do prepare "$n"; done
form_cluster
back_up
seed
branch
