/* lost.c - the function behind quantadb_lost_writes; of this node only */
#include "postgres.h"

#include "utils/pg_lsn.h"

#include "api/sql.h"
#include "base/datadir/lost.h"

PG_FUNCTION_INFO_V1(qdb_sql_lost_writes);

Datum
qdb_sql_lost_writes(PG_FUNCTION_ARGS)
{
	QdbLostEntry *entries;
	int			n;

	qdb_require_monitor("monitor the cluster");
	(void) qdb_begin_set(fcinfo);
	entries = qdb_lost_list(&n);
	for (int i = 0; i < n; i++)
	{
		const QdbLostEntry *entry = &entries[i];

		QDB_PUT_ROW(fcinfo, QDB_INT8(entry->number), QDB_TIME(entry->time_us), QDB_INT8(entry->epoch),
					QDB_INT4(entry->timeline), QDB_DATUM(LSNGetDatum(entry->start)),
					QDB_DATUM(LSNGetDatum(entry->end)), QDB_INT8(entry->transactions),
					QDB_NULL_IF(entry->transactions == 0, QDB_DATUM(TimestampTzGetDatum(entry->first_commit))),
					QDB_NULL_IF(entry->transactions == 0, QDB_DATUM(TimestampTzGetDatum(entry->last_commit))),
					QDB_STRING(entry->relations), QDB_INT8(entry->saved_bytes),
					QDB_LOCAL(psprintf("%s/" UINT64_FORMAT, QDB_LOST_DIR, entry->number)));
	}
	return (Datum) 0;
}
