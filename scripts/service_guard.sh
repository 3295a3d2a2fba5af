#!/bin/sh
#
# service_guard.sh
#	Stand in for invoke-rc.d and deb-systemd-invoke while apt.sh installs packages.
#
# Requests for PostgreSQL and keepalived are skipped, and all others are passed on.  apt.sh puts
# copies under both names into the first directory of the package scripts' PATH.  Unlike a
# policy-rc.d file, that affects no other process and leaves nothing behind after a crash.
#
case " $* " in
*" postgresql"* | *" keepalived"*)
	echo "deps: skipping \"${0##*/} $*\"" >&2
	exit 0
	;;
esac
PATH=${PATH#*"${0%/*}":}
exec "${0##*/}" "$@"
