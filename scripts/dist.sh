#!/usr/bin/env bash
#
# dist.sh
#	Creates build/quantadb-VERSION.zip, the archive for PGXN, from the last commit.
#
# The version is in five files, which have to agree.
#
set -euo pipefail
cd "$(dirname "$0")/.."
die() { echo "dist: $*" >&2; exit 1; }

version=$(sed -nE "s/^default_version = '(.*)'/\1/p" quantadb.control)
grep -q "\"version\": \"$version\"" META.json || die "META.json does not specify version $version"
grep -q "^quantadb ($version)" debian/changelog || die "debian/changelog does not specify version $version"
grep -q "^Version:\s*$version\$" packaging/rpm/quantadb.spec || die "quantadb.spec does not specify version $version"
grep -q "^## $version" CHANGELOG.md || die "CHANGELOG.md has no section for version $version"
mkdir -p build
git archive --format=zip --prefix="quantadb-$version/" -o "build/quantadb-$version.zip" HEAD
echo "built: build/quantadb-$version.zip"
