#!/usr/bin/env bash
#
# quantadb-secret FILE...
#	Writes 192 random bits, as one line of text, into each of these files that does not exist yet.
#
set -euo pipefail
[ $# != 0 ] || { echo "usage: quantadb-secret FILE..." >&2; exit 2; }
for file in "$@"; do
	[ ! -e "$file" ] || continue
	# The file appears with its contents or not at all, and only its owner can read it.
	new=$(mktemp "$file.XXXXXX")
	head -c 24 /dev/urandom | basenc --base16 >"$new"
	sync "$new"
	mv "$new" "$file"
	sync "$(dirname "$file")"
	echo "created $file"
done
