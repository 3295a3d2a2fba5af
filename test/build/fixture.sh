# shellcheck shell=bash
#
# fixture.sh
#	A mock machine in the directory $T, for run.sh.
#
# The Makefile and scripts/ are the real ones, and so are make, cc, pkg-config and apt's
# resolver.  The libraries, PGXS and PostgreSQL 99 are mocks.  apt has a private root and
# only ever simulates.
#

script() {	# path; the body is on standard input
	{ echo '#!/bin/bash'; cat; } >"$1"
	chmod +x "$1"
}

module() {	# name, version, compiler flags, linker flags
	printf 'Name: %s\nDescription: mock\nVersion: %s\nCflags: %s\nLibs: %s\n' "$1" "$2" "${3:-}" "${4:-}" >"$T/m/pc/$1.pc"
}

# A libraft that is its own source directory and its own installation.
mock_raft() {	# directory, minor version
	mkdir -p "$1/include" "$1/src"
	printf '#define RAFT_VERSION_MAJOR 0\n#define RAFT_VERSION_MINOR %s\nconst char *raft_strerror(int);\n' "$2" >"$1/include/raft.h"
	echo 'const char *raft_strerror(int code) { return ""; }' >"$1/src/raft.c"
	(cd "$1" && cc -c src/raft.c && ar rcs libraft.a raft.o)
	touch "$1/configure.ac"
	script "$1/configure" </dev/null
	printf 'clean:\nlibraft.la:\n\tmkdir .libs && cp libraft.a .libs\n' >"$1/Makefile"
}

# What all checks share: $T/tools has the system's programs except those of apt and dpkg.
create_fixture() {
	mkdir "$T/tools"
	ln -s /usr/bin/* "$T/tools"
	rm -f "$T"/tools/{apt*,dpkg*,sudo,curl-config,autoreconf,automake,libtoolize}
	script "$T/tools/sudo" <<<'exec "$@"'
	for program in autoreconf automake libtoolize; do script "$T/tools/$program" </dev/null; done
	mock_raft "$T/raft" 22
	mock_raft "$T/old-raft" 18
}

# A machine without apt, in $T/m, on which every dependency is present.
new_machine() {
	local name
	rm -rf "$T/m"
	mkdir -p "$T"/m/{bin,pc,tree,pg/bin,pg/include,pg/lib,pg/share/extension}
	cp -R Makefile quantadb.control scripts "$T/m/tree"
	for name in libmicrohttpd gnutls libcurl openssl liblz4 libzstd icu-uc krb5-gssapi; do module $name 99; done
	module raft 0.22.1 "-I$T/raft/include" "-L$T/raft -lraft"
	script "$T/m/pg/bin/postgres" </dev/null
	touch "$T/m/pg/include/postgres.h"
	# shellcheck disable=SC2016 # variables of make
	printf 'all install:\n\t@echo "compile $(PG_CPPFLAGS) $(PG_CFLAGS) $(SHLIB_LINK)"\n' >"$T/m/pg/pgxs.mk"
	# Without its headers, the server claims to be Debian's.
	script "$T/m/pg/bin/pg_config" <<-END
		case \$1 in
		--bindir) [ -f $T/m/pg/include/postgres.h ] && echo $T/m/pg/bin || echo /usr/lib/postgresql/99/bin ;;
		--includedir-server) echo $T/m/pg/include ;;
		--pkglibdir) echo $T/m/pg/lib ;;
		--sharedir) echo $T/m/pg/share ;;
		--pgxs) echo $T/m/pg/pgxs.mk ;;
		--version) echo PostgreSQL 99.1 ;;
		esac
	END
}

# Run a command in the machine's checkout.  Its output goes to $T/m/out.
on_machine() {
	(cd "$T/m/tree" && env -i PATH="$T/m/bin:$T/tools" PKG_CONFIG_LIBDIR="$T/m/pc" PG_CONFIG="$T/m/pg/bin/pg_config" \
		APT_CONFIG="$T/m/apt.conf" DPKG_ADMINDIR="$T/m/dpkg" timeout 60 "$@") >"$T/m/out" 2>&1 </dev/null
}

# Package managers that only record that they were called, in $T/m/calls.
add_tripwires() {
	local program
	for program in apt apt-get apt-cache dpkg dpkg-query dnf yum; do
		script "$T/m/bin/$program" <<<"echo $program \"\$*\" >>$T/m/calls; exit 1"
	done
}

package() {	# name, version, more fields
	printf 'Package: %s\nVersion: %s\nArchitecture: all\nSource: postgresql-99\nMaintainer: mock\nDescription: mock\n' "$1" "$2"
	printf '%s\n' "${@:3}" ''
}

offer() {	# name, version, more fields
	package "$@" "Filename: $1_$2.deb" 'Size: 1' >>"$T/m/mirror/Packages"
}

# Turn the machine into a Debian system with PostgreSQL 99.1, without headers and with empty
# package lists.  Its mirror has 99.2.
#
# An installation appends its plan to $T/m/installed.  It then restarts two services as
# package scripts would, and those that are not stopped on the way arrive in $T/m/services.
add_apt() {	# more fields of the headers' package
	local program
	mkdir -p "$T"/m/{mirror,service,dpkg/{info,updates},apt/{etc/apt/{apt.conf.d,preferences.d},var/{lib/apt/lists,cache/apt/archives}/partial}}
	rm "$T/m/pg/include/postgres.h"
	touch "$T"/m/{calls,installed,services}
	printf 'Dir "%s";\nDir::State::status "%s";\nAPT::Sandbox::User "%s";\n' "$T/m/apt" "$T/m/dpkg/status" "$(id -un)" >"$T/m/apt.conf"
	echo "deb [trusted=yes] copy:$T/m/mirror ./" >"$T/m/apt/etc/apt/sources.list"
	{
		package postgresql-99 99.1 'Status: install ok installed'
		package libpq5 99.1 'Status: install ok installed'
	} >"$T/m/dpkg/status"
	echo "$T/m/pg/bin/postgres" >"$T/m/dpkg/info/postgresql-99.list"
	offer postgresql-99 99.2
	offer libpq5 99.2
	offer postgresql-server-dev-99 99.2 "$@"
	ln -s /usr/bin/{apt-cache,dpkg,dpkg-query} "$T/m/bin"
	for program in invoke-rc.d deb-systemd-invoke; do
		script "$T/m/service/$program" <<<"echo \"\$*\" >>$T/m/services"
	done
	script "$T/m/bin/apt-get" <<-END
		echo "\$*" >>$T/m/calls
		[[ " \$* " == *" install "* && " \$* " != *" -s "* ]] || exec /usr/bin/apt-get "\$@"
		/usr/bin/apt-get -s "\$@" >>$T/m/installed || exit
		touch $T/m/pg/include/postgres.h
		[ -n "\$NEEDRESTART_SUSPEND" ] || echo "needrestart postgresql" >>$T/m/services
		PATH=\$(grep -oP 'DPkg::Path=\K${T}[^:]*' <<<"\$*"):$T/m/service
		invoke-rc.d postgresql restart
		deb-systemd-invoke stop 'postgresql@99-*'
		invoke-rc.d cron restart
	END
}

# Processes of the fixture are listed in $T/pids, and ended by stop_processes.
start_server() {
	cp /usr/bin/bash "$T/m/pg/bin/postgres"
	mkfifo "$T/m/started" "$T/m/idle"
	"$T/m/pg/bin/postgres" -c "echo >$T/m/started; read -r -t 300 <>$T/m/idle" >/dev/null 2>&1 &
	echo $! >>"$T/pids"
	disown
	read -r <"$T/m/started"
}

stop_processes() {
	[ -f "$T/pids" ] || return 0
	xargs kill <"$T/pids"
	rm "$T/pids"
}
