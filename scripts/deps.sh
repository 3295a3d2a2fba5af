#!/usr/bin/env bash
#
# deps.sh [PACKAGE...]
#	Make the build dependencies available, and the Debian packages named on the command line.
#
# A dependency is present if the compiler or pkg-config finds it, however it was installed.
# If apt is available, apt.sh installs what is missing.  Whatever is still missing after that
# is reported with its package names.
#
# libraft is taken from the first of these:
#	1. RAFT_SOURCE, a source directory, which libraft.sh builds
#	2. RAFT_CFLAGS and RAFT_LIBS
#	3. the result of the previous run, so that "sudo make install" needs no variables
#	4. pkg-config
#	5. a copy that libraft.sh built earlier
#	6. the package libraft-dev if it is recent enough, or else Debian's source package
#
# Result: build/deps.mk with RAFT_CFLAGS and RAFT_LIBS.  Relative paths start at the top.
#
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/common.sh

raft_version=0.22
read -r -a cc <<<"${CC:-cc}"
pkg_config=${PKG_CONFIG:-pkg-config}

# The functions named missing_* print a row for each dependency that they cannot find:
# name|Debian and Ubuntu packages|RHEL packages

missing_program() {	# program, Debian packages, RHEL packages
	have "$1" || echo "$1|$2|$3"
}

missing_module() {	# pkg-config module, Debian packages, RHEL packages
	"$pkg_config" --exists "$1" 2>/dev/null || echo "$1|$2|$3"
}

# Was the server built with this option?  One that is not installed yet is assumed to be.
server_has() {
	local header
	header=$("$(scripts/pg_config.sh)" --includedir-server 2>/dev/null)/pg_config.h || return 0
	[ ! -f "$header" ] || grep -q "^#define $1 1" "$header"
}

# The Makefile has the same list of modules.
missing_libraries() {
	missing_program "${cc[0]}" 'gcc libc6-dev' gcc
	missing_program make make make
	missing_program "$pkg_config" pkg-config pkgconf-pkg-config
	missing_module 'libmicrohttpd >= 0.9.71' libmicrohttpd-dev libmicrohttpd-devel
	missing_module gnutls libgnutls28-dev gnutls-devel
	missing_module 'libcurl >= 7.66' libcurl4-openssl-dev libcurl-devel
	missing_module 'openssl >= 3' libssl-dev openssl-devel
	missing_module liblz4 liblz4-dev lz4-devel
	missing_module libzstd libzstd-dev libzstd-devel
	# The server's headers include these.
	if server_has USE_ICU; then missing_module icu-uc libicu-dev libicu-devel; fi
	if server_has ENABLE_GSS; then missing_module krb5-gssapi libkrb5-dev krb5-devel; fi
	# quantadb_join() verifies its peer in an OpenSSL callback.
	if [[ $(curl-config --ssl-backends 2>/dev/null) == GnuTLS* ]]; then
		echo 'libcurl built with OpenSSL|libcurl4-openssl-dev|libcurl-devel'
	fi
}

missing_server() {	# major version, for the package names
	local config
	config=$(scripts/pg_config.sh)
	[ -x "$("$config" --bindir 2>/dev/null)/postgres" ] ||
		echo "PostgreSQL server ($config)|postgresql-$1|postgresql$1-server"
	[ -f "$("$config" --includedir-server 2>/dev/null)/postgres.h" ] && [ -f "$("$config" --pgxs)" ] ||
		echo "PostgreSQL headers and PGXS ($config)|postgresql-server-dev-$1|postgresql$1-devel redhat-rpm-config"
}

missing_autotools() {
	missing_program autoreconf autoconf autoconf
	missing_program automake automake automake
	missing_program libtoolize libtool libtool
}

# Rows for all that is needed before libraft can be built.
missing_rows() {	# major version of the server
	missing_libraries
	missing_server "$1"
	[ -z "${RAFT_SOURCE:-}" ] || missing_autotools
}

debian_names() { cut -d '|' -f 2 | tr ' ' '\n'; }

# The major version whose Debian packages provide the chosen pg_config.  Prints nothing if
# that belongs to another installation, which no package would complete.
debian_major() {
	local config bindir
	config=$(scripts/pg_config.sh)
	bindir=$("$config" --bindir 2>/dev/null) || bindir=$config
	case $bindir in
	/usr/lib/postgresql/*) cut -d / -f 5 <<<"$bindir" ;;
	pg_config | /usr/bin/pg_config) apt-cache depends postgresql | sed -nE 's/^ *Depends: postgresql-([0-9]+)$/\1/p' ;;
	esac
}

# Set raft_cflags and raft_libs if a program can be linked with these flags.
try_raft() {	# compiler flags, linker flags
	local flags
	read -r -a flags <<<"$1 $2"
	raft_error=$("${cc[@]}" -o /dev/null -x c - -x none "${flags[@]}" 2>&1 <<-END
		#include <raft.h>
		#if RAFT_VERSION_MAJOR == 0 && RAFT_VERSION_MINOR < ${raft_version#0.}
		#error "libraft is older than $raft_version"
		#endif
		int main(void) { return raft_strerror(0) == 0; }
	END
	) || return 1
	raft_cflags=$1 raft_libs=$2
}

# The symbols of the archive stay private to quantadb.so.
try_built_raft() { try_raft -Ibuild/deps/include 'build/deps/lib/libraft.a -Wl,--exclude-libs,libraft.a'; }

previous() { sed -n "s/^$1 = //p" build/deps.mk; }

find_raft() {
	if [ -f build/deps.mk ] && try_raft "$(previous RAFT_CFLAGS)" "$(previous RAFT_LIBS)"; then
		return
	elif "$pkg_config" --atleast-version=$raft_version raft 2>/dev/null; then
		raft_cflags=$("$pkg_config" --cflags raft) raft_libs=$("$pkg_config" --libs raft)
	else
		try_built_raft
	fi
}

raft_is_given() { [ -n "${RAFT_SOURCE:-}${RAFT_CFLAGS:-}${RAFT_LIBS:-}" ]; }

# libraft's package if it is recent enough; otherwise the tools to build its source package.
raft_packages() {
	local candidate
	candidate=$(LC_ALL=C apt-cache policy libraft-dev | sed -nE 's/^ *Candidate: ([0-9].*)/\1/p')
	if [ -n "$candidate" ] && dpkg --compare-versions "$candidate" ge $raft_version; then
		echo libraft-dev
	else
		missing_autotools | debian_names
		printf '%s\n' dpkg-dev ca-certificates
	fi
}

not_installed() {	# packages
	[ $# -gt 0 ] || return 0
	# dpkg-query fails for a package that it has never seen, which is then printed.
	comm -23 <(printf '%s\n' "$@" | sort -u) \
		<(dpkg-query -W -f '${db:Status-Status} ${Package}\n' "$@" 2>/dev/null | sed -n 's/^installed //p' | sort -u)
}

install_missing() {	# additional packages
	local packages major server raft=
	server=$(missing_server NN)
	raft_is_given || find_raft || raft=missing
	mapfile -t packages < <(missing_rows NN | grep -v ^PostgreSQL | debian_names)
	mapfile -t packages < <(not_installed "${packages[@]}" "$@")
	[ -n "${packages[*]}$server$raft" ] || return 0

	say "some dependencies are missing; looking for them with apt"
	scripts/apt.sh lists || return
	if [ -n "$server" ] && major=$(debian_major) && [ -n "$major" ]; then
		mapfile -t -O ${#packages[@]} packages < <(missing_server "$major" | debian_names)
	fi
	[ -z "$raft" ] || mapfile -t -O ${#packages[@]} packages < <(raft_packages)
	mapfile -t packages < <(not_installed "${packages[@]}")
	[ ${#packages[@]} = 0 ] || scripts/apt.sh install "${packages[@]}"
}

report_missing() {
	local major rows name debian rhel
	major=$("$(scripts/pg_config.sh)" --version 2>/dev/null | sed -nE 's/^PostgreSQL ([0-9]+).*/\1/p') || major=
	rows=$(missing_rows "${major:-NN}")
	[ -n "$rows" ] || return 0
	while IFS='|' read -r name debian rhel; do
		say "could not find $name"
		printf '      Debian, Ubuntu: %s\n      RHEL:           %s\n' "$debian" "$rhel"
	done <<<"$rows" >&2
	die "install these packages, or set PG_CONFIG and PKG_CONFIG_PATH; see docs/deploy/install.md"
}

report_missing_raft() {
	cat >&2 <<-END
		deps: could not find libraft >= $raft_version
		      Debian 13 and later: libraft-dev
		      Ubuntu:              libraft-dev, if its version is $raft_version or later
		      RHEL:                no package; use RAFT_SOURCE
	END
	die "run make with RAFT_SOURCE=DIRECTORY, or with RAFT_CFLAGS and RAFT_LIBS; see docs/deploy/install.md"
}

choose_raft() {
	if [ -n "${RAFT_SOURCE:-}" ]; then
		scripts/libraft.sh build "$RAFT_SOURCE"
		try_built_raft || die "cannot use the libraft in \"$RAFT_SOURCE\":"$'\n'"$raft_error"
	elif raft_is_given; then
		try_raft "${RAFT_CFLAGS:-}" "${RAFT_LIBS:--lraft}" ||
			die "cannot use the libraft that RAFT_CFLAGS and RAFT_LIBS specify:"$'\n'"$raft_error"
	elif ! find_raft; then
		if ! have_apt || ! scripts/libraft.sh fetch; then report_missing_raft; fi
		scripts/libraft.sh build build/raft/raft-*/
		try_built_raft || die "cannot use the libraft from Debian's source package:"$'\n'"$raft_error"
	fi
}

# One run at a time in this checkout.  Daemons that apt starts must not inherit the lock.
mkdir -p build
exec 9<build
flock 9

installed=true
if have_apt; then
	install_missing "$@" 9<&- || installed=false
elif [ $# -gt 0 ]; then
	say "apt is not available, so these packages were not checked: $*"
fi
report_missing
$installed || die "could not install the missing packages"
choose_raft
printf 'RAFT_CFLAGS = %s\nRAFT_LIBS = %s\n' "$raft_cflags" "$raft_libs" >build/deps.mk.new
mv -f build/deps.mk.new build/deps.mk
