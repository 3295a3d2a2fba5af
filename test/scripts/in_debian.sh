#!/usr/bin/env bash
#
# in_debian.sh SUITE command...
#	Runs a command on a copy of this tree in another release of Debian, with that
#	release's PostgreSQL: in_debian.sh trixie make test.  Needs root.  The suite "experimental"
#	is Debian testing with the newest PostgreSQL of Debian's experimental packages.
#
# The first call installs the release under DEBIAN_ROOTS (build/debian), with the packages needed
# to build and test.  DEBIAN_LEVEL=cluster installs only those for the cluster tests, about a
# third as much; make check-long needs DEBIAN_LEVEL=long.
#
# The command has only a loopback network and sees no other processes.  Its processes and mounts
# end with it, even if it is killed.  The copy of the tree, /src in the release, keeps its object
# files for the next call.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# -ge 2 ] || { echo "usage: in_debian.sh SUITE command..." >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "in_debian: must be run as root" >&2; exit 1; }
suite=$1
shift
roots=$(realpath -m "${DEBIAN_ROOTS:-build/debian}")
root=$roots/$suite
mirror=${DEBIAN_MIRROR:-http://deb.debian.org/debian}
level=${DEBIAN_LEVEL:-test}
# For the tests that upgrade from an earlier release.
history=$(git rev-parse --path-format=absolute --git-common-dir 2>/dev/null) || history=

# These variables describe the host.
unset PG_CONFIG PG_BINDIR RAFT_CFLAGS RAFT_LIBS MAKEFLAGS MFLAGS MAKELEVEL TMPDIR

# Run in new mount and PID namespaces.  If "network" is "--net", only loopback is available.
inside() {	# network, command...
	local network=$1
	shift
	# shellcheck disable=SC2086,SC2016
	setpriv --pdeathsig KILL unshare --mount --propagation private --pid --fork --kill-child $network bash -c '
		set -e
		root=$1
		network=$2
		history=$3
		shift 3
		mount --bind "$root" "$root"	# tests with networks need / to be a mount point
		mount -t proc proc "$root/proc"
		mount --rbind /dev "$root/dev"
		mount -t tmpfs tmpfs "$root/run"
		if [ -n "$history" ]; then
			mkdir "$root/run/history"
			mount -o bind,ro "$history" "$root/run/history"
			export QUANTADB_HISTORY=/run/history
		fi
		if [ -n "$network" ]; then
			ip link set lo up
		else	# packages apply their sysctl files, and the kernel is that of the host
			mount -o bind,ro "$root/proc/sys" "$root/proc/sys"
		fi
		exec chroot "$root" "$@"' in_debian "$root" "$network" "$history" "$@"
}

install_release() {
	local base=${suite/experimental/testing} new=$root.part conf
	local script=/usr/share/debootstrap/scripts/$base
	command -v debootstrap >/dev/null || test/scripts/deps.sh debootstrap
	# An older debootstrap does not know the names of newer releases.
	[ -e "$script" ] || script=/usr/share/debootstrap/scripts/sid
	rm -rf "$new"
	unshare --mount --propagation private debootstrap --variant=minbase "$base" "$new" "$mirror" "$script"
	echo "deb $mirror $base main" >"$new/etc/apt/sources.list"
	[ "$suite" = "$base" ] || echo "deb $mirror $suite main" >>"$new/etc/apt/sources.list"
	for conf in /etc/apt/apt.conf.d/*proxy*; do
		[ -e "$conf" ] && cp "$conf" "$new/etc/apt/apt.conf.d/"
	done
	# A mirror's copy of testing may have expired.  The signature is still checked.
	printf 'Acquire::Check-Valid-Until "false";\nAcquire::Retries "3";\n' >"$new/etc/apt/apt.conf.d/99quantadb"
	# These files need not survive a power failure.
	echo force-unsafe-io >"$new/etc/dpkg/dpkg.cfg.d/unsafe-io"
	cp -L /etc/resolv.conf "$new/etc/resolv.conf"
	printf '#!/bin/sh\nexit 101\n' >"$new/usr/sbin/policy-rc.d"
	chmod +x "$new/usr/sbin/policy-rc.d"
	mv "$new" "$root"
}

# scripts/deps.sh then finds the server, and installs no other.
install_experimental_server() {
	# shellcheck disable=SC2016 # expanded inside
	inside "" env DEBIAN_FRONTEND=noninteractive sh -ec '
		apt-get -q update
		major=$(apt-cache pkgnames postgresql-server-dev- | sed -n "s/.*-\([0-9]*\)$/\1/p" | sort -n | tail -n 1)
		apt-get -qy install --no-install-recommends libpq5/experimental libpq-dev/experimental \
			"postgresql-$major" "postgresql-client-$major" "postgresql-server-dev-$major"'
}

# Files that were deleted from the tree are deleted from the copy.  Build products are kept.
copy_tree() {
	mkdir -p "$root/src"
	find "$root/src" -type f ! -path "$root/src/build/*" ! -name '*.[od]' ! -name '*.so' -delete
	{ git ls-files -z --cached --others --exclude-standard 2>/dev/null ||
		find . -path ./build -prune -o -type f ! -name '*.[od]' ! -name '*.so' -print0; } |
		tar -c --null --ignore-failed-read -T - 2>/dev/null | tar -x --no-same-owner -C "$root/src"
}

mkdir -p "$roots"
exec 9>"$roots/$suite.lock"
flock -n 9 || { echo "in_debian: waiting for another command that is running in $root" >&2; flock 9; }
[ -d "$root" ] || install_release
copy_tree
[ -e "$root/.quantadb-$level" ] || {
	[ "$suite" != experimental ] || install_experimental_server
	inside "" bash -c "cd /src && test/scripts/deps.sh $level"
	touch "$root/.quantadb-$level"
}
# PostgreSQL's own suites need its source.  If it is missing, only those suites fail, and report why.
[ "$level" != long ] || inside "" bash /src/test/scripts/source.sh >/dev/null || true
inside --net bash -c 'cd /src && exec "$@"' in_debian "$@"
