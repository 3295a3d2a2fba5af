#!/bin/sh
#
# pg_config.sh
#	Print the pg_config of the server to build for.
#
# The first of these is chosen:
#	1. PG_CONFIG
#	2. the newest supported server in Debian's or PGDG's RPM layout that has its headers
#	3. the newest such server without headers, which deps.sh then installs or asks for
#	4. "pg_config", to be found in PATH
#
if [ -n "${PG_CONFIG:-}" ]; then
	echo "$PG_CONFIG"
	exit
fi
installed=
for version in 19 18 17 16 15; do
	for bindir in /usr/lib/postgresql/$version/bin /usr/pgsql-$version/bin; do
		# pg_config alone proves nothing: it comes with the client's package.
		[ -x "$bindir/postgres" ] || continue
		if [ -x "$bindir/pg_config" ] && [ -f "$("$bindir/pg_config" --includedir-server)/postgres.h" ]; then
			echo "$bindir/pg_config"
			exit
		fi
		[ -n "$installed" ] || installed=$bindir/pg_config
	done
done
echo "${installed:-pg_config}"
