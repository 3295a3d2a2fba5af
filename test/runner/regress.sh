#!/usr/bin/env bash
#
# regress.sh
#	Runs the SQL regression test on a temporary server of PG_BINDIR, and prints TAP lines.
#
set -uo pipefail
pg_regress=$(dirname "$("$PG_BINDIR/pg_config" --pgxs)")/../test/regress/pg_regress

# Before PostgreSQL 16, pg_regress prints "test basic ... ok".
"$pg_regress" --inputdir=test --outputdir="$TMPDIR" --bindir="$PG_BINDIR" --temp-instance="$TMPDIR/instance" \
	--temp-config=test/quantadb.conf --dbname=contrib_regression basic |
	sed -E 's/^test +([a-z_0-9]+) +\.\.\. ok.*/ok - regress \1/; s/^test +([a-z_0-9]+) +\.\.\. FAILED.*/not ok - regress \1/' && exit 0
[ ! -f "$TMPDIR/regression.diffs" ] || cat "$TMPDIR/regression.diffs"
exit 1
