#!/usr/bin/env bash
#
# deps.sh [PACKAGE...]
#	Installs the Debian packages that are missing and makes libraft available.
#
# These are the packages that compile and run QuantaDB, and those on the command line.
# apt-get runs only when a package is missing, as root or through sudo.
#
# libraft has to be 0.22 or newer: older ones lack the interface that our I/O
# is written for.  Where the system's own is older, the source package of a
# newer Debian release is fetched from the mirror that this system already uses,
# with a private apt configuration below build/raft, verified with Debian's archive
# keyring, and linked statically.  The system's apt configuration stays as it is.
#
# Result: build/deps.mk with RAFT_CFLAGS and RAFT_LIBS, relative to the top.
#
set -euo pipefail
cd "$(dirname "$0")/.."
raft_suite=${RAFT_SUITE:-trixie}
raft_min=2200

# One at a time in this checkout.
mkdir -p build
[ -n "${DEPS_LOCKED:-}" ] || DEPS_LOCKED=1 exec flock -o build/deps.lock scripts/deps.sh "$@"

say() { printf '%s\n' "deps: $*"; }
die() { printf '%s\n' "deps: $*" >&2; exit 1; }

build_packages=(gcc make pkg-config dpkg-dev autoconf automake libtool ca-certificates
	libmicrohttpd-dev libgnutls28-dev libkrb5-dev libcurl4-openssl-dev libssl-dev
	liblz4-dev libzstd-dev libicu-dev
	curl jq perl procps util-linux)

# The server that PG_CONFIG means, if it is one of Debian's; else the release's own.  Nothing
# where a server with its development files is there already.
postgresql_packages() {
	local config major
	config=$(scripts/pg_config.sh)
	if [ -f "$("$config" --includedir-server 2>/dev/null)/postgres.h" ] && [ -x "$("$config" --bindir)/postgres" ]; then
		return
	fi
	major=$(sed -nE 's!^/usr/lib/postgresql/([0-9]+)/.*!\1!p' <<<"$config")
	[ -n "$major" ] || major=$(apt-cache depends postgresql | sed -nE 's/^ *Depends: postgresql-([0-9]+)$/\1/p')
	[ -n "$major" ] || die "the package postgresql does not say which version this release has: run apt-get update"
	echo "postgresql-$major postgresql-server-dev-$major"
}

# Debian 13 and later have a libraft that will do.
raft_package() {
	local candidate
	candidate=$(apt-cache policy libraft-dev 2>/dev/null | sed -nE 's/^ *Candidate: ([0-9].*)/\1/p')
	[ -z "$candidate" ] || ! dpkg --compare-versions "$candidate" ge 0.22 || echo libraft-dev
}

missing_packages() {
	local p
	for p in "$@"; do
		[ "$(dpkg-query -W -f='${db:Status-Status}' "$p" 2>/dev/null)" = installed ] || echo "$p"
	done
}

as_root() {
	if [ "$(id -u)" = 0 ]; then
		"$@"
	elif command -v sudo >/dev/null; then
		sudo "$@"
	else
		die "root is needed to run: $*"
	fi
}

# A machine that has just booted may be busy with its own updates: apt-get waits for no lock on the lists.
update_lists() {
	local i
	command -v apt-get >/dev/null || die "this needs Debian; elsewhere install the packages in $0 by hand"
	as_root true || die "root is needed to install packages"
	for i in 1 2 3 4 5 6; do
		as_root apt-get -q update && return
		sleep "$((i * 5))"
	done
	return 1
}

install_packages() {
	command -v dpkg-query >/dev/null || die "this needs Debian; elsewhere install the packages in $0 by hand"
	mapfile -t missing < <(missing_packages "$@")
	[ ${#missing[@]} -eq 0 ] && return 0
	say "installing ${missing[*]}"
	update_lists
	as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=600 \
		install --no-install-recommends "${missing[@]}"
}

# The archives that this system gets Debian itself from, one URI a line.
debian_archives() {
	{
		cat /etc/apt/sources.list /etc/apt/sources.list.d/*.list 2>/dev/null |
			sed -nE 's/^[[:space:]]*deb(-src)?[[:space:]]+(\[[^]]*\][[:space:]]+)?([^[:space:]]+).*/\3/p'
		cat /etc/apt/sources.list.d/*.sources 2>/dev/null |
			sed -nE 's/^URIs:[[:space:]]*//p' | tr -s ' \t' '\n'
	} | grep -E '/debian/?$|^mirror' | awk '!seen[$0]++' || true
}

debian_keyring() {
	local k
	for k in /usr/share/keyrings/debian-archive-keyring.{gpg,pgp}; do
		[ -r "$k" ] && { echo "$k"; return; }
	done
	die "Debian's archive keyring is missing: install debian-archive-keyring"
}

version_of_header() {	# raft.h -> 2201
	awk '/#define RAFT_VERSION_(MAJOR|MINOR|RELEASE) /{v = v * 100 + $3} END {print v + 0}' "$1"
}

fetch_raft_source() {	# into the current folder
	local keyring uri apt
	keyring=$(debian_keyring)
	mkdir -p apt/lists/partial apt/cache/archives/partial
	apt=(-q -o "Dir::Etc::sourcelist=$PWD/apt/sources.list" -o Dir::Etc::sourceparts=/dev/null
		-o "Dir::State::lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt/cache"
		-o APT::Get::List-Cleanup=0 -o APT::Update::Error-Mode=any)
	[ "$(id -u)" = 0 ] && apt+=(-o APT::Sandbox::User=root)
	for uri in $(debian_archives); do
		echo "deb-src [signed-by=$keyring] $uri $raft_suite main" >apt/sources.list
		if apt-get "${apt[@]}" update && apt-get "${apt[@]}" source --only-source raft; then
			return 0
		fi
		say "no source package of raft under $uri"
	done
	return 1
}

build_raft() {
	local source version
	say "building libraft from Debian $raft_suite's source package"
	rm -rf build/raft
	mkdir -p build/raft
	(cd build/raft && fetch_raft_source) || die "could not fetch libraft's source package (Debian $raft_suite)"
	source=$(find build/raft -mindepth 1 -maxdepth 1 -type d -name 'raft-*' | head -n 1)
	[ -n "$source" ] || die "the source package of raft did not unpack"
	(
		cd "$source"
		exec >../build.log 2>&1
		autoreconf -i
		./configure --disable-uv --enable-static --disable-shared CFLAGS="-O2 -g -fPIC"
		make libraft.la
	) || { tail -n 20 build/raft/build.log >&2; die "libraft did not build, see build/raft/build.log"; }
	version=$(version_of_header "$source/include/raft.h")
	[ "$version" -ge $raft_min ] || die "libraft $version is too old, $raft_min (0.22) is needed"
	rm -rf build/deps
	mkdir -p build/deps/lib
	cp -r "$source/include" build/deps/include
	cp "$source/.libs/libraft.a" build/deps/lib/
	rm -rf build/raft/apt
}

write_deps_mk() {
	mkdir -p build
	printf '# Written by scripts/deps.sh.\nRAFT_CFLAGS = %s\nRAFT_LIBS = %s\n' "$1" "$2" >build/deps.mk
}

use_raft() {
	if pkg-config --atleast-version=0.22 raft 2>/dev/null; then
		write_deps_mk "$(pkg-config --cflags raft)" "$(pkg-config --libs raft)"
		say "using the system's libraft $(pkg-config --modversion raft)"
		return
	fi
	if [ ! -f build/deps/lib/libraft.a ] || [ ! -f build/deps/include/raft.h ] ||
		[ "$(version_of_header build/deps/include/raft.h)" -lt $raft_min ]; then
		build_raft
	fi
	# The archive's symbols stay private to our library.
	write_deps_mk "-Ibuild/deps/include" "build/deps/lib/libraft.a -Wl,--exclude-libs,libraft.a"
	say "libraft $(version_of_header build/deps/include/raft.h) in build/deps"
}

# A fresh system has no lists yet.
[ -n "$(apt-cache depends postgresql 2>/dev/null)" ] || update_lists
server=$(postgresql_packages)
read -r -a server <<<"$server"
build_packages+=(${server[@]+"${server[@]}"})
mapfile -t -O "${#build_packages[@]}" build_packages < <(raft_package)
install_packages "${build_packages[@]}" "$@"
use_raft
