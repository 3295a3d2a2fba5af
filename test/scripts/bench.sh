#!/usr/bin/env bash
#
# bench.sh
#	Builds, installs and runs test/bench/*.pl; ONLY='health reads' runs those only (so does
#	QUANTADB_BENCH).  With QUANTADB_BENCH_PRIVATE=1 it installs into a temporary copy of PostgreSQL.
#	AGAINST=COMMIT also builds that commit or release, with which the benchmarks of commits and
#	failovers then compare.  On PostgreSQL 15, the multi-master benchmark uses conda-forge's 18.
#	It exits with 1 at the end if a benchmark failed or missed a target.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
only=${ONLY:-${QUANTADB_BENCH:-}}
only=${only//commit_cpu/commits}
against=${AGAINST:-}
unset ONLY AGAINST
for name in $only; do
	[ -f "test/bench/$name.pl" ] || { echo "bench: there is no \"$name\"; there are $(cd test/bench && echo *.pl)" >&2; exit 1; }
done
case $only in
multimaster | peers | scale | seed | sessions) test/scripts/deps.sh cluster ;;
*) test/scripts/deps.sh test ;;
esac
if [[ " ${only:-peers} " == *" peers "* ]]; then test/scripts/deps.sh peers; fi
if [[ " $only " == *" sessions "* && ${QUANTADB_BENCH_SYSTEMS:-patroni} == *patroni* ]]; then test/scripts/deps.sh peers; fi
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi; }
as_postgres() { (cd "$work" && as_root runuser -u postgres -- "$@"); }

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
	[ -x "$QUANTADB_BENCH_EARLIER" ] || { echo "bench: could not build \"$against\" for this PostgreSQL" >&2; exit 1; }
fi
cp -r test/lib test/bench test/chaos test/drivers "$work/"
cp src/backup/quantadb-backup.sh "$work/quantadb-backup"
as_root chown -R postgres: "$work"
clean_env=(env HOME="$work" TMPDIR="$work" LC_ALL=C)
bindir=${PG_BINDIR:-$("$(scripts/pg_config.sh)" --bindir)}
multimaster_bindir=$bindir
lacks_multimaster() { [[ $("$bindir/postgres" --version) == *") 15."* ]]; }
is_chosen() { [ -z "$only" ] || [[ " $only " == *" $1 "* ]]; }
if is_chosen upgrade || is_chosen scale || { is_chosen multimaster && lacks_multimaster; }; then
	newer=${QUANTADB_NEW_BINDIR:-$(RELEASE_OPTIMIZED=1 test/scripts/other_postgres.sh 18)}
	clean_env+=(QUANTADB_NEW_BINDIR="$newer")
	! lacks_multimaster || multimaster_bindir=${newer:-$bindir}
fi
# sudo would drop these.
for name in "${!QUANTADB_BENCH_@}"; do clean_env+=("$name=${!name}"); done
failed=()
for script in test/bench/*.pl; do
	name=$(basename "$script" .pl)
	is_chosen "$name" || continue
	# What builds networks or cgroups needs root; its servers run as postgres all the same.
	run=as_postgres
	! grep -qE '^use Quanta(Net|Cgroup)' "$script" || run=as_root
	echo "== $name"
	servers=$bindir began=$SECONDS
	[ "$name" != multimaster ] || servers=$multimaster_bindir
	"$run" "${clean_env[@]}" PG_BINDIR="$servers" perl -I"$work/lib" "$work/bench/$name.pl" || failed+=("$name")
	echo "== $name took $((SECONDS - began)) s"
done
[ ${#failed[@]} = 0 ] || { echo "bench: failed or missed a target: ${failed[*]}" >&2; exit 1; }
