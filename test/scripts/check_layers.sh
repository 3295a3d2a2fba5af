#!/usr/bin/env bash
#
# check_layers.sh
#	Who may include whom, which names leave a file, that every route is described, and that
#	links and citations lead somewhere (check_docs.pl).
#
# core includes core; raft: core and itself; server: itself; base: core, server and base;
# net: core, server, base and itself; every other folder these, cluster raft too, and resync
# failover too.  The two halves of the router do not include each other.
# quantadb.c wires them and includes anything.  core and raft include no header of
# PostgreSQL, and core is plain C without allocator, clock or I/O.  Only the folder server
# asks for PostgreSQL's version.  Prints TAP-like lines; run after make.
#
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
failed=0

result() {	# name, complaints
	if [ -z "$2" ]; then
		echo "ok - layers: $1"
	else
		echo "not ok - layers: $1"
		printf '%s\n' "$2" | sed 's/^/#   /'
		failed=1
	fi
}

# "file folder-of-the-included-header" for every quoted include of ours
includes=$(awk -F'"' '
	FNR == 1 {folder = FILENAME; sub(/\/[^\/]*$/, "", folder)}
	/^[[:space:]]*#[[:space:]]*include[[:space:]]+"/ {
		if (seen[folder "/" $2] || (getline line <(folder "/" $2)) >= 0) {seen[folder "/" $2] = 1; place = folder}
		else if (seen["src/" $2] || (getline line <("src/" $2)) >= 0) {seen["src/" $2] = 1; place = $2; sub(/\/[^\/]*$/, "", place)}
		else place = "stock:" $2
		sub(/^src\//, "", place)
		print FILENAME, place
	}' src/*/*.[ch] src/*/*/*.[ch])

for dir in src/*/ src/router/*/; do
	folder=${dir#src/}
	folder=${folder%/}
	case $folder in
	router) continue ;;
	bin) allowed='bin|core' ;;
	core) allowed='core' ;;
	raft) allowed='core|raft' ;;
	server) allowed='server|stock:.*' ;;
	base) allowed='core|server|base|stock:.*' ;;
	cluster) allowed='core|server|base|net|raft|cluster(/.*)?|stock:.*' ;;
	resync) allowed='core|server|base|net|failover|resync|stock:.*' ;;
	*) allowed="core|server|base|net|$folder|stock:.*" ;;
	esac
	result "$folder includes only what it may" \
		"$(printf '%s\n' "$includes" | grep "^src/$folder/" | grep -vE " ($allowed)\$" || true)"
done

result "only src/server asks for the version of PostgreSQL" \
	"$(grep -nE 'PG_VERSION_NUM|PG_MAJORVERSION' src/*.[ch] src/*/*.[ch] src/*/*/*.[ch] |
		grep -vE '^src/server/' || true)"

result "core uses standard headers only" \
	"$(grep -nE '#[[:space:]]*include[[:space:]]*<' src/core/*.h src/core/*/*.[ch] 2>/dev/null |
		grep -vE '<(assert|inttypes|limits|stdarg|stdbool|stddef|stdint|stdio|string)\.h>' || true)"

impure='malloc|calloc|realloc|free|palloc|pfree|time|clock|clock_gettime|gettimeofday|random|rand'
impure="$impure|open|fopen|read|write|printf|fprintf|puts|socket|send|recv|errstart|elog_start|getenv|sleep|usleep|nanosleep"
if ls src/core/*/*.o >/dev/null 2>&1; then
	result "core calls no allocator, clock or I/O" \
		"$(nm -u -A src/core/*/*.o | grep -E " U ($impure)(@.*)?\$" || true)"
fi

names='qdb_[A-Za-z0-9_]+|_PG_init|_PG_archive_module_init|Pg_magic_func|pg_finfo_[A-Za-z0-9_]+|quantadb_[A-Za-z0-9_]+'
if ls src/*.o >/dev/null 2>&1; then
	result "every symbol that is not static has our prefix" \
		"$(nm -g -A --defined-only src/*.o src/*/*.o src/*/*/*.o | grep -vE " [A-Z] ($names)\$" || true)"
else
	result "every symbol that is not static has our prefix" "no object files: run make first"
fi
if [ -f quantadb.so ]; then
	result "quantadb.so exports our names only" \
		"$(nm -D -g --defined-only quantadb.so | grep -vE " [A-Za-z] ($names|_init|_fini)\$" || true)"
fi

# Method and path, as the handlers know them and as they are described; /cluster/nodes/ is followed by a name.
routes=$({
	sed -nE 's|^\t\{"(/[^"]*)", QDB_METHOD_([A-Z]+),.*|\2 \1|p' src/http/routes.c
	sed -nE 's|^static const Route node_route = \{NODES, QDB_METHOD_([A-Z]+),.*|\1 /cluster/nodes/{name}|p
		s|^static const Route role_route = \{NODES, QDB_METHOD_([A-Z]+),.*|\1 /cluster/nodes/{name}/role|p' src/http/routes.c
} | sort)
described=$(awk '/^[a-z]/ {in_paths = $1 == "paths:"} in_paths && /^  \// {path = $1; sub(/:$/, "", path)}
	in_paths && /^    (get|post|patch|delete|put):/ {method = toupper($1); sub(/:$/, "", method); print method, path}' docs/openapi.yaml | sort)
result "docs/openapi.yaml describes every route and no other" \
	"$([ "$(printf '%s\n' "$routes" | wc -l)" -ge 20 ] || echo 'the routes are not found in src/http/routes.c'
		diff <(printf '%s\n' "$routes") <(printf '%s\n' "$described"))"

perl test/scripts/check_docs.pl || failed=1
exit $failed
