#!/usr/bin/env bash
#
# deb.sh
#	Builds the Debian packages postgresql-NN-quantadb and quantadb-client of this release into build/deb/.
#
# The packages are built from a copy of the files that git lists (without git, of everything but
# build/), so objects that were compiled for another server do no harm.  The copy includes the
# libraft that make has found or built, because packages are built without the network.
#
set -euo pipefail
cd "$(dirname "$0")/.."
scripts/deps.sh build-essential debhelper fakeroot postgresql-server-dev-all
version=$(sed -nE 's/^quantadb \(([^)]*)\).*/\1/p' debian/changelog | head -n 1)
copy=build/deb/quantadb-$version
rm -rf build/deb
mkdir -p "$copy/build"
if git rev-parse --git-dir >/dev/null 2>&1; then
	git ls-files -z | tar -c --null -T - | tar -x -C "$copy"
else
	tar -c --exclude=./build --exclude='*.o' . | tar -x -C "$copy"
fi
[ -d build/deps ] && cp -r build/deps "$copy/build/"
cp build/deps.mk "$copy/build/"
cd "$copy"
pg_buildext updatecontrol
# make does not look for libraft again, because deps.mk is newer than the script that wrote it.
touch build/deps.mk
unset MAKEFLAGS MFLAGS RAFT_SOURCE RAFT_CFLAGS RAFT_LIBS
dpkg-buildpackage -b -us -uc
cd ..
printf 'built: build/deb/%s\n' ./*.deb
