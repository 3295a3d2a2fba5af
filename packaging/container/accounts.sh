#!/usr/bin/env bash
#
# accounts.sh create | apply | follow SECONDS COMMAND...
#	Creates QUANTADB_APP_OWNER, QUANTADB_APP_DATABASE and what QUANTADB_ACCOUNTS_FILE declares if they are
#	missing, and gives each role that has a file in QUANTADB_PASSWORD_DIR the password in that file.  Connects to
#	this container's own server.
#
#	create		does that once, but grants no memberships, whose roles may come with the cluster
#	apply		does all of it once
#	follow		does it whenever a file changes, but only while COMMAND reports that the server is ready
#
# Every node follows its own copy of the files, and the copies do not change at the same moment.  Only the
# primary writes.  A standby keeps comparing until it has seen its files take effect, so a change is not lost
# in a failover.  After that it leaves the database alone, so a new primary whose files are late does not bring
# an old password back.  SECONDS after a change of primary, the files count as current and are compared again.
#
# A password that is right is not set again, because a new salt would end the sessions that a router moves.
# Nothing connects while there is nothing to compare, because that would keep a cluster from sleeping.
#
# Passwords travel only through pipes.  The server gets a SCRAM verifier, in a session that logs nothing.
#
set -uo pipefail
shopt -s nullglob
export LC_ALL=C PGAPPNAME=quantadb-accounts PGDATABASE=postgres PGCONNECT_TIMEOUT=30
printf -v PGOPTIONS -- '-c %s ' search_path=pg_catalog password_encryption=scram-sha-256 synchronous_commit=on \
	default_transaction_read_only=off lock_timeout=30s log_statement=none log_min_error_statement=panic \
	log_min_duration_statement=-1 log_min_duration_sample=-1 log_transaction_sample_rate=0 debug_print_parse=off \
	debug_print_rewritten=off debug_print_plan=off track_activities=off pg_stat_statements.track=none pgaudit.log=none
export PGOPTIONS
readonly awaits_primary=3
readonly verifier='^SCRAM-SHA-256[$][0-9]+:[A-Za-z0-9+/=]+[$][A-Za-z0-9+/=]+:[A-Za-z0-9+/=]+$'
declare -A passwords

say() { printf 'quantadb-accounts: %s\n' "$*" >&2; }

# Without a terminal of its own, psql reads a new password from its input.
sql() { setsid --wait psql -XAtqw --set ON_ERROR_STOP=1 "$@"; }

# Sets "passwords" to the first line of each file, and "contents" to a text that changes with them.
read_files() {
	local file password
	passwords=() declared=
	[ -z "${QUANTADB_ACCOUNTS_FILE:-}" ] || declared=$(<"$QUANTADB_ACCOUNTS_FILE")
	contents=$declared$'\n'
	for file in ${QUANTADB_PASSWORD_DIR:+"$QUANTADB_PASSWORD_DIR"/*}; do
		password=
		{ IFS= read -r password <"$file"; } 2>/dev/null
		passwords[${file##*/}]=${password%$'\r'}
		contents+=$file$'\n'$password$'\n'
	done
}

# RFC 5802.  PostgreSQL normalizes a password unless it is invalid as text, so both forms are tried.
matches() {	# stored verifier, password
	[ "$1" != "$2" ] || return 0
	[[ $1 =~ $verifier ]] || return 1
	# shellcheck disable=SC2016 # Perl's variables
	printf '%s\n' "$1" "$2" | perl -MDigest::SHA=sha256,hmac_sha256 -MMIME::Base64 -MUnicode::Normalize -e '
		chomp(my ($verifier, $raw) = <STDIN>);
		my (undef, $rounds, $salt, $stored_key) = split /[\$:]/, $verifier;
		utf8::decode(my $normal = $raw);
		$normal =~ tr/\x{a0}\x{1680}\x{2000}-\x{200b}\x{202f}\x{205f}\x{3000}/ /;
		$normal =~ tr/\x{ad}\x{34f}\x{1806}\x{180b}-\x{180d}\x{200c}\x{200d}\x{2060}\x{fe00}-\x{fe0f}\x{feff}//d;
		utf8::encode($normal = NFKC($normal));
		for my $password ($normal, $raw) {
			my $salted = my $block = hmac_sha256(decode_base64($salt) . "\0\0\0\1", $password);
			$salted ^= $block = hmac_sha256($block, $password) for 2 .. $rounds;
			exit 0 if sha256(hmac_sha256("Client Key", $salted)) eq decode_base64($stored_key);
		}
		exit 1'
}

set_password() {	# role, password
	local messages
	if [[ $2 =~ $verifier ]]; then
		messages=$(printf "ALTER ROLE :\"role\" PASSWORD '%s'" "$2" | sql --set role="$1" --set VERBOSITY=terse 2>&1)
	else
		messages=$(printf '%s\n' "$2" "$2" | sql --set role="$1" --command '\password :"role"' 2>&1)
	fi || { say "could not set the password of role \"$1\": ${messages##*Enter it again: }"; return 1; }
	say "set the password of role \"$1\""
}

apply_password() {	# role, password
	local stored
	[ -n "$2" ] || { say "file \"$QUANTADB_PASSWORD_DIR/$1\" is empty or cannot be read"; return 1; }
	stored=$(sql --set role="$1" <<<"SELECT coalesce(rolpassword, 'none') FROM pg_authid WHERE rolname = :'role'") || return 1
	! matches "$stored" "$2" || return 0
	[ "$is_primary" = t ] || return $awaits_primary
	set_password "$1" "$2"
}

run_on_primary() {	# statements
	[ -n "$1" ] || return 0
	[ "$is_primary" = t ] || return $awaits_primary
	say "running ${1//$'\n'/ }"
	sql <<<"$1" || return 1
}

apply_database() {
	local statements names=(--set database="$QUANTADB_APP_DATABASE" --set owner="${QUANTADB_APP_OWNER:-$QUANTADB_APP_DATABASE}")
	statements=$(sql "${names[@]}" <<-'SQL'
		SELECT format('CREATE ROLE %I LOGIN;', :'owner') WHERE :'owner' NOT IN (SELECT rolname FROM pg_roles);
		SELECT format('CREATE DATABASE %I OWNER %I;', :'database', :'owner') WHERE :'database' NOT IN (SELECT datname FROM pg_database);
	SQL
	) || return 1
	run_on_primary "$statements" || return
	sql "${names[@]}" >&2 <<-'SQL'
		SELECT format('quantadb-accounts: warning: database "%s" belongs to "%s"; to change that, run ALTER DATABASE %I OWNER TO %I',
			datname, pg_get_userbyid(datdba), datname, :'owner')
		FROM pg_database WHERE datname = :'database' AND pg_get_userbyid(datdba) <> :'owner'
	SQL
}

# An attribute that the file does not mention is left alone.
apply_declared() {
	local statements
	statements=$(sql --set declared="$declared" <<-'SQL'
		SELECT format('CREATE ROLE %I LOGIN;', name)
		FROM jsonb_to_recordset(:'declared'::jsonb -> 'roles') AS d (name name)
		WHERE name NOT IN (SELECT rolname FROM pg_roles);

		SELECT format('ALTER ROLE %I %s;', name, clause)
		FROM jsonb_to_recordset(:'declared'::jsonb -> 'roles')
				AS d (name name, login bool, createdb bool, createrole bool, replication bool, "connectionLimit" int)
			LEFT JOIN pg_roles ON rolname = name,
			LATERAL (SELECT CASE WHEN wanted THEN '' ELSE 'NO' END || attribute
				FROM (VALUES ('LOGIN', login, rolcanlogin), ('CREATEDB', createdb, rolcreatedb),
					('CREATEROLE', createrole, rolcreaterole), ('REPLICATION', replication, rolreplication))
					AS a (attribute, wanted, present)
				WHERE wanted <> coalesce(present, attribute = 'LOGIN')
				UNION ALL
				SELECT 'CONNECTION LIMIT ' || "connectionLimit" WHERE "connectionLimit" <> coalesce(rolconnlimit, -1)
			) AS c (clause);

		SELECT CASE WHEN datname IS NULL THEN format('CREATE DATABASE %I OWNER %I;', name, owner)
			ELSE format('ALTER DATABASE %I OWNER TO %I;', name, owner) END
		FROM jsonb_to_recordset(:'declared'::jsonb -> 'databases') AS d (name name, owner name)
			LEFT JOIN pg_database ON datname = name
		WHERE datname IS NULL OR pg_get_userbyid(datdba) <> owner;
	SQL
	) || { say "could not use file \"$QUANTADB_ACCOUNTS_FILE\""; return 1; }
	run_on_primary "$statements"
}

apply_memberships() {
	local statements
	statements=$(sql --set declared="$declared" <<-'SQL'
		SELECT format('GRANT %I TO %I;', granted, name)
		FROM jsonb_to_recordset(:'declared'::jsonb -> 'roles') AS d (name name, "inRoles" name[]),
			unnest("inRoles") AS granted
		WHERE (granted, name) NOT IN (SELECT pg_get_userbyid(roleid), pg_get_userbyid(member) FROM pg_auth_members);
	SQL
	) || return 1
	run_on_primary "$statements"
}

# One failure does not hold up the other roles.
apply() {	# "create" to grant no memberships
	local role status=0
	is_primary=$(sql --command 'SELECT NOT pg_is_in_recovery()') ||
		{ say "could not connect; pg_hba.conf must admit the superuser on the Unix-domain socket without a password"; return 1; }
	[ -z "${QUANTADB_APP_DATABASE:-}" ] || apply_database || status=$?
	[ -z "${QUANTADB_ACCOUNTS_FILE:-}" ] || apply_declared || status=$?
	[[ -z $declared || $1 == create ]] || apply_memberships || status=$?
	for role in "${!passwords[@]}"; do
		apply_password "$role" "${passwords[$role]}" || status=$?
	done
	return $status
}

# "remaining" counts the seconds to the next comparison, and is negative if there is none.
follow() {	# seconds, command
	local never histories known_contents=none known_histories remaining pause=0 status
	exec {never}<> <(:)
	while :; do
		read_files
		histories=("$PGDATA"/pg_wal/*.history)
		if [[ $contents != "$known_contents" || ($pause != 0 && ${histories[*]} != "$known_histories") ]]; then
			remaining=0 pause=1
		elif [ "${histories[*]}" != "$known_histories" ]; then
			remaining=$1
		fi
		known_contents=$contents known_histories=${histories[*]}
		if [ "$remaining" -gt 0 ]; then
			remaining=$((remaining - 1))
		elif [ "$remaining" = 0 ] && "${@:2}" >/dev/null 2>&1; then
			apply all
			status=$?
			# A standby can wait for as long as the primary has a password that was set by hand.
			case $status in
			0) remaining=-1 pause=0 ;;
			"$awaits_primary") remaining=$pause pause=$((pause < 40000 ? 2 * pause + 1 : pause)) ;;
			*) remaining=$pause pause=$((pause < 30 ? 2 * pause + 1 : 60)) ;;
			esac
		fi
		read -r -t 1 -u "$never"
	done
}

if [[ $* == apply || $* == create ]]; then
	read_files
	apply "$1"
elif [[ $# -ge 3 && $1 == follow && $2 =~ ^[0-9]+$ ]]; then
	follow "${@:2}"
else
	echo "usage: accounts.sh create | apply | follow SECONDS COMMAND..." >&2
	exit 2
fi
