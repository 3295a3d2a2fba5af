#!/usr/bin/env bash
#
# quantadb-backup settings | restore [--standby] DIR | list [NAME] | pgbackrest ARGUMENT...
#	Backs up and restores a QuantaDB cluster with pgBackRest; see docs/operate/backup.md.
# quantadb-backup verify [NAME] | branch SOURCE DIR PORT
#	Runs quantadb-verify-backup or quantadb-branch, which include this file for its isolated recovery.
#	Users copy this one file, so nothing else may depend on another.
#
# Each cluster has a repository of its own, PREFIX/CLUSTER_NAME/CLUSTER_ID.  A restored cluster gets
# a new ID, so it never writes into the archive that it came from.  With several stores, which pgBackRest
# numbers, it has one in each.  They are independent, so each call of pgBackRest knows only one.
#
# The server calls four more subcommands, in its data directory: backup, pgbackrest-archive, check and
# fetch.  pgBackRest insists that archive_command contains its name, which explains the second.
#
set -euo pipefail
umask 077

# Debian's pg_ctlcluster starts a server without PATH, in which PostgreSQL's programs look for themselves.
# bash does not export its own default, which also includes the current directory.
[[ ${PATH@a} == *x* ]] || export PATH=/usr/local/bin:/usr/local/sbin:/usr/bin:/usr/sbin:/bin:/sbin

readonly stanza=db
readonly no_backup=3
readonly original_file=cloned_from	# in a clone: the place of the backups that it came from
readonly doubtful_file=quantadb.doubtful_copy	# see src/failover/database_copy.c
readonly request_file=restored_for	# in a restored cluster: the source and the time that were asked for
readonly checked_file=quantadb/archive_checked	# the place and timeline for which a base backup was last looked for
readonly needed_file=quantadb/backup_needed	# a place that lacks one; the coordinator takes the file as a request
readonly dissolved_file=dissolved	# in a repository: the last member has left the cluster
readonly id_pattern='[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'
readonly name_pattern='[A-Za-z0-9_][A-Za-z0-9_.-]*'
readonly time_pattern='[0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9]{1,2}(:[0-9]{2}(:[0-9]{2}([.,][0-9]+)?)?)?'
readonly zone_pattern='Z|UTC|GMT|[+-][0-9]{1,2}(:?[0-9]{2})?'	# other names, such as CST, have several meanings

say() { echo "quantadb-backup: $*" >&2; }
die() { say "$@"; exit 1; }

# ---- configuration ----

# Reads a value as a shell would, provided that it would expand nothing.  Takes it from the start of text.
take_value() {
	local plain=$'^[^ \t\r\n\'"\\$`;&|<>()]+' single="^'([^']*)'" double='^"(([^"\$`]|\\.)*)"' part
	value=
	while :; do
		if [[ $text =~ $plain ]]; then
			text=${text:${#BASH_REMATCH[0]}}
			[[ ${BASH_REMATCH[0]} != *:~* && $value${BASH_REMATCH[0]:0:1} != '~' ]] || return 1
			# Braces are expanded in the arguments of export.
			[[ -z $exported || ${BASH_REMATCH[0]} != *'{'* ]] || return 1
			value+=${BASH_REMATCH[0]}
		elif [[ $text =~ $single ]]; then
			text=${text:${#BASH_REMATCH[0]}} value+=${BASH_REMATCH[1]}
		elif [[ $text =~ $double ]]; then
			text=${text:${#BASH_REMATCH[0]}} part=${BASH_REMATCH[1]}
			while [[ $part =~ ^([^\\]*)\\(.)(.*)$ ]]; do
				value+=${BASH_REMATCH[1]} part=${BASH_REMATCH[3]}
				case ${BASH_REMATCH[2]} in
				[\"\\\$\`]) value+=${BASH_REMATCH[2]} ;;
				$'\n') ;;
				*) value+=\\${BASH_REMATCH[2]} ;;
				esac
			done
			value+=$part
		else
			return 0
		fi
	done
}

# Names the line at the start of text, but does not show it, because it can have a secret.
refuse_line() {	# file, its contents, complaint
	local before=${2:0:${#2}-${#text}}
	before=${before//[!$'\n']/}
	say "\"$1\", line $((${#before} + 1)): $3"
	[ -z "$name" ] || say "if QuantaDB 0.5.0 or earlier has used this file, the value is what this prints:" \
		"bash -c '. $1; printf %s \"\$$name\"'"
	exit 1
}

# Earlier releases ran the file with bash.  What bash would have read differently is refused instead of getting a new
# meaning, because a changed passphrase does not open the backups.
parse_environment_file() {	# file
	local LC_ALL=C all text name exported value pasted='' crlf=false
	local assignment=$'^[ \t]*(export[ \t]+)?([A-Za-z_][A-Za-z0-9_]*)=' end=$'^([ \t]+#[^\n]*|[ \t]*\r?)\n'
	local idle=$'^[ \t]*(#[^\n]*|(export([ \t]+[A-Za-z0-9_]+)+)?[ \t]*\r?)\n'
	[[ -r $1 && ! -d $1 ]] || die "could not read \"$1\""
	! IFS= read -r -d '' all <"$1" || die "\"$1\" has null bytes; save it as UTF-8"
	all=${all#$'\xEF\xBB\xBF'}$'\n'
	text=$all
	while [ -n "$text" ]; do
		name=
		if [[ $text =~ $idle ]]; then text=${text:${#BASH_REMATCH[0]}}; continue; fi
		[[ $text =~ $assignment ]] || refuse_line "$1" "$all" 'expected NAME=VALUE, without spaces around "="'
		text=${text:${#BASH_REMATCH[0]}} name=${BASH_REMATCH[2]} exported=${BASH_REMATCH[1]}
		if ! take_value || ! [[ $text =~ $end ]]; then
			refuse_line "$1" "$all" "the value of $name needs single quotes, or lacks a closing quote"
		fi
		if [ "${BASH_REMATCH[1]}" = $'\r' ]; then
			[[ $name != *_CIPHER_PASS ]] || pasted=$name$text
			[[ $name != *_CIPHER_TYPE ]] || crlf=true
		fi
		text=${text:${#BASH_REMATCH[0]}}
		declare -gx "$name=$value"
	done
	# bash took the CR for a part of the value.  No backup could be encrypted if the type of the cipher had one too.
	if [ -n "$pasted" ] && ! $crlf; then
		name=${pasted%%$'\r'*} text=$'\r'${pasted#*$'\r'}
		refuse_line "$1" "$all" "$name ends with a carriage return; remove that, or move it inside of quotes"
	fi
}

read_environment_file() {
	local file=${QUANTADB_BACKUP_ENV:-/etc/quantadb/backup.env}
	# The image sets this variable.  "docker exec" does not inherit the name that the entrypoint exports.
	if [ -s "${QUANTADB_BACKUP_NAME_FILE:-}" ]; then
		QUANTADB_CLUSTER_NAME=$(<"$QUANTADB_BACKUP_NAME_FILE")
	elif [ -n "${QUANTADB_BACKUP_NAME_FILE:-}" ]; then
		QUANTADB_CLUSTER_NAME=${QUANTADB_CLUSTER_NAME:-quantadb}
	fi
	if [ -e "$file" ] || [ -n "${QUANTADB_BACKUP_ENV:-}" ]; then parse_environment_file "$file"; fi
}

# The environment of a container cannot change, but a mounted Secret does.  Other options are not read from it,
# because the container's own variables may be meant to override them.
read_keys() {
	local file name
	for file in "${QUANTADB_BACKUP_KEYS:-/etc/quantadb/backup-keys}"/PGBACKREST_*; do
		name=${file##*/}
		[[ $name =~ ^[A-Z0-9_]+_(ACCOUNT|KEY|KEY_SECRET|PASS|PASSPHRASE|TOKEN)$ ]] || continue
		IFS= read -r -d '' "${name?}" <"$file" || [ -r "$file" ]
		export "${name?}"
	done
}

store_option() { local name=PGBACKREST_REPO${store}_$1; printf %s "${!name:-${2:-}}"; }	# option, default

is_file_system() { local name=PGBACKREST_REPO${store}_TYPE; [[ ${!name:-posix} =~ ^(posix|cifs)$ ]]; }

use_store() { store=$1 prefix=${prefixes[$1]}; }	# number

# Sets prefixes, for each store, and chosen_stores, the numbers of those that a reader is to use.
find_stores() {
	local name number directories=$'\n'
	prefixes=([1]=${QUANTADB_BACKUP_PATH%/})
	for name in "${!PGBACKREST_REPO@}"; do
		[[ $name =~ ^PGBACKREST_REPO([2-9]|[1-9][0-9]{1,2})_ ]] || continue
		number=${BASH_REMATCH[1]} name=${BASH_REMATCH[0]}PATH
		[[ ${!name:-} == /* ]] || die "$name must be an absolute path"
		prefixes[number]=${!name%/}
	done
	for number in "${!prefixes[@]}"; do
		use_store "$number"
		name=PGBACKREST_REPO${store}_CIPHER_PASS
		if [ -n "${!name:-}" ] && [ "$(store_option CIPHER_TYPE none)" = none ]; then
			die "$name is set, but backups are encrypted only with ${name%PASS}TYPE=aes-256-cbc"
		fi
		is_file_system || continue
		[[ $directories != *$'\n'"$prefix"$'\n'* ]] || die "PGBACKREST_REPO${store}_PATH is the path of another store"
		directories+=$prefix$'\n'
	done
	chosen_stores=("${!prefixes[@]}")
	if [ -n "${QUANTADB_BACKUP_REPO:-}" ]; then
		[[ " ${chosen_stores[*]} " == *" $QUANTADB_BACKUP_REPO "* && $QUANTADB_BACKUP_REPO != *' '* ]] ||
			die "QUANTADB_BACKUP_REPO must be the number of a store: ${chosen_stores[*]}"
		chosen_stores=("$QUANTADB_BACKUP_REPO")
	fi
	use_store "${chosen_stores[0]}"
}

read_environment() {
	local variable
	read_environment_file
	read_keys
	# Templates often leave variables empty, which pgBackRest rejects.
	for variable in "${!PGBACKREST_@}"; do
		[ -n "${!variable}" ] || unset "$variable"
	done
	[[ ${QUANTADB_BACKUP_PATH:-} == /* ]] || die "QUANTADB_BACKUP_PATH must be an absolute path"
	[[ ${QUANTADB_CLUSTER_NAME:-} =~ ^$name_pattern$ ]] ||
		die "QUANTADB_CLUSTER_NAME must consist of letters, digits, \"_\", \".\" and \"-\""
	[ -z "${PGBACKREST_REPO1_PATH:-}" ] || die "PGBACKREST_REPO1_PATH must not be set; use QUANTADB_BACKUP_PATH"
	[ -z "${PGBACKREST_REPO:-}" ] || die "PGBACKREST_REPO must not be set; use QUANTADB_BACKUP_REPO"
	find_stores
	full_days=${QUANTADB_BACKUP_FULL_DAYS:-7}
	[[ $full_days =~ ^(0|[1-9][0-9]{0,4})$ ]] || die "QUANTADB_BACKUP_FULL_DAYS must be a number of days"
	from_standby=${QUANTADB_BACKUP_STANDBY:-n}
	[[ $from_standby =~ ^(y|n|prefer)$ ]] || die "QUANTADB_BACKUP_STANDBY must be \"y\", \"n\" or \"prefer\""
}

# pgBackRest ignores the variable of an option that a command does not have, but not its argument.
prepare_pgbackrest() {
	scratch=${TMPDIR:-/tmp}/quantadb-backup-$EUID
	mkdir -p "$scratch"
	if [ ! -O "$scratch" ] || [ -L "$scratch" ]; then die "\"$scratch\" is not a directory of this user"; fi
	export PGBACKREST_LOG_LEVEL_FILE=${PGBACKREST_LOG_LEVEL_FILE:-off}
	export PGBACKREST_COMPRESS_TYPE=${PGBACKREST_COMPRESS_TYPE:-lz4}
	export PGBACKREST_START_FAST=${PGBACKREST_START_FAST:-y}
	# After a failover, the unfinished backup may still be written by the old primary.
	export PGBACKREST_RESUME=n
	# A restore empties this directory, and the default belongs to another user or is read-only.
	export PGBACKREST_SPOOL_PATH=$scratch/spool
	# Asynchronous archiving would bypass the server's check that WAL has reached a quorum.
	export PGBACKREST_ARCHIVE_ASYNC=n
}

# pgBackRest would create a missing mount point, and take it for an empty repository.
require_prefix() {
	local name=PGBACKREST_REPO${store}_PATH
	! is_file_system || [ -d "$prefix/" ] ||
		die "directory \"$prefix\" (${name/PGBACKREST_REPO1_/QUANTADB_BACKUP_}) does not exist"
}

# Replaces the shell with a pgBackRest that knows only the current store, as its first.
exec_pgbackrest() {
	local name options=(PGBACKREST_REPO1_{RETENTION_FULL=2,BUNDLE=y})
	for name in "${!PGBACKREST_REPO@}"; do
		[[ $name =~ ^PGBACKREST_REPO([0-9]+)_(.*) ]] || continue
		[[ ${BASH_REMATCH[1]} != "$store" || ${BASH_REMATCH[2]} == PATH ]] ||
			options+=("PGBACKREST_REPO1_${BASH_REMATCH[2]}=${!name}")
		unset "$name"
	done
	export "${options[@]}"
	# Without its host, these options would describe a second server on this machine.
	[ -n "${PGBACKREST_PG2_HOST:-}" ] || unset "${!PGBACKREST_PG2_@}"
	exec pgbackrest --no-config --repo1-path="$repository" "$@"
}

backrest() { (exec_pgbackrest --stanza=$stanza "$@"); }

# Output that is parsed needs these options and this filter.  Since 2.53, pgBackRest writes its warnings about
# variables to standard output, before the options take effect.
readonly quietly=(--log-level-console=off --log-level-stderr=warn)
divert_warnings() {
	local line
	while IFS= read -r line && [[ $line =~ ^P00\ +WARN: ]]; do echo "$line" >&2; done
	printf '%s\n' "$line"
	cat
}

# With a wrong passphrase, pgBackRest quotes raw bytes in its message, which is not valid JSON.
drop_control_bytes() { LC_ALL=C tr -d '\000-\037'; }

print_info() { backrest "${quietly[@]}" --output=json info | divert_warnings | drop_control_bytes; }

# The codes mean: ok, no stanza, no backup, and an incomplete stanza.
require_readable() {	# output of info
	local cipher=PGBACKREST_REPO${store}_CIPHER
	! jq -e 'length == 1 and (.[0].status.code | IN(0, 1, 2, 3))' <<<"$1" >/dev/null || return 0
	jq -r '.[].repo[].status.message' <<<"$1" >&2
	die "could not read repository \"$repository\"; check ${cipher}_TYPE and ${cipher}_PASS"
}

# In a clone, this goes into its original_file.
print_places() { local place; for place in "${prefixes[@]}"; do echo "$place/$1"; done; }	# name of the original

print_position() { printf '%08X%08X' "0x${1%/*}" "0x${1#*/}"; }	# LSN

# A forced promotion can begin a timeline before the end of a backup, which then does not lead to it.
is_discarded() {	# a history file's path and name; a backup's last segment and LSN
	local end lsn='[0-9A-Fa-f]{1,8}/[0-9A-Fa-f]{1,8}'
	[[ $2 =~ ^[0-9A-F]{8}[.] && "$3 $4" =~ ^[0-9A-F]{24}\ $lsn$ ]] && ((16#${3:0:8} < 16#${2:0:8})) || return 1
	end=$(sed -nE "s|^$((16#${3:0:8}))\s+($lsn)\s.*|\1|p" "$1")
	[ -z "$end" ] || ((16#$(print_position "$end") < 16#$(print_position "$4")))
}

# ---- on a member ----

find_superuser() {
	if [ -z "${POSTGRES_USER:-}" ] && [ -n "${POSTGRES_USER_FILE:-}" ]; then POSTGRES_USER=$(<"$POSTGRES_USER_FILE"); fi
}

# A backup is one session, which waits for a checkpoint and is then idle while the files are copied.
# A standby refuses every serializable transaction.
override_defaults() {	# data directory
	export PGOPTIONS="${PGOPTIONS:-} -c statement_timeout=0 -c idle_session_timeout=0"
	PGOPTIONS+=' -c default_transaction_isolation=read\ committed'
	[ "$(<"$1/PG_VERSION")" -lt 17 ] || PGOPTIONS+=' -c transaction_timeout=0'
}

print_cluster_id() { [ ! -e "$1/quantadb/identity" ] || sed -n 's/^cluster=//p' "$1/quantadb/identity"; }	# directory

# A server that has left continues its cluster's archive, unless that would compete with the cluster: a copy of
# the server does not, and neither does a removed member, which follows no primary (see src/api/leave.c).
# Sets aside to the directory of its former identity.
find_former_identity() {	# data directory
	local number
	number=$(find "$1/" -maxdepth 1 -name 'quantadb.stranger.*' -printf '%f\n' | cut -d. -f3 | sort -n | tail -n 1)
	aside=$1/quantadb.stranger.$number
	[[ -e $aside/left && ( ! -e $aside/removed || -e $aside/follows ) ]] &&
		grep -qxF "inode=$(stat -c %i "$1/")" "$aside/identity" &&
		grep -qxF "file=$(stat -c %i "$aside/identity")" "$aside/identity"
}

# A standby leaves before its cluster ends.  If it were promoted meanwhile, a restore would follow its timeline.
require_end_of_cluster() {
	local names
	[ -n "$aside" ] || return 0
	names=$(exec_pgbackrest "${quietly[@]}" repo-ls)
	! grep -qxF $dissolved_file <<<"$names" || return 0
	if [ -e "$aside/removed" ]; then
		say "the cluster that this server has left may still use \"$repository\""
		die "its last member must leave and archive a file first; or give this server another archive_command"
	fi
	(exec_pgbackrest "${quietly[@]}" --raw repo-put $dissolved_file) </dev/null
}

# postmaster.pid can name the directory of the socket relative to the data directory.
print_socket_path() { if [[ ${2:-/} == [/@]* ]]; then echo "$2"; else realpath "$1/$2"; fi; }	# data directory, entry

# Points pgBackRest at the server in this directory.  Sets cluster_path.
use_member() {	# data directory
	local id lock=()
	id=$(print_cluster_id "$1")
	aside=
	if [ -z "$id" ] && find_former_identity "$1"; then id=$(sed -n 's/^cluster=//p' "$aside/identity"); fi
	if ! [[ $id =~ ^$id_pattern$ ]]; then
		say "the server in \"$1\" is not a cluster member, so it has no archive yet"
		die "if it is to remain an ordinary server, give it another archive_command, or set archive_mode = off"
	fi
	if [ -e "$1/$original_file" ] && grep -qxF "$(print_places "$QUANTADB_CLUSTER_NAME")" "$1/$original_file"; then
		say "this server is a clone of \"$QUANTADB_CLUSTER_NAME\", and must not store backups or WAL under that name"
		die "change QUANTADB_CLUSTER_NAME; if the clone replaces the original, remove \"$1/$original_file\" instead"
	fi
	cluster_path=$QUANTADB_CLUSTER_NAME/$id
	find_superuser
	override_defaults "$1"
	[ ! -e "$1/postmaster.pid" ] || mapfile -t lock <"$1/postmaster.pid"
	# pgBackRest compares this text with the server's data_directory, whose path can contain links.
	if [ "${lock[1]:-}" -ef "$1" ]; then PGBACKREST_PG1_PATH=${lock[1]}; else PGBACKREST_PG1_PATH=$(realpath "$1"); fi
	export PGBACKREST_PG1_PATH PGBACKREST_PG1_USER=${POSTGRES_USER:-postgres}
	# Servers that share a machine must not share locks.
	locks=$scratch/$(stat -c %d-%i "$1/")
	[ -z "${lock[3]:-}" ] || export PGBACKREST_PG1_PORT=${lock[3]}
	if [ -n "${lock[4]:-}" ]; then
		PGBACKREST_PG1_SOCKET_PATH=$(print_socket_path "$1" "${lock[4]}")
		export PGBACKREST_PG1_SOCKET_PATH
	fi
}

# Points pgBackRest at the member's repository.  Sets suffix, which tells the local files of the stores apart.
use_repository() {	# number of the store
	use_store "$1"
	require_prefix
	repository=$prefix/$cluster_path suffix=
	[ "$1" = 1 ] || suffix=.$1
	export PGBACKREST_LOCK_PATH=$locks$suffix
	mkdir -p "$PGBACKREST_LOCK_PATH"
}

# A store that fails does not keep the others from their turn.  In a condition, the subshell would ignore errors.
in_each_repository() {	# command
	local number status failure=0
	for number in "${!prefixes[@]}"; do
		set +e
		(set -e; use_repository "$number"; "$@")
		status=$?
		set -e
		[ $status = 0 ] || failure=$status
		[[ $status == 0 || ${#prefixes[@]} == 1 ]] || say "$command failed for store $number"
	done
	return $failure
}

# The archiver and a backup can both find that the stanza needs a change, and pgBackRest would fail one of them.
# The archiver locks before it looks, or its change could come when the backup is already beginning.
exclusively() {	# command
	{ flock 9; "$@"; } 9<"$PGBACKREST_LOCK_PATH"
}

# The host of a witness or router member has a database of its own, which is not the cluster's.  It
# can have the same settings as the members, because its role is known only after it has started.
hosts_only_a_guest() { [ -d quantadb_witness ] && [ ! -e quantadb/identity ]; }

# A host without tables has nothing to lose.  src/witness/blank.c has the same test, and keeps such a host read-only.
skip_wal_of_host() {	# path of the file
	local files
	files=$(find -L base pg_tblspc -ignore_readdir_race -type f -name '[0-9]*' -printf '%f\n' | awk '$1 + 0 >= 16384')
	if [ -n "$files" ]; then
		say "cannot archive \"$1\": the tables of a witness's or router's host are not part of the cluster"
		die "give this server an archive_command of its own, or set archive_mode = off"
	fi
	say "not archiving \"$1\", because this server only hosts a witness or router member"
}

# Prints a digest of all that locates the repositories.
describe_place() {
	local name repository=${prefixes[1]}/$cluster_path
	for name in repository "${!PGBACKREST_REPO@}"; do
		[[ $name =~ KEY|PASS|TOKEN ]] || echo "$name=${!name}"
	done | sha256sum | cut -c -64
}

request_backup() {	# reason
	[ -e quantadb/identity ] || return 0
	[ -e $needed_file ] || say "\"$repository\" needs a backup, because $1"
	describe_place >$needed_file
}

# WAL can be restored only with a backup from which the archive leads to it.  The schedule does not know where
# a backup went, so each primary asks the store, and asks again when the place changes.
check_base() {	# path of the file that is about to be archived
	local name=${1##*/} checked info last per_id segment lsn
	[[ -e quantadb/identity && ( $name =~ ^[0-9A-F]{24}$ || $name == *.history ) ]] || return 0
	checked="$(describe_place) ${name:0:8}"
	[[ ! -e $checked_file$suffix || $(<"$checked_file$suffix") != "$checked" ]] || return 0
	# If the store cannot be read, archive-push reports why.
	info=$(print_info) || return 0
	last=$(jq -er --arg major "$(<PG_VERSION)" '.[0] | select(.status.code | IN(0, 1, 2, 3)) |
		(.db | max_by(.id) | if .version == $major then .id else null end) as $id |
		if any(.backup[]; .database.id == $id) then (.archive[] | select(.database.id == $id).max) // "" else "" end' \
		<<<"$info") || return 0
	if [ -z "$last" ]; then
		request_backup 'it has none'
	elif [[ $name == *.history ]]; then
		read -r segment lsn < <(jq -r '.[0].backup[-1] | "\(.archive.stop) \(.lsn.stop)"' <<<"$info")
		! is_discarded "$1" "$name" "$segment" "$lsn" ||
			request_backup 'the newest one ended in WAL that a promotion has discarded'
	else
		per_id=$(((1 << 32) / $(stat -c %s "$1")))
		(((16#${name:8:8} - 16#${last:8:8}) * per_id + 16#${name:16} - 16#${last:16} <= 1)) ||
			request_backup "its archive has a gap after segment $last"
	fi
	[[ $name == *.history ]] || echo "$checked" >"$checked_file$suffix"
}

# A store that comes back may have a gap.
forget_absent_stores() {
	local file
	for file in "$checked_file".*; do
		[[ ! -e $file || -v prefixes[${file##*.}] ]] || rm "$file"
	done
}

archive() {	# path of the file
	local output status=0
	require_end_of_cluster
	# A full disk must not stop the archiving that frees it.
	check_base "$1" || true
	output=$(backrest "${quietly[@]}" archive-push "$1" 2>&1) || status=$?
	if [ $status != 0 ] && [[ $output == *FileMissingError*archive.info* ]]; then
		backrest stanza-create
	elif [ $status != 0 ] && [[ $output == *ArchiveMismatchError*"do not match"*stanza* ]]; then
		# The repository belongs to this cluster alone, so the cause is a major upgrade.
		backrest stanza-upgrade
	else
		[ -z "$output" ] || echo "$output" >&2
		return $status
	fi
	request_backup 'it has none' || true
	backrest archive-push "$1"
}

is_in_memory() { [[ $(stat -f -c %T "$1") =~ ^(tmpfs|ramfs)$ ]]; }

# The name is fixed, so that what a killed verification has left can be found.
print_verify_directory() {	# name of the cluster
	local parent=${QUANTADB_VERIFY_PATH:-$scratch}
	if [[ -z ${QUANTADB_VERIFY_PATH:-}${TMPDIR:-} && -w /var/tmp ]] && is_in_memory /tmp; then parent=/var/tmp; fi
	echo "$parent/quantadb-verify-$EUID-$1"
}

# The next verification would do this, but a standby that has become the primary runs none.
remove_abandoned_copy() {
	local path
	path=$(print_verify_directory "$QUANTADB_CLUSTER_NAME")
	[[ $path != /* || ! -O $path || -L $path || ! -e $path/data ]] ||
		flock --nonblock "$path" find "$path" -mindepth 1 -delete || true
}

ask_member() {	# query
	PGOPTIONS="$PGOPTIONS -c search_path=pg_catalog" psql -XAtw --command="$1" --username="$PGBACKREST_PG1_USER" \
		--host="${PGBACKREST_PG1_SOCKET_PATH:-}" --port="${PGBACKREST_PG1_PORT:-}" \
		--dbname="${PGBACKREST_PG1_DATABASE:-postgres}"
}

describe_restore_request() { echo "${QUANTADB_RESTORE_FROM:-}@${QUANTADB_RESTORE_TIME:-}"; }

# pgBackRest starts and ends such a backup here, and reaches the standby's files by SSH or through its TLS server.
back_up_standby() {	# arguments of pgBackRest
	say "reading the files from the standby at $standby_host"
	PGBACKREST_PG2_HOST=$standby_host PGBACKREST_PG2_PORT=${standby_port:-$PGBACKREST_PG1_PORT} \
		PGBACKREST_PG2_PATH=${PGBACKREST_PG2_PATH:-$PGBACKREST_PG1_PATH} \
		PGBACKREST_PG2_SOCKET_PATH=${PGBACKREST_PG2_SOCKET_PATH:-${PGBACKREST_PG1_SOCKET_PATH:-/tmp}} \
		PGBACKREST_PG2_USER=$PGBACKREST_PG1_USER PGBACKREST_PG2_DATABASE=${PGBACKREST_PG1_DATABASE:-postgres} \
		backrest --backup-standby "$@"
}

run_backup() {	# arguments of pgBackRest
	if [[ $from_standby != n && -n $standby_host ]]; then
		! back_up_standby "$@" || return 0
		[ "$from_standby" = prefer ] || die "could not back up the standby at $standby_host"
		say "could not back up the standby at $standby_host, so the files are read from the primary"
	elif [ "$from_standby" != n ]; then
		[ "$from_standby" = prefer ] || die "no standby is available, and QUANTADB_BACKUP_STANDBY requires one"
		say "no standby is available, so the files are read from the primary"
	fi
	backrest "$@"
}

back_up_to_repository() {
	local info last_full libraries history type=incr path exclude=() request=()
	require_end_of_cluster
	info=$(print_info)
	last_full=$(jq '[.[].backup[] | select(.type == "full") | .timestamp.start] | max // 0' <<<"$info")
	if jq -e --arg major "$(<PG_VERSION)" '[.[].db[]?] | max_by(.id) | . != null and .version != $major' <<<"$info" >/dev/null; then
		exclusively backrest stanza-upgrade
		last_full=0
	elif [ "$last_full" = 0 ]; then
		exclusively backrest stanza-create
	fi
	[ $(($(date +%s) - last_full)) -lt $((full_days * 86400)) ] || type=full
	# These hold the member's identity and private keys, which a restored server must not have.
	for path in quantadb quantadb.* quantadb_*; do
		[[ ! -e $path || $path == *.conf || $path == *.d || $path == quantadb_tablespaces ]] || exclude+=("--exclude=$path")
	done
	# A data directory that was moved to a mount point has this, which only root can read.
	[ ! -e lost+found ] || exclude+=(--exclude=lost+found)
	# Recovery can need these libraries, and the file that lists them can be outside the data directory.
	libraries=$(ask_member 'SHOW shared_preload_libraries')
	[ ! -s "$request_file" ] || request=(--annotation="restore_request=$(<"$request_file")")
	run_backup --type=$type --annotation="shared_preload_libraries=$libraries" "${request[@]}" "${exclude[@]}" backup
	# The timeline may have begun while WAL went elsewhere, and a seed that lacks its history would be cloned.
	history=$(ask_member "SELECT upper(lpad(to_hex(timeline_id), 8, '0')) || '.history' FROM pg_control_checkpoint()")
	[[ ! -e pg_wal/$history || -e pg_wal/archive_status/$history.ready ]] || backrest archive-push "pg_wal/$history"
}

backup() {	# host and port of a standby, which can be empty
	local standby_host=${1:-} standby_port=${2:-}
	[[ -z $aside || -n $standby_host ]] || from_standby=n
	[[ $from_standby == n || $# != 0 ]] ||
		say "QUANTADB_BACKUP_STANDBY needs a standby's host and port as arguments; see \"quantadb-backup settings\""
	remove_abandoned_copy
	in_each_repository back_up_to_repository
	[[ ! -e $needed_file || $(<$needed_file) != "$(describe_place)" ]] || rm -f $needed_file
}

# Could this standby continue the archive?  It creates no directory, because the primary might be unable to use that.
check_repository() {
	local info archive path probe
	info=$(print_info)
	require_readable "$info"
	archive=$(jq -r '.[0].archive | max_by(.database.id).id // empty' <<<"$info")
	[ -n "$archive" ] || die "\"$repository\" has no archive of this cluster; does the primary use another place?"
	if is_file_system; then
		for path in "$repository"/{archive/$stanza/"$archive",backup/$stanza}; do
			[ -d "$path" ] || continue
			probe=$(mktemp "$path/check.XXXXXX") || die "could not write to \"$repository\""
			rm "$probe"
		done
	else
		probe=check.$(sed -n 's/^member=//p' quantadb/identity)
		(exec_pgbackrest repo-put "$probe") <<<check || die "could not write to \"$repository\""
		(exec_pgbackrest repo-rm "$probe") || say "could not remove \"$repository/$probe\""
	fi
}

# Exit status 2 would mean that this script is too old to know the subcommand.
check() {
	trap 'exit $(($? != 0))' EXIT
	[ "${QUANTADB_BACKUP_CHECK:-}" != off ] || return 0
	use_member "$PWD"
	in_each_repository check_repository
}

print_settings() {
	local standby=''
	local interval=${QUANTADB_BACKUP_INTERVAL:-1d} timeout=${QUANTADB_ARCHIVE_TIMEOUT:-60s} time='^[0-9]+ ?(s|min|h|d)?$'
	[[ $interval =~ $time ]] || die "QUANTADB_BACKUP_INTERVAL must be a time such as 30min, 6h or 1d"
	[[ ${QUANTADB_BACKUP_TIME:-00:00} =~ ^([01][0-9]|2[0-3]):[0-5][0-9]$ ]] || die "QUANTADB_BACKUP_TIME must be a time of day in UTC, such as 02:30"
	[[ $timeout =~ $time ]] || die "QUANTADB_ARCHIVE_TIMEOUT must be a time such as 60s or 5min"
	[[ ${QUANTADB_VERIFY_INTERVAL:-0} =~ $time ]] || die "QUANTADB_VERIFY_INTERVAL must be a time such as 12h or 7d"
	[[ ${QUANTADB_BACKUP_CHECK:-on} =~ ^(on|off)$ ]] || die "QUANTADB_BACKUP_CHECK must be \"on\" or \"off\""
	# shellcheck disable=SC2016 # the server's shell expands these
	[ "$from_standby" = n ] || standby=' "$1" "$2"'
	cat <<-END
		archive_mode = on
		archive_command = '$self pgbackrest-archive %p'
		archive_timeout = '$timeout'
		quantadb.backup_command = '$self backup$standby'
		quantadb.backup_interval = '$interval'
	END
	[ -z "${QUANTADB_BACKUP_TIME:-}" ] || echo "quantadb.backup_time = '$QUANTADB_BACKUP_TIME'"
	[ -z "${QUANTADB_VERIFY_INTERVAL:-}" ] || cat <<-END
		quantadb.backup_verify_command = '$self verify'
		quantadb.backup_verify_interval = '$QUANTADB_VERIFY_INTERVAL'
	END
}

# ---- reading the store ----

# Runs a command so that a signal is handled at once, and not only when the command has ended.
interruptibly() {
	local status=0
	"$@" &
	child=$!
	wait $child || status=$?
	child=
	return $status
}

# pgBackRest's exit codes for failures to read, connect and write, and for HTTP status 5xx.
is_outage() { ! is_file_system && [[ $1 =~ ^(42|49|64|101)$ ]]; }

# Some commands report every problem with the store under one exit code, but name the original error.
mentions_outage() { ! is_file_system && grep -qE '\[(FileRead|HostConnect|FileWrite|Service)Error\]' "$@"; }

# A seed does not wait for long, because a member can provide the same data.
pause_for_store() {
	[[ ! -e $work/seeder || $((++outages)) -lt 3 ]] || die "the backup store does not answer"
	say "waiting for the backup store, which does not answer"
	interruptibly sleep 2
}

# Runs pgBackRest until the store has answered.  Its output is left in $work/output.
ask_store() {
	local status
	while :; do
		status=0
		interruptibly exec_pgbackrest "${quietly[@]}" "$@" >"$work/mixed" 2>"$work/errors" || status=$?
		divert_warnings <"$work/mixed" >"$work/output"
		cat "$work/errors" >&2
		if is_outage $status || mentions_outage "$work/errors" "$work/output"; then
			pause_for_store
			# A restore starts again in an empty directory.
			[ -z "$directory" ] || discard_restored_files
		else
			return $status
		fi
	done
}

list_store() {	# path, options
	repository=${prefix:-/}
	ask_store --output=json "${@:2}" repo-ls "$1" || die "could not list \"$prefix/$1\" in the backup store"
}

# Adds one cluster's line to $work/clusters: its backups, and the last WAL segment in its archive.
describe_cluster() {	# name, ID, "again" for the second reading
	local written=0 files=0
	repository=$prefix/$1/$2
	ask_store --stanza=$stanza --output=json info || die "could not read repository \"$repository\""
	drop_control_bytes <"$work/output" >"$work/info"
	require_readable "$(<"$work/info")"
	if jq -e '.[0].backup == []' "$work/info" >/dev/null; then
		list_store "$1/$2" --recurse
		# pgBackRest copies the manifest into backup.history when a backup is complete, and then writes backup.info.
		if jq -e 'any(keys[]; test("/backup[.]history/.*manifest"))' "$work/output" >/dev/null; then
			[ $# = 2 ] || die "repository \"$prefix/$1/$2\" has had backups, but its backup.info lists none"
			# The first backup may be ending just now.
			interruptibly sleep 2
			describe_cluster "$1" "$2" again
			return
		fi
		written=$(jq '[to_entries[] | select(.key | test("^archive/.*/[0-9A-F]{24}-")) | .value.time] | max // 0' "$work/output")
		files=$(jq 'map(select(.type == "file")) | length' "$work/output")
	fi
	jq -c --arg path "$1/$2" --argjson written "$written" --argjson files "$files" '.[0] | .db as $versions |
		.archive as $archives |
		(.archive | map(select(.max != null)) | max_by(.database.id)) as $archive |
		{$path, $written, $files, last_wal: $archive.max, archive: $archive.id,
		systems: [$versions[]?["system-id"]], majors: [$versions[]?.version | tonumber],
		backups: [.backup[] | .database.id as $id | {name: .label, type, start: .timestamp.start, stop: .timestamp.stop,
			segment: .archive.stop, lsn: .lsn.stop, wal: ($archives | map(select(.database.id == $id))[0].id),
			size: .info.size, major: ($versions[] | select(.id == $id).version)}]}' \
		"$work/info" >>"$work/clusters"
}

describe_clusters() {
	local ids id
	[[ $source =~ ^$name_pattern(/$id_pattern)?$ ]] || die "cluster \"$source\" must have the form NAME or NAME/CLUSTER_ID"
	require_prefix
	: >"$work/clusters"
	if [[ $source == */* ]]; then
		ids=${source#*/}
	else
		list_store "$source"
		ids=$(jq -r --arg id "^$id_pattern\$" 'keys[] | select(test($id))' "$work/output")
	fi
	for id in $ids; do describe_cluster "${source%/*}" "$id"; done
}

list_backups() {
	local number
	for number in "${chosen_stores[@]}"; do
		use_store "$number"
		[ ${#chosen_stores[@]} = 1 ] || echo "store $number:"
		describe_clusters
		jq -rs 'sort_by([.backups[].stop, .written] | max)[] | .path,
			(.backups[] | "    \(.stop | todate)  \(.type)  \(.name)"), (select(.backups == []) | "    no backup")' \
			"$work/clusters"
	done
}

# ---- restore ----

# Any store can have missed WAL or a whole cluster, or have lost everything.  This takes the first that lacks least.
choose_store() {
	local number
	[ ${#chosen_stores[@]} -gt 1 ] || return 0
	: >"$work/stores"
	for number in "${chosen_stores[@]}"; do
		use_store "$number"
		say "looking in store $number; QUANTADB_BACKUP_REPO chooses one"
		describe_clusters
		jq -c --argjson store "$number" 'select(.files > 0 or .backups != []) + {$store}' \
			"$work/clusters" >>"$work/stores"
	done
	use_store "$(jq -s --argjson first "${chosen_stores[0]}" '
		max_by([.backups[].stop, .written] | max).path as $newest | map(select(.path == $newest)) |
		max_by([(.majors | max), .last_wal, .backups != [], -.store]).store // $first' "$work/stores")"
}

# Recovery follows the newest timeline.  If the chosen backup does not lead there, an earlier one in its archive must.
skip_discarded_backups() {
	local path archive history name segment lsn
	path=$(jq -r .path <<<"$chosen")
	archive=$(jq -r --arg parent "archive/$stanza/" '$parent + (.wal // empty)' <<<"$chosen")
	[ -n "$archive" ] || return 0
	list_store "$path/$archive" --filter='[.]history$'
	history=$(jq -r 'keys | map(select(test("^[0-9A-F]{8}[.]history$"))) | max // empty' "$work/output")
	[ -n "$history" ] || return 0
	repository=$prefix/$path
	# Recovery reports the failure if it needs the file.
	ask_store repo-get "$archive/$history" || return 0
	jq -c --argjson chosen "$chosen" 'select(.path == $chosen.path) | . + (.backups | reverse[]) |
		select(.wal == $chosen.wal and .stop <= $chosen.stop)' "$work/clusters" >"$work/candidates"
	while read -r chosen; do
		read -r name segment lsn < <(jq -r '"\(.name) \(.segment) \(.lsn)"' <<<"$chosen")
		is_discarded "$work/output" "$history" "$segment" "$lsn" || return 0
		say "skipping backup $name, which ended in WAL that a promotion has discarded"
	done <"$work/candidates"
	die "no backup leads to timeline $((16#${history:0:8})) of \"$repository\"${target:+ before $target}"
}

# Writes $work/spans: for each cluster that has stored something, the first and the last time at which it did.
measure_spans() {
	local cluster path archive segment
	: >"$work/spans"
	while read -r cluster; do
		read -r path archive segment < <(jq -r '"\(.path) \(.archive) \(.last_wal)"' <<<"$cluster")
		echo '{}' >"$work/output"
		[ "$segment" = null ] || list_store "$path/archive/$stanza/$archive/${segment:0:16}" \
			--filter="^$segment-"
		jq -c --argjson cluster "$cluster" '[.[].time // empty, ($cluster.backups[] | .start, .stop)] as $times |
			select($times != []) | $cluster + {first: ($times | min), last: ($times | max)}' \
			"$work/output" >>"$work/spans"
	done <"$work/clusters"
}

# The clusters of a name must be stages of one database.  Each has then ended before the next began, and the next has
# the same system identifier, or the later major version that pg_upgrade has given it along with a new identifier.
require_succession() {
	local rivals
	[ "$(wc -l <"$work/clusters")" -gt 1 ] || return 0
	measure_spans
	rivals=$(jq -rs --argjson chosen "$chosen" '
		def precedes($next): .last <= $next.first and
			(any(.systems[]; IN($next.systems[])) or (.majors | max) < ($next.majors | min));
		. as $all | .[] | select(.path == $chosen.path) as $own |
		[$all[] | . as $other | select(.path != $own.path and (precedes($own) or ($own | precedes($other)) | not))] |
		select(. != []) + [$own] | sort_by(.last)[] |
		"  \(.path)  \(.first | todate) to \(.last | todate)"' "$work/spans")
	[ -n "$rivals" ] || return 0
	say "several clusters named \"$source\" are unrelated, or have run at the same time:"
	while IFS= read -r; do say "$REPLY"; done <<<"$rivals"
	[ "$command" != verify ] || die "give one of them as the argument of verify"
	die "set QUANTADB_RESTORE_FROM to one of them"
}

# Sets repository, backup_name, backup_end, backup_size and last_wal: the backup that ended last, or last before the
# target time.
choose_backup() {	# the end of a backup that has turned out to be unreliable
	local limit=null chosen newer needed used
	[ -z "$target" ] || limit=$(date -d "$target" +%s)
	limit=${1:-$limit}
	describe_clusters
	chosen=$(jq -cs --argjson limit "$limit" \
		'[.[] | . + .backups[] | select($limit == null or .stop < $limit)] | max_by(.stop) // empty' "$work/clusters")
	if [ -z "$chosen" ]; then
		[ $# = 0 ] ||
			die "there is no earlier backup; take a new one, or accept the risk with QUANTADB_RESTORE_COPIES=accept"
		say "found no backup of \"$source\" in \"${prefix:-/}\"${target:+ that ended before $target}"
		used=$(jq -rs 'map(select(.files > 0).path) | join(", ")' "$work/clusters")
		[ -z "$used" ] || say "cluster $used has archived there, but its WAL cannot be restored without a backup"
		[ -z "${QUANTADB_RESTORE_FROM:-}$target" ] || exit 1
		# After a restore, this status lets the caller create an empty database in place of that cluster.
		[[ -z $used || $command == verify ]] ||
			die "set QUANTADB_BACKUP_PATH to where its backups are; to begin with an empty database, delete $used from the store"
		outcome=$no_backup
		exit
	fi
	newer=$(jq -rs --argjson chosen "$chosen" 'map(select(.written >= $chosen.stop).path) | join(", ")' "$work/clusters")
	if [ -n "$newer" ] && [ -z "$target" ]; then
		say "the newer cluster $newer archived WAL but completed no backup, so its changes cannot be restored"
		die "to restore the previous cluster without those changes, set QUANTADB_RESTORE_FROM=$(jq -r .path <<<"$chosen")"
	fi
	require_succession
	skip_discarded_backups
	repository=$prefix/$(jq -r .path <<<"$chosen")
	backup_name=$(jq -r .name <<<"$chosen")
	backup_end=$(jq -r .stop <<<"$chosen")
	# shellcheck disable=SC2034 # quantadb-verify-backup reads it
	backup_size=$(jq -r .size <<<"$chosen")
	last_wal=$(jq -r .last_wal <<<"$chosen")
	needed=$(jq -r .major <<<"$chosen")
	[ "$needed" = "$major" ] || die "backup $backup_name needs PostgreSQL $needed, but $(command -v postgres) is version $major"
	note_last_checksum "$(jq -r '"\(.path)/archive/'$stanza'/\(.archive)"' <<<"$chosen")"
}

# Recovery takes damage for the end of WAL.  In any segment but the last, that shows as a gap.
note_last_checksum() {	# path of the archive
	local repository
	list_store "$1/${last_wal:0:16}" --filter="^$last_wal-"
	jq -r 'keys[] | scan("-([0-9a-f]{40})")[0]' "$work/output" >"$work/$last_wal.sha1"
}

# PostgreSQL takes an exit code up to 125 for the end of the archive, and would silently end recovery early.
fetch() {	# repository, file name, destination
	local status=0
	repository=$1
	use_store "$(<"$work/store")"
	export PGBACKREST_PG1_PATH=$PWD
	# A standby would never stop by itself.  Unlike a signal, this test also recognizes a zombie.
	[ ! -e "$work/seeder" ] || [ -e "/proc/$(<"$work/seeder")/cwd" ] || die "the restore was interrupted"
	echo "$2" >>"$work/requested"
	# Recovery asks for each history file twice.
	if [[ $2 == *.history && -e $work/$2 ]]; then cp "$work/$2" "$3"; return; fi
	ask_store --stanza=$stanza archive-get "$2" "$3" || status=$?
	[ $status != 1 ] || { trap - EXIT; exit 1; }
	[ $status = 0 ] || exit 255
	[[ $2 != *.history ]] || cp "$3" "$work/$2"
	[ ! -s "$work/$2.sha1" ] || grep -qxF "$(sha1sum <"$3" | cut -c -40)" "$work/$2.sha1" ||
		die "segment $2 is damaged in the archive"
	[[ ! $2 =~ ^[0-9A-F]{24}$ || ! -e $work/${2:0:8}.history ]] || copy_for_ancestors "$2" "$3" ||
		die "could not copy segment $2"
	echo "$2" >>"$work/fetched"
}

# The server also opens a segment under the names of the timelines that end in it (postgres.md 145).
copy_for_ancestors() {	# segment, file
	local size timeline end name
	size=$(stat -c %s "$2") || return
	while read -r timeline end _; do
		[[ $timeline == [0-9]* ]] || continue
		printf -v name %08X%08X%08X "$timeline" "0x${end%/*}" $((0x${end#*/} / size))
		[[ ${name:8} == "${1:8}" && ! -e pg_wal/$name ]] || continue
		echo "$name" >>"$work/copies" && cp "$2" "pg_wal/$name" || return
	done <"$work/${1:0:8}.history"
}

# These must not be taken for the WAL of their timelines.
remove_copies() {
	local name
	while read -r name; do
		rm -f "$directory/pg_wal/$name" "$directory/pg_wal/archive_status/$name".*
	done <"$work/copies"
	sync "$directory/pg_wal"
}

control_value() { LC_ALL=C pg_controldata "$directory" | sed -n "s/^$1: *//p"; }

# pgBackRest and the server link a tablespace only to a place that has no files of this version, so
# the files behind the links are those of this restore.
discard_restored_files() {
	rm -rf "$directory"/pg_tblspc/*/PG_"$major"_* && find "$directory" -mindepth 1 -delete
}

# Recovery uses none of the source's configuration files.  They can name files, addresses and amounts
# of memory that exist only on the original server.
write_recovery_configuration() {
	local segment_mb=$(($(control_value 'Bytes per WAL segment') / 1048576))
	# The control file does not record how many replication origins the source allowed.
	local max_origins=10000
	echo "local all all reject" >"$work/pg_hba.conf"
	: >"$work/pg_ident.conf"
	# If track_commit_timestamp is off at the end of recovery, the server deletes the timestamps.
	cat >"$work/postgresql.conf" <<-END
		wal_level = $(control_value 'wal_level setting')
		wal_log_hints = $(control_value 'wal_log_hints setting')
		track_commit_timestamp = on
		min_wal_size = $((2 * segment_mb))MB
		max_wal_size = $((wal_mb + 4 * segment_mb))MB
		max_connections = $(($(control_value 'max_connections setting') + 100))
		max_prepared_transactions = $max_prepared
		max_locks_per_transaction = $max_locks
		max_replication_slots = $max_origins
	END
	[ "$major" -lt 18 ] || echo "max_active_replication_origins = $max_origins" >>"$work/postgresql.conf"
}

# Returns true if the control file has a higher limit than recovery has used so far.
raise_limits() {
	local prepared locks status=1
	prepared=$(control_value 'max_prepared_xacts setting')
	locks=$(control_value 'max_locks_per_xact setting')
	[ "$prepared" -le "$max_prepared" ] || { max_prepared=$prepared status=0; }
	[ "$locks" -le "$max_locks" ] || { max_locks=$locks status=0; }
	return $status
}

# The server must only recover: it accepts no client, and starts no subscription or other worker.
set_server_arguments() {
	local setting
	arguments=(-D "$directory")
	for setting in "config_file=$work/postgresql.conf" "data_directory=$directory" "hba_file=$work/pg_hba.conf" \
		"ident_file=$work/pg_ident.conf" listen_addresses= "unix_socket_directories=$work" hot_standby=off autovacuum=off \
		max_worker_processes=0 max_logical_replication_workers=0 restart_after_crash=off "fsync=$fsync"; do
		arguments+=(-c "$setting")
	done
}

# Backups of earlier releases have no annotation.
source_libraries() {
	jq -er --arg name "$backup_name" '.[].backup[] | select(.label == $name).annotation.shared_preload_libraries // empty' "$work/backup" ||
		postgres -D "$directory" -C shared_preload_libraries 2>/dev/null || echo quantadb
}

# To compute this parameter, the server loads the libraries.
can_load() {	# list of libraries, more arguments
	postgres -C shared_memory_size "${arguments[@]}" -c "shared_preload_libraries=$1" "${@:2}" >"$work/loaded" 2>&1
}

# Keeps the libraries that load here.  If the WAL needs another one, recovery fails and says so.
choose_libraries() {	# the source's list
	local names name
	can_load quantadb || { cat "$work/loaded" >&2; die "could not load QuantaDB into $(command -v postgres)"; }
	# An older library would replay CREATE TABLESPACE into the directory of the original.  It does not
	# know this parameter, so it accepts any value.
	! can_load quantadb -c quantadb.backup_verify_interval=invalid ||
		die "the QuantaDB library of $(command -v postgres) is older than this script"
	libraries=
	IFS=, read -ra names <<<"$1"
	for name in "${names[@]}"; do
		if [ "${name# }" = quantadb ] || can_load "$libraries$name,quantadb"; then
			libraries+=$name,
		else
			say "recovering without library ${name# }, which does not load: $(grep -m 1 FATAL "$work/loaded" || tail -n 1 "$work/loaded")"
		fi
	done
	libraries+=quantadb
}

has_promoted() {
	local lock=()
	mapfile -t lock 2>/dev/null <"$directory/postmaster.pid" || return 1
	[[ ${lock[0]:-} == "$server" && ${lock[7]:-} == ready* && ! -e $directory/recovery.signal ]]
}

is_consistent() { [[ ! -e $directory/backup_label && $(control_value 'Backup start location') == 0/0 ]]; }

# A standby is done when it has asked for a segment after the last one, or keeps asking for the same.
has_replayed_archive() {
	local segments
	[ -e "$directory/standby.signal" ] || die "the restored server was promoted"
	segments=$(tail -n 1000 "$work/requested" | grep -xE '[0-9A-F]{24}') || return 1
	if [[ ${segments: -16} > ${last_wal:8} ]] && grep -qxF "$last_wal" "$work/fetched" && is_consistent; then
		return 0
	fi
	[ "$(grep -cxF "${segments: -24}" <<<"$segments")" -ge 8 ]
}

# Returns false if the server has exited before the end of recovery.
run_recovery() {	# more arguments for the server
	local finished=has_promoted
	[ "$mode" = recovery ] || finished=has_replayed_archive
	: >"$work/requested"
	touch "$directory/$mode.signal"
	postgres "${arguments[@]}" -c "shared_preload_libraries=$libraries" -c quantadb.router_port=0 \
		-c "quantadb.restore_tablespaces=$tablespaces" -c recovery_target_action=promote ${target:+-c "recovery_target_time=$target"} \
		-c wal_retrieve_retry_interval=200ms "$@" >&"$server_log" 2>&1 &
	server=$!
	until $finished; do
		kill -0 $server 2>/dev/null || { server=; return 1; }
		interruptibly sleep 0.2
	done
}

# Nothing shows whether the original still runs.  With its slot, an enabled subscription would take the
# original's rows, and DROP SUBSCRIPTION would drop that slot.  No worker runs in single-user mode.
detach_subscriptions() {
	local output=$work/subscriptions catalog=$directory/global/6100
	# This is the file of pg_subscription, unless that was rewritten.
	[[ ! -e $catalog || -s $catalog ]] || return 0
	postgres --single -j "${arguments[@]}" -c exit_on_error=on -c lock_timeout=10s template0 >/dev/null <<-END ||
		COPY (SELECT format('in database %I: ALTER SUBSCRIPTION %I SET (slot_name = %L);', datname, subname, subslotname) ||
			CASE WHEN subenabled THEN format(' ALTER SUBSCRIPTION %I ENABLE;', subname) ELSE '' END
			FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE subslotname IS NOT NULL) TO '${output//\'/\'\'}';
		UPDATE pg_subscription SET subenabled = false, subslotname = NULL WHERE subslotname IS NOT NULL;
	END
		die "could not disable the subscriptions of the restored server"
}

# Sets arguments and libraries.
prepare_recovery() {	# the source's libraries
	max_prepared=0 max_locks=0
	raise_limits || die "could not read the control file in \"$directory\""
	write_recovery_configuration
	set_server_arguments
	choose_libraries "$1"
}

replay_and_stop() {	# more arguments for the server
	until run_recovery "$@"; do
		raise_limits || die "recovery failed${target:+; the archive must contain a commit after QUANTADB_RESTORE_TIME}"
		say "the source raised its limits after the backup, so recovery continues with the new ones"
		write_recovery_configuration
	done
	kill -INT "$server"
	wait "$server" || die "the restored server did not shut down cleanly"
	server=
}

require_state() {	# as pg_controldata shows it
	[ "$(control_value 'Database cluster state')" = "$1" ] || die "the restored server did not shut down cleanly"
}

recover() {
	local listed advice='set QUANTADB_RESTORE_TIME to a time before the gap'
	listed=$(source_libraries)
	[ ! -e "$directory/postgresql.auto.conf" ] || mv "$directory"/postgresql.auto.{conf,kept}
	prepare_recovery "$listed"
	if [ "$mode" = standby ]; then
		advice='take a new backup, or join a newly initialized server'
		# See src/base/datadir/seed.h.
		mkdir "$directory/quantadb"
		printf 'format=1\ncluster=%s\n' "${repository##*/}" >"$directory/quantadb/seeding"
		rm -f "$directory/recovery.signal"
		sync "$directory/quantadb/seeding" "$directory/quantadb" "$directory"
	fi
	: >"$work/fetched"
	: >"$work/copies"
	echo "$store" >"$work/store"
	replay_and_stop -c "restore_command=$self fetch $(printf %q "$work") $(printf %q "$repository") %f \"%p\""
	remove_copies
	if [ -z "$target" ] && ! grep -qxF "$last_wal" "$work/fetched"; then
		die "the archive has a gap: recovery ended before segment $last_wal; $advice"
	fi
	if [ "$mode" = standby ]; then
		is_consistent || die "the archive ends before backup $backup_name is consistent; $advice"
		require_state 'shut down in recovery'
	else
		[ "$subscriptions" = keep ] || detach_subscriptions
		require_state 'shut down'
	fi
	[ ! -e "$directory/postgresql.auto.kept" ] || mv "$directory"/postgresql.auto.{kept,conf}
	rm -f "$directory/postmaster.opts" "$directory/backup_label.old" "$directory/tablespace_map.old"
}

find_server() {
	hash postgres pg_controldata
	[[ $(postgres --version) =~ \ ([0-9]+) ]] || die "could not determine the version of $(command -v postgres)"
	major=${BASH_REMATCH[1]}
}

use_directory() {	# directory
	local contents
	mkdir -p "$1"
	contents=$(ls -A "$1")
	[ -z "$contents" ] || die "directory \"$1\" is not empty"
	directory=$(realpath "$1")
	chmod 700 "$directory"
}

restore_chosen_backup() {
	local status=0 tablespaces=${PGBACKREST_TABLESPACE_MAP_ALL:-original}
	say "restoring backup $backup_name of \"$repository\" to ${target:-the end of its archive}"
	ask_store --stanza=$stanza --set="$backup_name" --output=json info || die "could not read repository \"$repository\""
	mv "$work/output" "$work/backup"
	export PGBACKREST_LOCK_PATH=$work
	# These options would overwrite the files in a tablespace's location.
	unset PGBACKREST_DELTA PGBACKREST_FORCE
	ask_store --stanza=$stanza --pg1-path="$directory" --set="$backup_name" --type=none restore || status=$?
	# This is pgBackRest's exit code for a directory that is not empty.
	[ $status != 40 ] || say "if the original uses that directory, set PGBACKREST_TABLESPACE_MAP_ALL to another one; otherwise empty it"
	[ $status = 0 ] || die "could not restore backup $backup_name"
	recover
}

# Only recovery shows that a database was copied during a backup.  From an earlier one, it replays the copy correctly.
restore_reliable_backup() {
	restore_chosen_backup
	while [[ -e $directory/$doubtful_file && ${QUANTADB_RESTORE_COPIES:-} != accept ]]; do
		say "a database was copied or moved during backup $backup_name, and may lack rows there"
		discard_restored_files
		source=${repository#"$prefix"/} choose_backup "$backup_end"
		restore_chosen_backup
	done
}

# Sets target.  The zones of the original, of this machine and of the user can all differ.
parse_target() {	# time
	[[ $1 =~ ^$time_pattern\ *($zone_pattern)$ ]] && target=$(date -u -d "$1" '+%F %T.%6N+00') && return
	say "QUANTADB_RESTORE_TIME must be a time with its offset from UTC, but is \"$1\""
	die "write \"2026-03-01 12:00:00+00\" for noon in UTC, or \"2026-03-01 12:00:00-05:00\" for noon at UTC-5"
}

# A container keeps its variables, but they ask for one restore.  The backups of its result record them.
drop_fulfilled_request() {
	local from=${source%/*} path name recorded=
	source=$QUANTADB_CLUSTER_NAME choose_store
	source=$QUANTADB_CLUSTER_NAME describe_clusters
	if read -r path name < <(jq -rs '[.[] | . + .backups[]] | max_by(.stop) // empty | "\(.path) \(.name)"' \
		"$work/clusters"); then
		repository=$prefix/$path
		ask_store --stanza=$stanza --set="$name" --output=json info || die "could not read repository \"$repository\""
		recorded=$(jq -r '.[].backup[].annotation.restore_request // empty' "$work/output")
	fi
	if [ "$recorded" != "$(describe_restore_request)" ]; then
		# Without a record, whatever is stored under another name than the original's is the clone's.
		[[ -z $recorded && $from != "$QUANTADB_CLUSTER_NAME" ]] || return 0
		[ "$(jq -s 'any(.files > 0 or .backups != [])' "$work/clusters")" != false ] || return 0
	fi
	say "ignoring QUANTADB_RESTORE_FROM and QUANTADB_RESTORE_TIME, because their result has an archive of its own"
	unset QUANTADB_RESTORE_FROM QUANTADB_RESTORE_TIME
	source=$QUANTADB_CLUSTER_NAME target=
}

restore() {	# directory
	local source=${QUANTADB_RESTORE_FROM:-$QUANTADB_CLUSTER_NAME} subscriptions=${QUANTADB_RESTORE_SUBSCRIPTIONS:-disable} target='' fsync=on
	[ -z "${QUANTADB_RESTORE_TIME:-}" ] || parse_target "$QUANTADB_RESTORE_TIME"
	[[ $subscriptions =~ ^(disable|keep)$ ]] || die "QUANTADB_RESTORE_SUBSCRIPTIONS must be \"disable\" or \"keep\""
	[[ ${PGBACKREST_TABLESPACE_MAP_ALL:-/} == /* ]] || die "PGBACKREST_TABLESPACE_MAP_ALL must be an absolute path"
	find_server
	use_directory "$1"
	[[ ${QUANTADB_BACKUP:-} != on || -z ${QUANTADB_RESTORE_FROM:-}$target ]] || drop_fulfilled_request
	choose_store
	choose_backup
	restore_reliable_backup
	if [ "${source%/*}" != "$QUANTADB_CLUSTER_NAME" ]; then
		print_places "${source%/*}" >"$directory/$original_file"
		sync "$directory/$original_file"
	fi
	if [ -n "${QUANTADB_RESTORE_FROM:-}$target" ]; then
		describe_restore_request >"$directory/$request_file"
		sync "$directory/$request_file"
	fi
	sync "$directory"
	if [ -s "$work/subscriptions" ]; then
		say "the subscriptions were disabled; if the original no longer runs, resume them as follows"
		sed 's/^/quantadb-backup:   /' "$work/subscriptions" >&2
	fi
	say "restore complete"
}

# Leaves a stopped standby that can join the cluster.  It keeps its subscriptions, as every member does.
restore_standby() {	# directory
	local source=${QUANTADB_RESTORE_FROM:-} target='' fsync=on mode=standby
	[[ $source == */* ]] ||
		die "--standby needs QUANTADB_RESTORE_FROM=$QUANTADB_CLUSTER_NAME/CLUSTER_ID, with the cluster_id from a member's /cluster/status"
	[ -z "${QUANTADB_RESTORE_TIME:-}" ] ||
		die "--standby replays the whole archive, so QUANTADB_RESTORE_TIME must not be set"
	[[ ${PGBACKREST_TABLESPACE_MAP_ALL:-/} == /* ]] || die "PGBACKREST_TABLESPACE_MAP_ALL must be an absolute path"
	# A member needs all databases.
	unset PGBACKREST_DB_INCLUDE PGBACKREST_DB_EXCLUDE
	echo $$ >"$work/seeder"
	find_server
	use_directory "$1"
	choose_store
	choose_backup
	restore_chosen_backup
	sync "$directory"
	mv "$directory"/quantadb/{seeding,seed}
	sync "$directory/quantadb"
	say "restore complete; the server is a standby that can join cluster ${source#*/}"
}

# ---- the program ----

# Only the command itself may report success or the absence of backups, not a program that failed.
clean_up() {
	local status=$?
	trap '' TERM INT USR1
	[ -z "$child" ] || kill "$child" 2>/dev/null || true
	[ -z "$helper" ] || kill "$helper" 2>/dev/null || true
	[ -z "$server" ] || kill -QUIT "$server" 2>/dev/null || true
	wait
	[[ $outcome == 0 || ! -e $work/server.log ]] || cat "$work/server.log" >&2 || true
	if [ -n "$directory" ] && [ "$outcome" != 0 ]; then discard_restored_files || outcome=1; fi
	[ -z "$verify_directory" ] || find "$verify_directory" -mindepth 1 -delete || outcome=1
	rm -rf "$work"
	[ $status != 143 ] || exit 143
	exit "$outcome"
}

begin_work() {
	work=$(mktemp -d "$scratch/XXXXXX")
	outcome=1
	trap clean_up EXIT
	trap 'exit 143' TERM INT
}

# The cluster runs a scheduled command in its data directory.  After a major upgrade, the command's path
# and PATH may still lead to the old version.
use_running_version() {
	local program
	[ -r postmaster.opts ] || return 0
	program=$(sed -n '1s/ ".*//; 1p' postmaster.opts)
	[[ $program != /* || ! -x $program ]] || PATH=${program%/*}:$PATH
}

# A copy of this script uses the programs that were installed with the library, which they need anyway.
run_program() {	# name, arguments
	local postgres
	[ ! -x "$home/$1" ] || exec "$home/$1" "${@:2}"
	read_environment_file
	use_running_version
	if postgres=$(command -v postgres); then PATH=$PATH:$(dirname "$(realpath "$postgres")"); fi
	hash "$1" 2>/dev/null || die "$command needs the program $1; install QuantaDB 0.5.0 or later," \
		"and add the directory that \"pg_config --bindir\" shows to PATH"
	exec "$@"
}

usage() {
	echo "usage: quantadb-backup settings | restore [--standby] DIR | verify [NAME] | list [NAME]" >&2
	echo "       quantadb-backup branch SOURCE DIR PORT | pgbackrest ARGUMENT..." >&2
	exit 2
}

child='' helper='' server='' directory='' verify_directory='' mode=recovery outages=0 wal_mb=1024 server_log=2 command=${1:-}
[[ $command != fetch || ${BASH_SOURCE[0]} != "$0" ]] || trap 'exit $(($? == 0 ? 0 : 255))' EXIT
# sudo keeps a directory that the server's user may be unable to enter.
[ -x . ] || cd /
# This script is installed beside the server's programs, which are often not on PATH, and is called through a link.
home=$(dirname "$(realpath "$0")")
[ ! -x "$home/postgres" ] || PATH=$PATH:$home
self=$(realpath -s "${BASH_SOURCE[0]}")
[[ $self =~ ^[A-Za-z0-9_./+-]+$ ]] || die "the path of this script must not contain spaces or special characters"
[ "${BASH_SOURCE[0]}" = "$0" ] || return 0

case ${1:-}:$# in
settings:1 | restore:2 | list:[12] | pgbackrest:* | backup:[13] | pgbackrest-archive:2 | check:1 | fetch:5)
	[ "${2:-}" != --standby ] || usage
	;;
verify:[12]) run_program quantadb-verify-backup "${@:2}" ;;
branch:4) run_program quantadb-branch "${@:2}" ;;
restore:3) [ "$2" = --standby ] || usage ;;
*) usage ;;
esac
read_environment
[ "$1" = settings ] || prepare_pgbackrest
case $1 in
settings) print_settings ;;
restore) begin_work; if [ $# = 3 ]; then restore_standby "$3"; else restore "$2"; fi; outcome=0 ;;
list) source=${2:-$QUANTADB_CLUSTER_NAME}; begin_work; list_backups; outcome=0 ;;
pgbackrest) use_member "${PGDATA:-.}"; use_repository "$store"; backrest "${@:2}" ;;
backup) use_member "$PWD"; backup "${@:2}" ;;
check) check ;;
pgbackrest-archive)
	if hosts_only_a_guest; then
		skip_wal_of_host "$2"
	else
		use_member "$PWD"
		forget_absent_stores
		in_each_repository exclusively archive "$2"
	fi
	;;
fetch) work=$2; fetch "${@:3}" ;;
esac
