#!/usr/bin/env bash
#
# stage.sh DIRECTORY [TREE]
#	Copies the PostgreSQL installation into DIRECTORY, installs the extension that is built
#	in TREE (default: this checkout) into the copy, and prints the copy's pg_config.
#
# PostgreSQL finds its libraries and shared files relative to its programs, so a copy that
# keeps the directory layout is a complete installation.  The original is only read.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
stage=$1
tree=${2:-.}
pg_config=$(scripts/pg_config.sh)
umask 022

for option in --bindir --pkglibdir --sharedir; do
	directory=$("$pg_config" "$option")
	mkdir -p "$stage$directory"
	# Symbolic links are followed, so that nothing is installed through one.
	tar -c -h -C "$directory" --exclude='quantadb*' --exclude=bitcode --exclude=man --ignore-failed-read . |
		tar -x --no-same-owner -C "$stage$directory"
done
for option in --includedir-server --localedir; do
	directory=$("$pg_config" "$option")
	if [ -d "$directory" ] && [ ! -e "$stage$directory" ]; then
		mkdir -p "$stage${directory%/*}"
		ln -s "$directory" "$stage$directory"
	fi
done
"${MAKE:-make}" -s -C "$tree" PG_CONFIG="$pg_config" DESTDIR="$stage" install >&2

staged=$stage$("$pg_config" --bindir)/pg_config
if [ ! -f "$("$staged" --pkglibdir)/quantadb.so" ] || [[ $("$staged" --pkglibdir) != "$stage"/* ]]; then
	echo "stage: the PostgreSQL installation of $pg_config cannot be relocated" >&2
	exit 1
fi
echo "$staged"
