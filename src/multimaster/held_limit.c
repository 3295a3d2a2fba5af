/*-------------------------------------------------------------------------
 *
 * held_limit.c
 *		Limit the size of the changes that are held for a peer.
 *
 * At the limit, the apply worker fails instead of confirming the transaction.
 * The peer's changes then stay in its WAL, where the limits on a slot apply.
 *
 * Process: apply workers.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/detoast.h"
#include "catalog/pg_type.h"
#include "utils/builtins.h"

#include "multimaster/engine.h"
#include "multimaster/peers.h"

/* As in quantadb_mm.held_bytes(). */
#define OVERHEAD_BYTES		200

static QdbStatement size_query = {"SELECT quantadb_mm.held_bytes($1)", 1, (const Oid[]) {TEXTOID}};

/* Only this process adds changes of its peer, so the true size is at most this.  It is -1 until it is measured. */
static int64 upper_bound = -1;

void
qdb_check_held_size(Datum peer)
{
	int64		limit = qdb_max_held_kb * INT64CONST(1024);
	bool		isnull;

	if ((upper_bound >= 0 && upper_bound < limit) || !qdb_extension_has_upkeep())
		return;
	SPI_connect();
	qdb_run_internal(&size_query, &peer, NULL);
	upper_bound = DatumGetInt64(SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &isnull));
	SPI_finish();
	if (upper_bound >= limit)
		ereport(ERROR,
				(errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED),
				 errmsg("held changes of peer \"%s\" have reached \"%s\"",
						TextDatumGetCString(peer), "quantadb.max_held_size"),
				 errhint("Remove the cause that held_error in quantadb_peers shows, or increase the limit.")));
}

void
qdb_count_held_change(Datum data, bool isnull)
{
	if (upper_bound >= 0)
		upper_bound += OVERHEAD_BYTES + (isnull ? 0 : toast_raw_datum_size(data));
}
