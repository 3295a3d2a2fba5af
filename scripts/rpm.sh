#!/usr/bin/env bash
#
# rpm.sh
#	Build the RPM packages of the last commit into build/rpm, for the server of pg_config.sh.
#
# The source of libraft is RAFT_SOURCE, or on Debian its source package.  A package built on
# Debian is linked against Debian's libraries, and only serves to check the spec file.
#
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/common.sh

spec=packaging/rpm/quantadb.spec
top=$PWD/build/rpm
raft=raft-$(sed -n 's/^%global raftversion //p' $spec)
options=()

scripts/deps.sh rpm unzip git dpkg-dev autoconf automake libtool
have rpmbuild || die "could not find rpmbuild (RHEL: rpm-build)"
if have_apt; then
	options+=(--nodeps)	# the RPM database is empty
	[ -n "${RAFT_SOURCE:-}" ] || [ -d "build/raft/$raft" ] || scripts/libraft.sh fetch
fi
source=${RAFT_SOURCE:-build/raft/$raft}
grep -qsF "[${raft#raft-}]" "$source/configure.ac" || die "set RAFT_SOURCE to the source directory of $raft"
pg_config=$(command -v "$(scripts/pg_config.sh)")
major=$("$pg_config" --version | sed -E 's/^PostgreSQL ([0-9]+).*/\1/')

bash scripts/dist.sh
rm -rf "$top"
mkdir -p "$top/SOURCES"
cp "build/quantadb-$(sed -n 's/^Version:\s*//p' $spec).zip" "$top/SOURCES/"
tar -czf "$top/SOURCES/$raft.tar.gz" -C "$source" --exclude=.git --transform "s,^\.,$raft,S" .

# The variables and the jobserver of the calling make are not meant for the package's.
unset MAKEFLAGS MFLAGS MAKELEVEL RAFT_SOURCE RAFT_CFLAGS RAFT_LIBS
rpmbuild -ba "${options[@]}" --define "_topdir $top" --define "pgmajorversion $major" \
	--define "pgconfig $pg_config" $spec
printf 'built: %s\n' build/rpm/RPMS/*/*.rpm build/rpm/SRPMS/*.rpm
