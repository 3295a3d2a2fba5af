#!/usr/bin/env bash
#
# other_postgres.sh MAJOR [COMMIT]
#	Provides that version of PostgreSQL with the extension of this checkout or of that commit,
#	and prints the directory of its programs.  Prints nothing if the server is not available;
#	the tests are then skipped.
#
# The server is conda-forge's, because a Debian release has only one version.  It is installed
# outside the checkout, which the servers' user may be unable to read, and kept for the next run.
# With RELEASE_OPTIMIZED=1, for benchmarks, the extension is compiled with optimization.
# ALSO_BUILD names a target of test/targets.mk that is built too, in build/pgMAJOR.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
major=$1
commit=${2:-}
name=pg$major${commit:+-$commit}
prefix=${QUANTADB_SERVERS:-/var/tmp/quantadb-servers-$(id -u)}/$name
# Optimization would only lengthen the build for a test.
tree=build/$name options='-O0 -g0'
[ -z "${RELEASE_OPTIMIZED:-}" ] || tree=build/optimized-$name options=${COPT:-}
umask 022

if [ ! -x "$prefix/bin/pg_config" ]; then
	command -v micromamba >/dev/null || exit 0
	micromamba create -q -y -p "$prefix" -c conda-forge "postgresql=$major" >&2 || exit 0
fi
# The server was built with a newer compiler and an older C library than the system's.
header=$("$prefix/bin/pg_config" --includedir-server)/pg_config.h
! grep -q 'define HAVE_XLOCALE_H' "$header" || sed -i '/define HAVE_XLOCALE_H/d' "$header"
# CPPFLAGS comes last on the command line, where these two options would override ours.
sed -i -E -e 's/ -Wmissing-variable-declarations//' -e '/^CPPFLAGS =/s/ (-O2|-D_FORTIFY_SOURCE=2)//g' \
	"$(dirname "$("$prefix/bin/pg_config" --pgxs)")/../Makefile.global"
mkdir -p "$tree/build" "$tree/test"
if [ -n "$commit" ]; then
	git archive "$commit" | tar -x -C "$tree"
	options+=' -w'
else
	find "$tree" \( -name '*.c' -o -name '*.sql' ! -path "$tree/build/*" \) -printf '%P\n' | while read -r file; do [ -e "$file" ] || rm "$tree/$file"; done
	sources=(Makefile quantadb.control docs/runbook.md packaging scripts sql src)
	git ls-files -co --exclude-standard "${sources[@]}" 2>/dev/null |
		{ grep . || find "${sources[@]}" -type f ! -name '*.[od]'; } |
		sort | xargs cp -pu --parents -t "$tree"
fi
[ -z "${ALSO_BUILD:-}" ] || cp -p test/targets.mk "$tree/test/"
cp -pu build/deps.mk "$tree/build/"
[ ! -d build/deps ] || ln -sfn "$PWD/build/deps" "$tree/build/deps"

# The server's own flags name conda's compiler.
env -u MAKEFLAGS -u MFLAGS "${MAKE:-make}" -s -j"$(nproc)" -C "$tree" PG_CONFIG="$prefix/bin/pg_config" CC="${CC:-cc}" \
	COPT="$options -U_FORTIFY_SOURCE" WERROR= install ${ALSO_BUILD:+"$ALSO_BUILD"} >&2
[ -n "$commit" ] || test/scripts/old_scripts.sh "$prefix/bin/pg_config"
echo "$prefix/bin"
