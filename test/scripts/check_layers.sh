#!/usr/bin/env bash
#
# check_layers.sh
#	Who may include whom, which names leave a file, that every route is described, and that
#	links and citations lead somewhere (check_docs.pl).
#
# core includes core; raft: core and itself; server: itself; base: core, server and base;
# net: core, server, base and itself; every other folder of the engine these, cluster raft too,
# resync failover too, and api session too.  The two halves of the router do not include each other.
# A feature includes the engine, and the engine neither includes nor calls a feature.
# quantadb.c wires the engine, and features.c lists the features.  core and raft include no header of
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
	}' src/*/*.[ch] src/*/*/*.[ch] src/*/*/*/*.[ch])

features=$(sed -nE 's/^\tF\((\w+)\).*/\1/p' src/base/feature.h | paste -sd '|')
engine='net|raft|api|session|failover|resync|slots|wal|witness|http|router/backend|(core|server|base|cluster)(/.*)?'
common='(core|server|base)(/.*)?|stock:.*'

for dir in src/*/ src/router/*/; do
	folder=${dir#src/}
	folder=${folder%/}
	case $folder in
	router) continue ;;
	bin) allowed='(bin|core)(/.*)?|stock:.*' ;;
	operator) allowed='operator|core/operator' ;;
	core) allowed='core(/.*)?' ;;
	raft) allowed='core(/.*)?|raft' ;;
	server) allowed='server(/.*)?|stock:.*' ;;
	base) allowed=$common ;;
	cluster) allowed="$common|net|raft|cluster(/.*)?" ;;
	resync) allowed="$common|net|failover|resync" ;;
	api) allowed="$common|net|session|api" ;;
	router/*) allowed="$common|net|$folder(/.*)?" ;;
	compare) allowed="$common|$engine|compare|repair|tableam" ;;	# it reports unreadable pages, and recognizes pages
	repair) allowed="$common|$engine|repair|replay" ;;	# it looks ahead of replay too
	shards) allowed="$common|$engine|config|shards" ;;	# it compares the settings of members
	*)
		allowed="$common|net|$folder"
		[[ ! $folder =~ ^($features)$ ]] || allowed="$allowed|$engine"
		;;
	esac
	result "$folder includes only what it may" \
		"$(printf '%s\n' "$includes" | grep "^src/$folder/" | grep -vE " ($allowed)\$" || true)"
done

# A declaration in a header of the engine would hide a call from the check above.
result "the engine calls no feature" \
	"$(nm -g -A src/quantadb.o src/*/*.o src/*/*/*.o src/*/*/*/*.o | awk -v features="^src/($features)/" '
		$(NF - 1) == "U" && $1 !~ features {users[$NF] = $1}
		$(NF - 1) != "U" && $1 ~ features {offered[$NF] = 1; n++}
		END {
			if (n == 0) print "no object files of features: run make first"
			for (name in users) if (name in offered) print users[name], name
		}')"

# A feature could otherwise have itself called through a pointer that it stores.  These variables hold only data.
data='qdb_(co|voters|bootstrap_status|am_bootstrap_worker|slot_wanted_us)'
engine_files=$(find src -name '*.[ch]' | grep -vE "^src/($features|bin|operator)/")
# shellcheck disable=SC2086 # no file name has a space
variables=$(sed -nE 's/^extern [^(]*(\(\*)?\b(qdb_\w+)(\) *\(|[;[]).*/\2/p' $engine_files |
	grep -vxE "$data" | paste -sd '|')
result "no feature assigns a variable of the engine" \
	"$([[ "|$variables|" == *'|qdb_effects|'* ]] || echo 'the variables of the engine are not found'
		grep -rnE --include='*.c' "(^|[^.>[:alnum:]_])($variables)([.]\w+|\[[^]]*\])* =[^=]" src |
		grep -E "^src/($features)/" || true)"

# shellcheck disable=SC2086
result "the engine starts no worker of a feature" \
	"$(grep -rE --include='*.c' '^qdb_\w+_main\(' src | sed -nE "s#^src/($features)/.*:(\w+)\(.*#\"\2\"#p" |
		grep -nFf - $engine_files || true)"

result "no directory but tableam has more than 50 files" \
	"$(find src -name '*.[ch]' ! -path 'src/tableam/*' -printf '%h\n' | sort | uniq -c | awk '$1 > 50')"

result "only src/server asks for the version of PostgreSQL" \
	"$(grep -nE 'PG_VERSION_NUM|PG_MAJORVERSION' src/*.[ch] src/*/*.[ch] src/*/*/*.[ch] src/*/*/*/*.[ch] |
		grep -vE '^src/server/' || true)"

# The programs have no server.  The two other files run in threads, which must not call PostgreSQL.
result "only base/datadir/listing.c opens directories" \
	"$(grep -rnE --include='*.[ch]' '\b((fd)?opendir|scandir|n?ftw|AllocateDir)\([^)]' src |
		grep -vE '^src/(bin/|operator/|base/datadir/(listing|volume_probe)\.c|config/file_watch\.c)' || true)"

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
		"$(nm -g -A --defined-only src/*.o src/*/*.o src/*/*/*.o src/*/*/*/*.o | grep -vE " [A-Z] ($names)\$" || true)"
else
	result "every symbol that is not static has our prefix" "no object files: run make first"
fi
if [ -f quantadb.so ]; then
	result "quantadb.so exports our names only" \
		"$(nm -D -g --defined-only quantadb.so | grep -vE " [A-Za-z] ($names|_init|_fini)\$" || true)"
fi

# Method and path, as the tables of routes have them and as they are described.
routes=$(sed -nE 's|^\t\{"(/[^"]*)", QDB_METHOD_([A-Z]+),.*|\2 \1|p
		s|.*\{QDB_CHANGING_ROUTE\("(/[^"]*)", ([A-Z]+)\).*|\2 \1|p' src/*/*.c |
	grep -v ' /bootstrap$' | sort)
described=$(awk '/^[a-z]/ {in_paths = $1 == "paths:"} in_paths && /^  \// {path = $1; sub(/:$/, "", path)}
	in_paths && /^    (get|post|patch|delete|put):/ {method = toupper($1); sub(/:$/, "", method); print method, path}' docs/openapi.yaml | sort)
result "docs/openapi.yaml describes every route and no other" \
	"$([ "$(printf '%s\n' "$routes" | wc -l)" -ge 20 ] || echo 'the routes are not found in src/http/routes.c'
		diff <(printf '%s\n' "$routes") <(printf '%s\n' "$described"))"

for check in absence cycles hooks docs released test_names; do
	perl "test/scripts/check_$check.pl" || failed=1
done
exit $failed
