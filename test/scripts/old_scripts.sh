#!/usr/bin/env bash
#
# old_scripts.sh PG_CONFIG
#	Adds the first install script of each extension to that installation, so that tests can create the
#	versions of earlier releases.  Does nothing if the history is not available; those tests are then skipped.
#
# QUANTADB_HISTORY names the repository if this tree is not in one.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
directory=$("$1" --sharedir)/extension
[ -z "${QUANTADB_HISTORY:-}" ] || export GIT_DIR=$QUANTADB_HISTORY
git cat-file -e 'd12b2811^{commit}' 2>/dev/null || exit 0
umask 022

# The library lacks two functions that only these scripts name.  The next update replaces both in the same way.
for script in quantadb/released/quantadb--0.1.0.sql multimaster/released/quantadb_multimaster--0.3.0.sql; do
	git show "d12b2811:sql/$script" |
		sed -e "s/'qdb_sql_promote'/'qdb_sql_promote_node'/" -e "s/'qdb_sql_raise_level'/'qdb_sql_raise_level_0_4'/" \
			>"$directory/${script##*/}"
done
