#!/usr/bin/env bash
#
# release.sh DIRECTORY VERSION...
#	Builds these earlier releases from the repository's history, and installs each into its own
#	copy of PostgreSQL.  The upgrade tests start members with DIRECTORY/VERSION/bin/postgres.
#
# With RELEASE_OPTIMIZED=1, for benchmarks, they are compiled like this checkout, and a VERSION
# may also name a commit.  With RELEASE_CONDA=MAJOR they are built for that version of conda-forge's
# server.  QUANTADB_HISTORY names the repository if this tree is not in one.
#
# A version is left out if it is not an earlier release, if it does not support this version of
# PostgreSQL, or if the history is not available.  Its test then reports that it was skipped.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
directory=$1
shift
pg_config=$(scripts/pg_config.sh)
major=${RELEASE_CONDA:-$("$pg_config" --version | sed -E 's/^[^0-9]*([0-9]+).*/\1/')}
[ -z "${QUANTADB_HISTORY:-}" ] || export GIT_DIR=$QUANTADB_HISTORY

provide() {	# version, commit
	local tree=build/release-$1-pg$major options='-O0 -g0' staged
	if ! git cat-file -e "$2^{commit}" 2>/dev/null; then
		echo "release: release $1 is not available: it needs a git clone with the full history" >&2
		return
	fi
	if [ -n "${RELEASE_CONDA:-}" ]; then
		staged=$(test/scripts/other_postgres.sh "$major" "$2")
		mkdir -p "$directory/$1"
		[ -z "$staged" ] || ln -s "$staged" "$directory/$1/bin"
		return
	fi
	if [ -n "${RELEASE_OPTIMIZED:-}" ]; then
		tree=build/optimized-$(git rev-parse --short "$2^{commit}")-pg$major options=${COPT:-}
	fi
	if [ ! -f "$tree/quantadb.so" ]; then
		rm -rf "$tree"
		mkdir -p "$tree/build"
		git archive "$2" | tar -x -C "$tree"
		[ ! -d build/deps ] || cp -r build/deps "$tree/build/"
		cp build/deps.mk "$tree/build/"
		# Without optimization the build takes a third of the time.  Newer compilers may warn.
		make -s -j"$(nproc)" -C "$tree" PG_CONFIG="$pg_config" CC="${CC:-gcc} -w" COPT="$options" all
	fi
	staged=$(test/runner/stage.sh "$directory/$1/root" "$tree")
	ln -s "${staged%/*}" "$directory/$1/bin"
}

for version in "$@"; do
	case $version in
	0.1.0) [ "$major" != 15 ] || provide "$version" d0f6c30 ;;
	# These do not compile with the release candidate of 19.
	0.2.0) [ "$major" -ge 19 ] || provide "$version" 429538c ;;
	0.3.0) [ "$major" -ge 19 ] || provide "$version" 9f8592a ;;
	0.4.0) provide "$version" d5eb2c6 ;;
	0.5.0) provide "$version" d12b2811 ;;
	*) [ -z "${RELEASE_OPTIMIZED:-}" ] || provide "$version" "$version" ;;
	esac
done
