#!/usr/bin/env bash
#
# libraft.sh build DIRECTORY | fetch
#	Build a static libraft into build/deps.
#
# "build" compiles a copy of the source directory, unless build/deps is up to date with it.
#
# "fetch" unpacks the source package of a newer Debian release (RAFT_SUITE) into build/raft.
# It uses this system's mirror and Debian's archive keyring, with a private apt configuration,
# so it needs no root and changes nothing else.
#
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/common.sh

suite=${RAFT_SUITE:-trixie}

# The URIs from which this system gets Debian itself, one per line.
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
	die "could not find Debian's archive keyring (package debian-archive-keyring)"
}

fetch_source() {	# into the current directory
	local keyring uri apt
	keyring=$(debian_keyring)
	mkdir -p apt/lists/partial apt/cache/archives/partial
	apt=(-q -o "Dir::Etc::sourcelist=$PWD/apt/sources.list" -o Dir::Etc::sourceparts=/dev/null
		-o "Dir::State::lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt/cache"
		-o APT::Get::List-Cleanup=0 -o APT::Update::Error-Mode=any)
	[ "$(id -u)" != 0 ] || apt+=(-o APT::Sandbox::User=root)
	for uri in $(debian_archives); do
		echo "deb-src [signed-by=$keyring] $uri $suite main" >apt/sources.list
		if apt-get "${apt[@]}" update && apt-get "${apt[@]}" source --only-source raft; then
			rm -rf apt
			return
		fi
		say "could not download the source package of libraft from $uri"
	done
	die "could not download the source package of libraft (Debian $suite)"
}

# The variables and the jobserver of the calling make are not meant for libraft's.
compile() (
	cd build/libraft || exit
	unset MAKEFLAGS MFLAGS MAKELEVEL
	read -r -a cc <<<"${CC:-cc}"
	autoreconf -f -i &&
		./configure --host="$("${cc[@]}" -dumpmachine)" --disable-uv --enable-static --disable-shared \
			CC="${cc[*]}" CFLAGS='-O2 -g -fPIC' &&
		make clean &&
		make -j "$(nproc)" libraft.la
)

is_current() {	# source directory
	[ -f build/deps/lib/libraft.a ] && [ "$(cat build/deps/source 2>/dev/null)" = "$1" ] &&
		[ -z "$(find "$1" -name '*.[ch]' -newer build/deps/lib/libraft.a)" ]
}

build() {	# source directory
	local source
	[[ -f $1/configure.ac && -f $1/src/raft.c ]] || die "\"$1\" is not a source directory of libraft"
	source=$(realpath "$1")
	if is_current "$source"; then return; fi
	say "building libraft from $source"
	rm -rf build/libraft
	cp -R "$source" build/libraft
	chmod -R u+w build/libraft
	if ! compile >build/libraft.log 2>&1; then
		tail -n 20 build/libraft.log >&2
		die "could not build libraft; see build/libraft.log"
	fi
	rm -rf build/deps
	mkdir -p build/deps/lib
	cp -R build/libraft/include build/deps/
	cp build/libraft/.libs/libraft.a build/deps/lib/
	echo "$source" >build/deps/source
	rm -rf build/libraft
}

case ${1:-} in
build) build "$2" ;;
fetch)
	say "downloading the source package of libraft from Debian $suite"
	rm -rf build/raft
	mkdir -p build/raft
	(cd build/raft && fetch_source)
	;;
*) die "usage: libraft.sh build DIRECTORY | fetch" ;;
esac
