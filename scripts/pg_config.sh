#!/bin/sh
#
# pg_config.sh
#	Prints the pg_config of the server that all here is built for, tested on and shown
#	with: PG_CONFIG where that is set; else that of the newest supported server whose
#	development files are installed; else that of the newest installed one, to which
#	deps.sh brings them; else whatever "pg_config" is.
#
if [ -n "${PG_CONFIG:-}" ]; then
	echo "$PG_CONFIG"
	exit
fi
installed=
for version in 19 18 17 16 15; do
	found=/usr/lib/postgresql/$version/bin/pg_config
	# The makefiles alone prove nothing: they come with Debian's package of the client.
	[ -x "${found%/*}/postgres" ] || continue
	if [ -f "$("$found" --includedir-server)/postgres.h" ]; then
		echo "$found"
		exit
	fi
	[ -n "$installed" ] || installed=$found
done
echo "${installed:-pg_config}"
