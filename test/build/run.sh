#!/usr/bin/env bash
#
# run.sh
#	Test the Makefile and scripts/ on mock machines (fixture.sh).  Prints TAP lines.
#
# Needs Debian, make, cc and pkg-config.  Does not compile the extension, and changes nothing
# outside a temporary directory.
#
# shellcheck disable=SC2317,SC2329 # the checks are called through check()
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
T=$(mktemp -d) || exit 1
# shellcheck source=/dev/null
. test/build/fixture.sh
trap 'stop_processes; rm -rf "$T"' EXIT
failed=0

# Run a function on a new machine.  Its first failing command fails the check.
check() {	# function, description
	local status
	new_machine
	(set -eE; trap 'echo "failed: $BASH_COMMAND"' ERR; "$1") >"$T/log" 2>&1
	status=$?
	stop_processes
	if [ $status = 0 ]; then
		echo "ok - build: $2"
	else
		echo "not ok - build: $2"
		sed 's/^/#   /' "$T/log" "$T/m/out"
		failed=1
	fi
}

fails() { ! "$@"; }
printed() { grep -qE -- "$1" "$T/m/out"; }
installed() { grep -q "^Inst $1" "$T/m/installed"; }
updates() { [ "$(grep -c ' update$' "$T/m/calls")" = "$1" ]; }

no_package_manager() {
	add_tripwires
	on_machine make
	printed "^compile .*-I$T/raft/include"
	on_machine make install
	on_machine make deps
	fails test -e "$T/m/calls"
}

dry_run() {
	add_tripwires
	rm "$T/m/pc/gnutls.pc"
	on_machine make -n all demo
	printed 'demo.sh start'
	fails test -e "$T/m/calls"
}

without_apt() {
	on_machine scripts/deps.sh jq
	printed 'not checked: jq$'
	grep -q "^RAFT_LIBS = -L$T/raft -lraft" "$T/m/tree/build/deps.mk"
}

missing_library() {
	local name
	for name in libmicrohttpd gnutls libcurl openssl liblz4 libzstd icu-uc krb5-gssapi raft; do
		mv "$T/m/pc/$name.pc" "$T/m"
		fails on_machine make
		printed "could not find (lib)?$name"
		printed 'Debian.*: +lib.*-dev'
		printed 'Ubuntu: +lib.*-dev'
		printed 'RHEL: +(.*-devel|no package)'
		mv "$T/m/$name.pc" "$T/m/pc"
	done
}

unsuitable_library() {
	module openssl 1.1.1
	fails on_machine make
	printed 'could not find openssl >= 3'
	module openssl 3.0.0
	script "$T/m/bin/curl-config" <<<'echo GnuTLS'
	fails on_machine make
	printed 'could not find libcurl built with OpenSSL'
}

missing_headers() {
	on_machine make
	rm "$T/m/pg/include/postgres.h"
	fails on_machine make
	printed 'Debian, Ubuntu: +postgresql-server-dev-99$'
	printed 'RHEL: +postgresql99-devel'
}

raft_flags() {
	local flags=("RAFT_CFLAGS=-I$T/raft/include -DGIVEN" "RAFT_LIBS=$T/raft/libraft.a")
	local expected="^compile .*-DGIVEN .* $T/raft/libraft.a"
	on_machine make
	on_machine make "${flags[@]}"
	on_machine make deps
	on_machine make install
	printed "$expected"
	rm -r "$T/m/tree/build"
	on_machine make
	on_machine env "${flags[@]}" make
	printed "$expected"
}

old_raft() {
	fails on_machine make RAFT_CFLAGS="-I$T/old-raft/include" RAFT_LIBS="$T/old-raft/libraft.a"
	printed 'libraft is older than 0.22'
}

raft_source() {
	on_machine make RAFT_SOURCE="$T/raft"
	printed '^compile .*-Ibuild/deps/include .* build/deps/lib/libraft.a'
	fails test -e "$T/raft/.libs"
	on_machine make install RAFT_SOURCE="$T/raft"
	fails printed 'building libraft'
	fails on_machine make RAFT_SOURCE="$T/m/pg"
	printed 'is not a source directory of libraft'
}

werror() {
	on_machine make
	fails printed -Werror
	on_machine make WERROR=1
	printed -Werror
}

headers_alone() {
	add_apt 'Depends: libpq5 (= 99.2)'
	start_server
	on_machine make
	printed '^deps: installing postgresql-server-dev-99$'
	printed ^compile
	installed postgresql-server-dev-99
	fails installed 'postgresql-99 '
}

matching_headers() {
	add_apt 'Depends: postgresql-99 (= 99.2)'
	offer postgresql-server-dev-99 99.1 'Depends: postgresql-99 (= 99.1)'
	start_server
	on_machine make
	installed 'postgresql-server-dev-99 (99.1'
	fails installed 'postgresql-99 '
}

running_server() {
	add_apt 'Depends: postgresql-99 (= 99.2)'
	start_server
	fails on_machine make
	printed "would upgrade postgresql-99, which is running \(PID $(cat "$T/pids")\)"
	printed 'Upgrade postgresql-99 yourself'
	fails test -s "$T/m/installed"
}

stopped_server() {
	add_apt 'Depends: postgresql-99 (= 99.2)'
	on_machine make
	printed ^compile
	installed 'postgresql-99 \[99.1\] (99.2'
}

no_removal() {
	add_apt 'Conflicts: postgresql-99'
	fails on_machine make
	printed 'remove is disabled'
	fails grep -q ^Remv "$T/m/installed"
}

no_restart() {
	add_apt
	on_machine make
	[ "$(cat "$T/m/services")" = 'cron restart' ]
}

unusable_guard() {
	add_apt
	mv "$T/m/tree" "$T/m/a:b"
	mkdir "$T/m/tree"
	fails on_machine "$T/m/a:b/scripts/deps.sh"
	printed 'root cannot run programs from'
	fails test -s "$T/m/installed"
}

few_updates() {
	add_apt
	offer first 1
	on_machine make
	updates 1
	on_machine scripts/deps.sh first
	updates 1
	offer second 1
	on_machine scripts/deps.sh second
	updates 2
	installed second
}

# In place of the servers, the mock of runuser leaves one process behind.  The descriptors that it
# inherits are listed by ls, which adds one of its own: a program that is still starting has others open.
parallel_demo() {
	script "$T/m/bin/id" <<<'echo 0'
	script "$T/m/bin/chown" </dev/null
	script "$T/m/bin/runuser" <<-END
		[[ \$* == *"demo.sh run"* ]] || exit 0
		ls -m /proc/self/fd >$T/m/descriptors
		sleep 300 </dev/null >/dev/null 2>&1 &
		echo \$! >>$T/pids
	END
	# Like the real ones, this pg_config answers for the place to which it is copied, and PGXS heeds DESTDIR.
	sed -i "s|$T/m/pg|\${0%/bin/*}|g" "$T/m/pg/bin/pg_config"
	printf 'install: library\nlibrary:\n\ttouch %s\n' "\$(DESTDIR)$T/m/pg/lib/quantadb.so" >>"$T/m/pg/pgxs.mk"
	install -D test/runner/stage.sh "$T/m/tree/test/runner/stage.sh"
	on_machine make -j2 demo
	[ "$(cat "$T/m/descriptors")" = '0, 1, 2, 3' ]
	fails test -e "$T/m/pg/lib/quantadb.so"
	[ -f "$T/m/tree/demo/bin/../lib/quantadb.so" ]
}

spec_version() {
	local version
	version=$(sed -nE "s/^default_version = '(.*)'/\1/p" quantadb.control)
	on_machine grep -x "Version:\s*${version:?}" "$PWD/packaging/rpm/quantadb.spec"
}

create_fixture
check no_package_manager 'no package manager is called if everything is present'
check dry_run 'make -n installs nothing'
check without_apt 'additional packages are not an error without apt'
check missing_library 'a missing library is reported with its Debian, Ubuntu and RHEL packages'
check unsuitable_library 'OpenSSL 1.1 and a libcurl for GnuTLS are refused'
check missing_headers 'missing server headers are reported with their packages'
check raft_flags 'RAFT_CFLAGS and RAFT_LIBS are used and remembered'
check old_raft 'a libraft before 0.22 is refused'
check raft_source 'RAFT_SOURCE is built once, outside its directory'
check werror 'warnings are errors only with WERROR=1'
check headers_alone 'installing the headers does not upgrade the server'
check matching_headers 'the headers of the installed minor release are preferred'
check running_server 'an unavoidable upgrade of a running server is refused with a hint'
check stopped_server 'a stopped server that is one minor release behind is upgraded unattended'
check no_removal 'the server is never removed'
check no_restart 'package scripts and needrestart cannot restart the server'
check unusable_guard 'nothing is installed if package scripts could not be kept from the service'
check few_updates 'the package lists are updated only if they are empty or outdated'
check parallel_demo 'make -j2 demo returns, and installs only into a copy of the server of PG_CONFIG'
check spec_version 'the RPM spec has the version of quantadb.control'
exit $failed
