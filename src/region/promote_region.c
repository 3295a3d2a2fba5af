/*-------------------------------------------------------------------------
 *
 * promote_region.c
 *		quantadb_promote_region(), which waits for region/swap.c.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "fmgr.h"

#include "api/sql.h"
#include "core/state/input.h"

PG_FUNCTION_INFO_V1(qdb_sql_promote_region);

Datum
qdb_sql_promote_region(PG_FUNCTION_ARGS)
{
	QdbRequest *request = palloc0(sizeof(QdbRequest));

	qdb_refuse_in_block("quantadb_promote_region()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	if (!qdb_read_word(qdb_utf8_argument(PG_GETARG_TEXT_PP(0)), request->args.swap.region, QDB_NAME_SIZE) ||
		request->args.swap.region[0] == '\0')
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("invalid region name"),
				 errdetail("A region name must be 1 to %d bytes long.", QDB_NAME_SIZE - 1),
				 errhint("The regions are listed in the view quantadb_regions.")));
	request->kind = QDB_REQ_SWAP;
	qdb_stop_holding_replay(fcinfo);
	qdb_run_request(request, QDB_SWAP_REQUEST_MS, "promote the region");
	if (request->message[0] != '\0')
		ereport(WARNING,
				(errmsg("%s", request->message),
				 errdetail("This server was the primary, and now restarts as a standby."),
				 errhint("Before you stop the nodes of this region, repeat the call. It returns when the swap has ended.")));
	PG_RETURN_INT64((int64) request->answer);
}
