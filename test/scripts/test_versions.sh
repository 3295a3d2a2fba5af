#!/usr/bin/env bash
#
# test_versions.sh [MAJOR...]
#	Runs make test and the tests that depend on the server's version (see test/schedule) on each
#	supported version of PostgreSQL, and prints one line for each version at the end.  Needs root,
#	a Debian mirror (DEBIAN_MIRROR), and micromamba for 16, which is skipped without it.
#
# A version that Debian has runs in a root file system of that release (in_debian.sh).  ONLY="020 regress"
# chooses other tests.  Without ONLY, 17 also gets test 311, which cannot run on conda-forge's server,
# and the Debian package is built for it, installed and tested.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
declare -A source=([15]=bookworm [16]=conda-forge [17]=trixie [18]=forky [19]=experimental)
[ $# -gt 0 ] || set -- 15 16 17 18 19
for major in "$@"; do
	[ -n "${source[$major]:-}" ] || { echo "test_versions: \"$major\" is not a version from 15 to 19" >&2; exit 2; }
done
# Debugging information takes a fifth of the time to compile.
export COPT=-g0
export DEBIAN_LEVEL=${DEBIAN_LEVEL:-applications}

run_tests() {	# major version
	if [ "${source[$1]}" = conda-forge ]; then
		QUANTADB_CONDA=$1 test/scripts/run_tests.sh versions
	else
		test/scripts/in_debian.sh "${source[$1]}" test/scripts/run_tests.sh versions
	fi
}

# The packaging is tested here, so the package is compiled without optimization.
test_package() {	# suite
	# shellcheck disable=SC2016 # expanded inside
	DEBIAN_LEVEL=deb test/scripts/in_debian.sh "$1" sh -ec '
		COPT="-O0 -g0 -U_FORTIFY_SOURCE" make -s deb
		trap "dpkg -r quantadb-client $(dpkg-deb -f build/deb/postgresql-*-quantadb_*.deb Package)" EXIT
		dpkg -i build/deb/quantadb-client_*.deb
		debian/tests/client
		dpkg -i build/deb/postgresql-*-quantadb_*.deb
		debian/tests/client
		debian/tests/cluster
		echo "ok - three servers of the Debian package survive the loss of their primary"'
}

mkdir -p build
failed=0
summary=()
for major in "$@"; do
	if [ "${source[$major]}" = conda-forge ] && ! command -v micromamba >/dev/null; then
		summary+=("ok - PostgreSQL $major # SKIP micromamba is not installed")
		continue
	fi
	log=build/version-$major.log result=ok
	run_tests "$major" 2>&1 | tee "$log" || result='not ok'
	server=$(sed -n 's/^Running [0-9]* tests* on PostgreSQL \([^ ]*\).*/\1/p' "$log")
	# Debian's suites move on to newer versions.
	[[ $server == "$major"* ]] || result='not ok'
	if [ "$major" = 17 ] && [ -z "${ONLY:-}" ]; then
		ONLY=311 run_tests 17 || result='not ok'
		test_package "${source[17]}" || result='not ok'
	fi
	[ "$result" = ok ] || failed=1
	summary+=("$result - PostgreSQL ${server:-$major} from ${source[$major]}: $(tail -n 1 "$log")")
done
printf '%s\n' "${summary[@]}"
exit $failed
