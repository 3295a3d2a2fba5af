/*-------------------------------------------------------------------------
 *
 * shard_split.c
 *		End a shard split that cannot complete.
 *
 * A split by logical replication keeps its routing table in the shared memory of the source's primary, so no
 * later primary can decode its slot.  The link hides that change from Citus, which would block writes to the
 * shard and wait for two hours.  It alternately asks the source for its WAL position and polls the targets
 * until they have reached it, so both must be able to raise the error.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/distributed.h"

#include "access/xlog.h"
#include "catalog/pg_type.h"
#include "executor/spi.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"

#include "shards/backend.h"

/* A subscription that has lost its connection tries again after wal_retrieve_retry_interval. */
#define SILENCE_MS		10000

#define POLL			"FROM pg_stat_subscription WHERE subname IN ('citus_shard_split_subscription_"

#define PUBLICATIONS	"SELECT 1 FROM pg_catalog.pg_publication WHERE pg_catalog.starts_with(pubname, 'citus_shard_split_publication_')"

/* Identifies the apply workers of the subscriptions that a query names.  NULL unless all of them run. */
#define RECEIVERS		"SELECT CASE WHEN pg_catalog.bool_and(pid IS NOT NULL) THEN pg_catalog.sum(pid) END " \
	"FROM pg_catalog.pg_stat_subscription WHERE pg_catalog.strpos($1, pg_catalog.quote_literal(subname)) OPERATOR(pg_catalog.>) 0"

#define SPLIT_HINT		"Start the split again. The shard is unchanged."

static bool has_published = false;

void
qdb_note_publication(void)
{
	has_published = true;
}

/* Citus creates the publications and asks for the position in one session. */
void
qdb_check_split_source(void)
{
	if (has_published || !qdb_route_hello->resumes)
		return;
	SPI_connect();
	if (SPI_execute(PUBLICATIONS, true, 1) != SPI_OK_SELECT)
		elog(ERROR, "could not list the publications of shard splits");
	if (SPI_processed > 0)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("cannot continue a shard split because its session on the source has moved to another server"),
				 errhint(SPLIT_HINT)));
	SPI_finish();
}

static int64
receivers_of(const char *text)
{
	Oid			type = TEXTOID;
	Datum		argument = CStringGetTextDatum(text);
	Datum		value;
	bool		null;
	int64		receivers;

	SPI_connect();
	if (SPI_execute_with_args(RECEIVERS, 1, &type, &argument, NULL, true, 1) != SPI_OK_SELECT || SPI_processed != 1)
		elog(ERROR, "could not examine the subscriptions of a shard split");
	value = SPI_getbinval(SPI_tuptable->vals[0], SPI_tuptable->tupdesc, 1, &null);
	receivers = null ? 0 : DatumGetInt64(value);
	SPI_finish();
	return receivers;
}

/* Citus polls once a second.  An apply worker that fails at its first change does not last from one poll to the next. */
void
qdb_check_split_target(void)
{
	static int64 last_receivers = 0;
	static int64 last_poll_us = 0;
	static int64 working_us = 0;
	static bool checking = false;
	int64		limit_us = (SILENCE_MS + 2 * (int64) wal_retrieve_retry_interval) * 1000;
	int64		now_us;
	int64		receivers;

	if (checking || debug_query_string == NULL || strstr(debug_query_string, POLL) == NULL)
		return;
	checking = true;
	PG_TRY();
	{
		receivers = receivers_of(debug_query_string);
	}
	PG_FINALLY();
	{
		checking = false;
	}
	PG_END_TRY();
	now_us = qdb_now_us();
	if ((receivers != 0 && receivers == last_receivers) || now_us - last_poll_us > limit_us)
		working_us = now_us;
	last_receivers = receivers;
	last_poll_us = now_us;
	if (now_us - working_us > limit_us)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("cannot continue a shard split because its subscription does not receive changes"),
				 errdetail("The source may have a new primary. The server logs of both groups show the cause."),
				 errhint(SPLIT_HINT)));
}
