#!/usr/bin/env bash
#
# run_tests.sh [long]
#	Builds, installs and runs every test; closes with "N passed, N failed".
#
# PostgreSQL does not run as root: everything that starts a server runs as user postgres,
# and what builds networks as root, called by root or by a user with sudo.  postgres
# may not be able to read the checkout, so the files that such tests need are
# copied into a temporary folder, which also takes all their data and is removed at
# the end, or kept and named when something failed or QUANTADB_KEEP is set.
#
# TEST_JOBS=3 cluster tests run side by side.  ONLY="020 021" runs the cluster tests whose
# names match, and nothing else (so does QUANTADB_TESTS); the word unit or regress in it
# stands for the step of that name.  With CI=true some of it also runs on the PostgreSQL
# versions of other Debian releases (test_versions.sh), each of them as one more such test.
#
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
top=$PWD
make=${MAKE:-make}
unset MAKEFLAGS MFLAGS MAKELEVEL
passed=0
failed=0
skipped=0
model=
only=${ONLY:-${QUANTADB_TESTS:-}}
unset ONLY

tests=$(cd test/t && ls -- */*.pl | grep -v ^long/)
[ "${1:-}" = long ] && [ -d test/t/long ] && tests="$tests $(cd test/t && ls long/*.pl)"
if [ -n "$only" ]; then
	tests=$(for t in $tests; do basename "$t" .pl | grep -qE "$(tr ' ' '|' <<<"$only")" && echo "$t"; done)
fi
# A step by its whole name, since other words are for cluster tests.
wanted() { [ -z "$only" ] || [[ " $only " == *" $1 "* ]]; }

# A few tests need a browser, a proxy or the like, and say so where it is not installed.
level=test
[ "${1:-}" = long ] && level=long
# shellcheck disable=SC2086 # one word a file
[ -n "$only" ] && ! (cd test/t && grep -qs 'is not installed' /dev/null $tests) && level=cluster
"$top/test/scripts/deps.sh" $level || exit 1
RAFT_CFLAGS=$(sed -n 's/^RAFT_CFLAGS = //p' build/deps.mk)
RAFT_LIBS=$(sed -n 's/^RAFT_LIBS = //p' build/deps.mk)
export RAFT_CFLAGS RAFT_LIBS
pg_config=$(scripts/pg_config.sh)
bindir=$("$pg_config" --bindir)
pgxs_dir=$(dirname "$("$pg_config" --pgxs)")/../..

work=$(mktemp -d "${TMPDIR:-/tmp}/quantadb-test-XXXXXX") || exit 1
mkdir "$work/log" "$work/data"
chmod 755 "$work"

# sudo passes nothing on by itself; these say which server, and how one with sanitizers behaves.
kept=(env)
for v in PG_CONFIG ASAN_OPTIONS UBSAN_OPTIONS QUANTADB_KEEP; do
	[ -n "${!v:-}" ] && kept+=("$v=${!v}")
done
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "${kept[@]}" "$@"; fi; }

clean_env=(env -u PGHOST -u PGPORT -u PGUSER -u PGDATABASE -u PGDATA -u PGOPTIONS -u PGSERVICE -u PGPASSWORD LC_ALL=C
	HOME="$work/data" TMPDIR="$work/data" PG_BINDIR="$bindir")
as_postgres() { (cd "$work" && as_root runuser -u postgres -- "${clean_env[@]}" "$@"); }

note() { printf '\n== %s\n' "$*"; }

# Counts the TAP lines of a finished step; a step that died without saying so is one failure.
tally() {	# name, log, exit code
	local ok not_ok
	if [ "$3" = 0 ] && grep -q '^1\.\.0 # SKIP' "$2"; then
		skipped=$((skipped + 1))
		return
	fi
	ok=$(grep -cE '^ok\b' "$2")
	not_ok=$(grep -cE '^not ok\b' "$2")
	if [ "$not_ok" = 0 ] && { [ "$3" != 0 ] || [ "$ok" = 0 ]; }; then
		echo "not ok - $1 ended with code $3 after $ok checks"
		not_ok=1
	fi
	passed=$((passed + ok))
	failed=$((failed + not_ok))
}

step() {	# name, command...
	local name=$1 log=$work/log/$1.log began=$SECONDS code
	shift
	note "$name"
	"$@" 2>&1 | tee "$log"
	code=${PIPESTATUS[0]}
	echo "# $name: $((SECONDS - began)) s"
	tally "$name" "$log" "$code"
}

# pg_regress prints "test basic ... ok"; as TAP lines these count like the rest.
regress() {
	as_postgres "$pgxs_dir/src/test/regress/pg_regress" --inputdir=test --outputdir=data \
		--bindir="$bindir" --temp-instance="$work/data/tmp_regress" \
		--temp-config="$work/test/quantadb.conf" --dbname=contrib_regression basic |
		sed -E 's/^test +([a-z_0-9]+) +\.\.\. ok.*/ok - regress \1/; s/^test +([a-z_0-9]+) +\.\.\. FAILED.*/not ok - regress \1/'
	local code=${PIPESTATUS[0]}
	[ "$code" = 0 ] || cat "$work/data/regression.diffs" 2>/dev/null
	return "$code"
}

finish() {
	local code=1
	[ -n "$model" ] && kill -- "-$model" 2>/dev/null
	# What still runs in the background ends with all that it has started.
	[ -n "$(jobs -rp)" ] && as_root pkill -TERM -f "timeout -k 30 .*($work/test/t/|$top/test/scripts/)" && wait
	[ "$failed" = 0 ] && [ $((passed + skipped)) -gt 0 ] && code=0
	if [ $code = 0 ] && [ -z "${QUANTADB_KEEP:-}" ]; then
		as_root rm -rf "$work"
	else
		echo "Logs and data are in $work."
	fi
	echo "$passed passed, $failed failed$([ "$skipped" = 0 ] || echo ", $skipped skipped")"
	exit $code
}

trap finish EXIT
trap 'exit 1' INT TERM

note build
if ! $make -s -j2 all || ! as_root $make -s install; then
	failed=1
	exit 1
fi

# Members of the release before run beside new ones (t/145); it is for PostgreSQL 15.
if [[ $("$pg_config" --version) == "PostgreSQL 15."* && $tests == *145_* ]]; then
	note "release 0.1.0"
	code=0
	test/scripts/release.sh 0.1.0 "$work/release" || code=$?
	case $code in
	0) clean_env+=(QUANTADB_OLD_RELEASE="$work/release") ;;
	77) note "not tried: the upgrade from 0.1.0" ;;
	*) failed=1; exit 1 ;;
	esac
fi

cp -r "$top/test" "$top/sql" "$top/docs" "$top/quantadb.control" "$work/"
cp -r "$top/expected" "$work/test/"
mkdir "$work/src" && cp -r "$top/src/server" "$work/src/"
as_root chown -R postgres: "$work/data" "$work/test"
as_root chmod -R a+rX "$work"

# Begun beside other steps; these run in shells of their own, whose child it is not.
finish_model() {
	tail --pid="$model" -f /dev/null
	cat "$work/model"
	return "$(cat "$work/model.code" 2>/dev/null || echo 1)"
}

if [ -z "$only" ]; then
	# Spin uses one core, and these the other.
	# shellcheck disable=SC2016 # its own arguments
	setsid sh -c 'sh test/scripts/model.sh "$1" >"$0/model" 2>&1; echo $? >"$0/model.code"' \
		"$work" "$([ "${1:-}" = long ] && echo full || echo quick)" &
	model=$!
fi
wanted unit && step unit bash test/unit/run.sh
wanted regress && step regress regress
if [ -z "$only" ]; then
	step fuzz_corpus bash test/fuzz/run.sh replay
	step chaos_check perl -Itest/chaos test/chaos/check.t
	step chaos_shim perl test/chaos/shim.t
	step layers bash test/scripts/check_layers.sh
	step lint bash test/scripts/lint.sh
	step model finish_model
	model=
	step sim bash test/sim/run.sh test
fi

# PostgreSQL's own suites on our tables; also by the name regress_am.
if [ "${1:-}" = long ] && grep -qE "$(tr ' ' '|' <<<"${only:-.}")" <<<regress_am; then
	step regress_am env STANDBY=1 bash test/scripts/regress_am.sh
fi

# The command that runs one cluster test, in the array run.  A test that builds networks needs root, and
# makes its own; any other gets one with nothing but loopback, so that no two want the same port.
command_of() {	# file below test/t
	local limit=1200
	[[ $1 == long/* ]] && limit=7200
	run=("${clean_env[@]}" timeout -k 30 "$limit" perl -I"$work/test/lib" "$work/test/t/$1")
	grep -q '^use QuantaNet' "$work/test/t/$1" && return
	# shellcheck disable=SC2016 # its own arguments
	run=(unshare -n -i sh -c 'ip link set lo up; cd "$0"; exec runuser -u postgres -- "$@"' "$work" "${run[@]}")
}

# Shows the tests that have ended, and counts them.
report() {
	local ended name
	for ended in "$work"/log/*.ended; do
		[ -f "$ended" ] || continue
		name=$(basename "$ended" .ended)
		note "$name"
		cat "$work/log/$name.log"
		tally "$name" "$work/log/$name.log" "$(cat "$ended")"
		rm "$ended"
		unreported=$((unreported - 1))
	done
}

unreported=0
others=
[ -n "$only" ] || [ "${CI:-}" != true ] || others="trixie forky"
for t in $others $tests; do
	name=$(basename "$t" .pl)
	if [[ $t == *.pl ]]; then
		command_of "$t"
	else
		run=(timeout -k 30 2400 "$top/test/scripts/test_versions.sh" "$t")
	fi
	if [ "$tests" = "$t" ]; then	# alone, it is shown while it runs
		step "$name" as_root "${run[@]}"
		break
	fi
	# They mostly wait, for each other's heartbeats and for processes to start: some run side by side.
	while [ "$(jobs -rp | wc -l)" -ge "${TEST_JOBS:-3}" ]; do
		wait -n
		report
	done
	(
		began=$SECONDS
		as_root "${run[@]}" </dev/null >"$work/log/$name.log" 2>&1
		code=$?
		echo "# $name: $((SECONDS - began)) s" >>"$work/log/$name.log"
		echo $code >"$work/log/$name.part" && mv "$work/log/$name.part" "$work/log/$name.ended"
	) &
	unreported=$((unreported + 1))
done
wait
report
if [ $unreported != 0 ]; then
	echo "not ok - $unreported tests left no result in $work/log"
	failed=$((failed + unreported))
fi
[ -n "$only$others" ] || note "not tried: other versions of PostgreSQL (make test-versions)"
if [ -n "$only" ] && [ $((passed + failed + skipped)) = 0 ]; then
	echo "not ok - no test is called \"$only\": see test/t"
	failed=1
fi
