#!/usr/bin/env bash
#
# omitted.sh [FEATURE...]
#	Prints the C source that a build without these features needs besides src/omitted.c: their names, and a
#	replacement for each of their SQL functions that raises an error.
#
set -euo pipefail
cd "$(dirname "$0")/.."

cat <<END
#include "postgres.h"
#include "fmgr.h"
#include "base/feature.h"

const char qdb_omitted_features[] = "${*:-none}";

#define REFUSE(feature) \\
	ereport(ERROR, \\
			(errcode(ERRCODE_FEATURE_NOT_SUPPORTED), \\
			 errmsg("QuantaDB was built without \\"%s\\"", feature), \\
			 errhint("Install a build that has this feature, and restart the server.")))
END

for feature in "$@"; do
	sed -n 's/^PG_FUNCTION_INFO_V1(\(.*\));.*/\1/p' "src/$feature"/*.c | while read -r name; do
		# CREATE FUNCTION calls pg_finfo.  An error there refuses the extension quantadb_multimaster, whose event
		# triggers would refuse all later DDL.  The other functions belong to quantadb, and must be created.
		if [ "$feature" = multimaster ]; then
			echo "extern PGDLLEXPORT Datum $name(PG_FUNCTION_ARGS);"
			echo "extern PGDLLEXPORT const Pg_finfo_record *pg_finfo_$name(void);"
			echo "const Pg_finfo_record *pg_finfo_$name(void) { REFUSE(\"$feature\"); }"
		else
			echo "PG_FUNCTION_INFO_V1($name);"
		fi
		echo "Datum $name(PG_FUNCTION_ARGS) { REFUSE(\"$feature\"); }"
	done
done
