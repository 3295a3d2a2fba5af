#!/usr/bin/env bash
#
# test_versions.sh [SUITE...]
#	Tests the PostgreSQL versions that other releases of Debian have: 17 in trixie, 18 in
#	forky.  Needs root, and a mirror (DEBIAN_MIRROR).
#
# Each release gets a directory (in_debian.sh).  There the SQL regression test runs, a few schedules
# of the simulator, and the cluster tests that exercise most of src/server.  ONLY="020 regress" chooses
# others.  Without ONLY, trixie also runs the unit tests, builds the package, installs it and runs
# its autopkgtest.  The multi-master tests need 16 or later: trixie runs all of them, forky the quick ones.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
only=${ONLY:-regress ^020 ^032 ^053 ^056 ^060 ^065 ^073 ^080 ^089 ^114 ^12[2-4] ^140 ^14[6-9] ^162 ^163 ^169 ^178 ^180 ^181 ^187 ^19[456] ^215 ^32[01] ^34[34] ^35[14] ^402}
package=${ONLY:+none}
unset ONLY
# Other tests may be running outside.
export TEST_JOBS=${TEST_JOBS:-2}
[ $# -gt 0 ] || set -- trixie forky
# Debugging information takes a fifth of the time to compile.
export COPT=-g0
failed=0
for suite in "$@"; do
	tests=$only
	[ "$suite" != "${package:-trixie}" ] || tests+=' unit multimaster'
	[ "$suite" != "${package:-forky}" ] || tests+=' ^30[0-9]'
	DEBIAN_LEVEL=${DEBIAN_LEVEL:-cluster} test/scripts/in_debian.sh "$suite" make sim SEEDS=20 || failed=1
	DEBIAN_LEVEL=${DEBIAN_LEVEL:-cluster} test/scripts/in_debian.sh "$suite" make test ONLY="$tests" || failed=1
	# The packaging is tested here, so the package is compiled without optimization.
	# shellcheck disable=SC2016 # expanded inside
	[ "$suite" != "${package:-trixie}" ] || DEBIAN_LEVEL=deb test/scripts/in_debian.sh "$suite" sh -ec '
		COPT="-O0 -g0 -U_FORTIFY_SOURCE" make -s deb
		dpkg -i build/deb/postgresql-*-quantadb_*.deb
		trap "dpkg -r $(dpkg-deb -f build/deb/postgresql-*-quantadb_*.deb Package)" EXIT
		debian/tests/cluster
		echo "ok - three servers of the Debian package survive the loss of their primary"' || failed=1
done
exit $failed
