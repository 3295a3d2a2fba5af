#!/bin/bash
#
# objects.sh
#	Brings the cluster's settings, roles, databases and extensions to the state in the inventory, on the primary.
#	A key that the inventory does not have leaves its attribute as it is.
#
# shellcheck disable=SC2154,SC2016 source-path=SCRIPTDIR # the role sets input_*; variables of jq
. "$(dirname "$0")/common.sh"
. "$(dirname "$0")/patroni.sh"

# The cluster ignores a value that it has already, also one that it does not show.
step_settings() {
	local last encoded
	encoded=$(printf %s "$input_settings" | base64 -w0)
	last=$(ask_cluster 'SELECT coalesce(max(number), 0) FROM :q.quantadb_journal')
	ask_cluster "SELECT FROM jsonb_each_text(convert_from(decode('$encoded', 'base64'), 'UTF8')::jsonb),
			:q.quantadb_set(key, value);
		SELECT 'changed: ' || reason FROM :q.quantadb_journal WHERE number > $last AND event = 'set';"
}

# The views "users" and "databases" have the inventory, without the passwords.  No statement writes to a catalog
# unless something differs.
with_inventory() {	# statements
	local users='users(u, name) AS (SELECT u, u->>$$name$$ FROM jsonb_array_elements(:'\''users'\'') u)'
	local databases='databases(d, name) AS (SELECT d, d->>$$name$$ FROM jsonb_array_elements(:'\''databases'\'') d)'
	sql -v users="$(jq -c 'map(del(.password))' <<<"$input_users")" -v databases="$input_databases" \
		<<<"${1//@inventory/"WITH $users, $databases"}"
}

step_check() {
	local found
	borrow_login
	found=$(with_inventory "@inventory, roles(name) AS (SELECT name FROM users UNION SELECT rolname FROM pg_roles)
		SELECT format('The role %s is neither in quantadb_users nor in the cluster.', wanted)
		FROM (SELECT d->>'owner' FROM databases UNION SELECT jsonb_array_elements_text(u->'member_of') FROM users)
			AS named(wanted)
		WHERE wanted NOT IN (TABLE roles UNION VALUES ('quantadb_admin'))
		UNION ALL SELECT 'The user postgres must remain a superuser that can log in.' FROM users
		WHERE name = 'postgres' AND 'false' IN (u->>'login', u->>'superuser')
		UNION ALL SELECT format('%s is not an encoding.', d->>'encoding') FROM databases
		WHERE pg_char_to_encoding(d->>'encoding') < 0
		UNION ALL SELECT format('The template %s does not exist.', d->>'template') FROM databases
		WHERE d->>'template' NOT IN (SELECT datname::text FROM pg_database UNION SELECT name FROM databases)
		UNION ALL SELECT format('The database %s has the %s %s, which cannot be changed.', name, key, present)
		FROM databases JOIN pg_database p ON datname = name, LATERAL (VALUES
			('encoding', pg_encoding_to_char(encoding)::text,
				pg_encoding_to_char(pg_char_to_encoding(d->>'encoding'))::text),
			('lc_collate', datcollate, coalesce(d->>'lc_collate', d->>'locale')),
			('lc_ctype', datctype, coalesce(d->>'lc_ctype', d->>'locale')),
			('icu_locale', coalesce(to_jsonb(p)->>'datlocale', to_jsonb(p)->>'daticulocale', 'none'), d->>'icu_locale')
			) AS attributes(key, present, wanted)
		WHERE translate(lower(present), '-_', '') <> translate(lower(wanted), '-_', '')")
	[ -z "$found" ] || die "$found"
}

# Runs the statements that the query returns, and reports them.
execute() { with_inventory "@inventory SELECT s, format('SELECT %L', 'changed: ' || s) FROM ($1) AS q(s) \gexec"; }

change_roles() {
	execute "SELECT format('CREATE ROLE %I %s', name, CASE WHEN u->>'login' = 'false' THEN 'NOLOGIN' ELSE 'LOGIN' END)
		FROM users WHERE name NOT IN (SELECT rolname FROM pg_roles)"
	execute "SELECT format('ALTER ROLE %I %s', name, clause) FROM users JOIN pg_roles ON rolname = name, LATERAL (
			SELECT CASE WHEN present THEN 'NO' ELSE '' END || upper(key)
			FROM (VALUES ('login', rolcanlogin), ('superuser', rolsuper), ('createdb', rolcreatedb),
				('createrole', rolcreaterole), ('replication', rolreplication), ('bypassrls', rolbypassrls),
				('inherit', rolinherit)) AS attributes(key, present)
			WHERE (u->>key)::bool <> present
			UNION ALL SELECT 'CONNECTION LIMIT ' || (u->>'connection_limit')::int
			WHERE (u->>'connection_limit')::int <> rolconnlimit
			UNION ALL SELECT format('VALID UNTIL %L', u->>'valid_until')
			WHERE (u->>'valid_until')::timestamptz <> coalesce(rolvaliduntil, 'infinity')) AS clauses(clause)"
	execute "SELECT format('REVOKE %s FROM %I GRANTED BY %s', roleid::regrole, name, coalesce(g.rolname, 'postgres'))
		FROM users JOIN pg_roles r ON r.rolname = name JOIN pg_auth_members ON member = r.oid
			LEFT JOIN LATERAL (SELECT quote_ident(rolname) FROM pg_roles WHERE oid = grantor) AS g(rolname) ON true
		WHERE pg_get_userbyid(roleid) NOT IN (SELECT jsonb_array_elements_text(u->'member_of')) AND u ? 'member_of'"
	execute "SELECT format('GRANT %I TO %I', parent, name) FROM users, jsonb_array_elements_text(u->'member_of') parent
		WHERE (parent, name) NOT IN (SELECT pg_get_userbyid(roleid), pg_get_userbyid(member) FROM pg_auth_members)"
}

# Prints the users whose stored password differs, with their passwords.  A login would also fail for other reasons,
# and setting the same password again ends routed sessions at the next switchover.
differing_passwords() {
	{ echo "$input_users"; ask 'SELECT json_object_agg(rolname, rolpassword) FROM pg_authid'; } | python3 -c '
import base64, hashlib, hmac, json, re, stringprep, sys, unicodedata

def prepared(password):
    mapped = (" " if stringprep.in_table_c12(c) else "" if stringprep.in_table_b1(c) else c for c in password)
    return unicodedata.normalize("NFKC", "".join(mapped))

def matches(name, password, stored):
    scram = re.fullmatch(r"SCRAM-SHA-256\$(\d+):(.+)\$(.+):(.+)", stored)
    if not scram:
        return stored == "md5" + hashlib.md5((password + name).encode()).hexdigest()
    salted = (hashlib.pbkdf2_hmac("sha256", form.encode(), base64.b64decode(scram[2]), int(scram[1]))
              for form in (prepared(password), password))
    return any(hmac.digest(key, b"Server Key", "sha256") == base64.b64decode(scram[4]) for key in salted)

users, stored = json.loads(sys.stdin.readline()), json.load(sys.stdin)
print(json.dumps([user for user in users if "password" in user
                  and not matches(str(user["name"]), user["password"], stored[str(user["name"])] or "")]))'
}

# psql sends only the hash.  Without a terminal, it reads the password from standard input.
change_passwords() {
	local users name password
	users=$(differing_passwords)
	while IFS= read -r -d '' name && IFS= read -r -d '' password; do
		printf '%s\n' '\password :"name"' "$password" "$password" | sql -v "name=$name" 2>&1 |
			sed -E '/^Enter (new password|it again)/d'
		echo "changed: set the password of $name"
	done < <(jq -j '.[] | .name, "\u0000", .password, "\u0000"' <<<"$users")
}

# Only template0 fits every encoding and locale, and only the locale C fits every encoding.
change_databases() {
	execute "SELECT concat_ws(' ', format('CREATE DATABASE %I OWNER %I', name, coalesce(d->>'owner', 'postgres')),
			'TEMPLATE ' || quote_ident(coalesce(d->>'template', CASE WHEN d ?| '{encoding,locale,lc_collate,lc_ctype,
				icu_locale}' THEN 'template0' END)),
			'ENCODING ' || quote_literal(d->>'encoding'),
			'LC_COLLATE ' || quote_literal(coalesce(d->>'lc_collate', d->>'locale', fallback)),
			'LC_CTYPE ' || quote_literal(coalesce(d->>'lc_ctype', d->>'locale', fallback)),
			'LOCALE_PROVIDER icu ICU_LOCALE ' || quote_literal(d->>'icu_locale'))
		FROM databases LEFT JOIN (SELECT encoding, 'C' FROM pg_database WHERE datname = 'template0')
			AS t(encoding, fallback) ON pg_char_to_encoding(d->>'encoding') <> encoding AND NOT d ? 'template'
		WHERE name NOT IN (SELECT datname FROM pg_database) ORDER BY d ? 'template'"
	execute "SELECT format('ALTER DATABASE %I %s', name, clause) FROM databases JOIN pg_database ON datname = name,
		LATERAL (SELECT 'OWNER TO ' || quote_ident(d->>'owner') WHERE d->>'owner' <> pg_get_userbyid(datdba)
			UNION ALL SELECT 'CONNECTION LIMIT ' || (d->>'connection_limit')::int
			WHERE (d->>'connection_limit')::int <> datconnlimit) AS clauses(clause)"
}

# An extension's script runs with its own search_path, so ours only chooses the default schema.
change_extensions() {
	local database name schema version
	while IFS= read -r -d '' database && IFS= read -r -d '' name && IFS= read -r -d '' schema &&
		IFS= read -r -d '' version; do
		PGDATABASE=$database sql -v "name=$name" -v "schema=$schema" -v "version=$version" <<-'END'
			SELECT 'CREATE SCHEMA ' || quote_ident(nullif(:'schema', '')) WHERE :'schema' NOT IN
				(SELECT nspname FROM pg_namespace) AND :'name' NOT IN (SELECT extname FROM pg_extension) \gexec
			SELECT 'SET search_path = public', s, 'RESET search_path',
				format('SELECT %L', format('changed: %s in %s', s, current_database()))
			FROM (SELECT concat_ws(' ', 'CREATE EXTENSION', quote_ident(:'name'),
					'SCHEMA ' || quote_ident(nullif(:'schema', '')),
					'VERSION ' || quote_literal(nullif(:'version', '')), 'CASCADE')
				WHERE :'name' NOT IN (SELECT extname FROM pg_extension)
				UNION ALL SELECT format('ALTER EXTENSION %I UPDATE TO %L', extname, :'version') FROM pg_extension
				WHERE extname = :'name' AND :'version' NOT IN ('', extversion)
				UNION ALL SELECT format('ALTER EXTENSION %I SET SCHEMA %I', extname, :'schema')
				FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace
				WHERE extname = :'name' AND :'schema' NOT IN ('', nspname)) AS q(s) \gexec
		END
	done < <(jq -j '.[] | .name as $database | .extensions[]? | if type == "object" then . else {name: .} end
		| ($database, .name, .schema // "", .version // "") | ., "\u0000"' <<<"$input_databases")
}

step_accounts() {
	change_roles
	change_passwords
	change_databases
	change_extensions
}

"step_$3"
