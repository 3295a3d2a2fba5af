#!/usr/bin/env bash
#
# bench.sh
#	Builds, installs and runs test/bench/*.pl, prints a summary, and exits with 1 if a benchmark failed.
#	The output of each is also in build/bench.
#
#	ONLY='health reads'	runs those only (so does QUANTADB_BENCH)
#	LENGTH=short|full	the full form gives the manual's figures, and is the default with ONLY
#	AGAINST=COMMIT		also builds that commit or release, with which the benchmarks of commits and
#						failovers then compare
#	QUANTADB_BENCH_PRIVATE=1	installs into a temporary copy of PostgreSQL
#
# On PostgreSQL 15, the multi-master benchmarks use conda-forge's 18.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
only=${ONLY:-${QUANTADB_BENCH:-}}
only=${only//commit_cpu/commits}
against=${AGAINST:-}
length=${LENGTH:-${only:+full}}
export QUANTADB_BENCH_LENGTH=${length:=short}
unset ONLY AGAINST LENGTH

die() { echo "bench: $*" >&2; exit 1; }
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi; }
is_chosen() {	# any of these benchmarks
	local name
	for name; do [[ -n $only && " $only " != *" $name "* ]] || return 0; done
	return 1
}

[[ $length == short || $length == full ]] || die "LENGTH must be short or full, not \"$length\""
for name in $only; do
	[ -f "test/bench/$name.pl" ] || die "there is no \"$name\"; there are $(cd test/bench && echo *.pl)"
done

# A benchmark that lacks its tool says so, and the others still run.
try_to_install() { "$@" || echo "bench: \"$*\" failed; what needs those packages will be skipped" >&2; }
test/scripts/deps.sh cluster
! is_chosen commit_counts instructions router_instructions tableam || try_to_install scripts/deps.sh valgrind
! is_chosen pool router router_instructions || try_to_install scripts/deps.sh pgbouncer
! is_chosen address || try_to_install scripts/deps.sh keepalived
! is_chosen auto || try_to_install scripts/deps.sh pgpool2
! is_chosen restart || try_to_install scripts/deps.sh python3-psycopg2
! is_chosen frameworks || try_to_install test/scripts/deps.sh applications
if is_chosen peers sessions && [[ ${QUANTADB_BENCH_SYSTEMS:-$length} =~ full|patroni|auto_failover ]]; then
	try_to_install test/scripts/deps.sh peers
fi

${MAKE:-make} -s all
work=$(mktemp -d "${TMPDIR:-/tmp}/quantadb-bench-XXXXXX")
trap 'as_root rm -rf "$work"' EXIT
chmod 755 "$work"
if [ -n "${QUANTADB_BENCH_PRIVATE:-}" ]; then
	PG_BINDIR=$(dirname "$(test/runner/stage.sh "$work/install")")
else
	as_root "${MAKE:-make}" -s install ${PG_CONFIG:+PG_CONFIG="$PG_CONFIG"} >/dev/null
fi
if [ -n "$against" ]; then
	RELEASE_OPTIMIZED=1 test/scripts/release.sh "$work/earlier" "$against"
	export QUANTADB_BENCH_EARLIER=$work/earlier/$against/bin/postgres
	[ -x "$QUANTADB_BENCH_EARLIER" ] || die "could not build \"$against\" for this PostgreSQL"
fi
cp -r test/lib test/bench test/chaos test/drivers "$work/"
cp src/backup/quantadb-backup.sh "$work/quantadb-backup"
as_root chown -R postgres: "$work"
clean_env=(HOME="$work" TMPDIR="$work" LC_ALL=C)
bindir=${PG_BINDIR:-$("$(scripts/pg_config.sh)" --bindir)}
multimaster_bindir=$bindir
lacks_multimaster() { [[ $("$bindir/postgres" --version) == *") 15."* ]]; }
if is_chosen upgrade scale || { is_chosen multimaster migration && lacks_multimaster; }; then
	newer=${QUANTADB_NEW_BINDIR:-$(RELEASE_OPTIMIZED=1 test/scripts/other_postgres.sh 18)}
	clean_env+=(QUANTADB_NEW_BINDIR="$newer")
	! lacks_multimaster || multimaster_bindir=${newer:-$bindir}
fi
# sudo would drop these.
for name in "${!QUANTADB_BENCH_@}"; do clean_env+=("$name=${!name}"); done

# The clients of a benchmark that dies end with its namespaces, and so cannot slow down the next one.
# bash reaps orphans.
# shellcheck disable=SC2016 # it runs inside
isolated=(unshare --net --ipc --pid --fork --kill-child --mount-proc bash -c 'ip link set lo up && "$@"; exit $?' bench)
as_root "${isolated[@]}" true 2>/dev/null || isolated=()

run() {	# benchmark
	local servers=$bindir user=(runuser -u postgres -- env -C "$work")
	[[ $1 != multimaster && $1 != migration ]] || servers=$multimaster_bindir
	# What builds networks or cgroups needs root; its servers run as postgres all the same.
	! grep -qE '^use Quanta(Net|Cgroup)' "test/bench/$1.pl" || user=(env)
	as_root "${isolated[@]}" "${user[@]}" "${clean_env[@]}" PG_BINDIR="$servers" perl -I"$work/lib" "$work/bench/$1.pl"
}

mkdir -p build/bench
failed=() summary=()
for script in test/bench/*.pl; do
	name=$(basename "$script" .pl)
	is_chosen "$name" || continue
	echo "== $name"
	log=build/bench/$name.log began=$SECONDS result=passed
	run "$name" 2>&1 | tee "$log" || { result=FAILED; failed+=("$name"); }
	! grep -q '^1\.\.0 # SKIP' "$log" || result=skipped
	echo "== $name $result, and took $((SECONDS - began)) s"
	summary+=("$(printf '%-20s %-8s %5d s\n' "$name" "$result" $((SECONDS - began))
		sed -nE 's/^not ok [0-9 ]*- /    /p; s/^(ok [0-9]+|1\.\.0) # skip /    skipped: /Ip' "$log")")
done
printf '%s\n' '' "== summary of the $length form, $((SECONDS / 60)) min in all" "${summary[@]}"
if [ ${#failed[@]} -gt 0 ]; then
	trap - EXIT
	echo "bench: the output is in build/bench, and the servers' logs and data are in $work" >&2
	die "to repeat what failed: make bench LENGTH=$length ONLY='${failed[*]}'"
fi
