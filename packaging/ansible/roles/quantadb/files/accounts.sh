#!/bin/bash
#
# accounts.sh <JSON
#	Creates the missing users and databases on the primary, and sets the passwords that differ.
#	Prints a line that begins with "changed: " for each change.
#
# psql sends only the hash of a password, so the server cannot log the password itself.
#
set -euo pipefail
export LC_ALL=C.UTF-8 PATH=/usr/sbin:/usr/bin:/sbin:/bin
unset "${!PG@}"
cd /
input=$(cat)

# Other roles may have created better matching functions in "public", and the owner of a database can set defaults.
readonly options='-c search_path=pg_catalog -c role=none -c default_transaction_read_only=off -c statement_timeout=0'

# Without a terminal, \password reads from standard input.
run() {	# name, owner; the commands are on standard input
	PGOPTIONS=$options setsid -w runuser -u postgres -- psql -XAtqw -v ON_ERROR_STOP=1 -v "name=$1" -v "owner=${2:-}"
}

entries() {	# list, second key
	printf %s "$input" | jq -j --arg list "$1" --arg key "$2" '.[$list][] | .name, "\u0000", .[$key] // "", "\u0000"'
}

# PostgreSQL would cut the name short.
printf %s "$input" | jq -e 'all(.[][]; .name | tostring | utf8bytelength < 64)' >/dev/null ||
	{ echo 'a name is longer than 63 bytes' >&2; exit 1; }

while IFS= read -r -d '' name && IFS= read -r -d '' password; do
	run "$name" <<-'END'
		SELECT format('CREATE ROLE %I LOGIN', :'name') WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = :'name')
		\gexec
	END
	# The server checks the right to connect only after it has accepted the password.
	error=$(PGUSER=$name PGPASSWORD=$password psql -Xw -h 127.0.0.1 -d postgres -c '' </dev/null 2>&1) && continue
	[[ $error != *'permission denied for database'* ]] || continue
	printf '%s\n' '\password :"name"' "$password" "$password" | run "$name"
	echo 'changed: set a password'
done < <(entries users password)

while IFS= read -r -d '' name && IFS= read -r -d '' owner; do
	run "$name" "${owner:-postgres}" <<-'END'
		SELECT format('CREATE DATABASE %I OWNER %I', :'name', :'owner'), 'SELECT ''changed: created a database'''
		WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'name')
		\gexec
	END
done < <(entries databases owner)
