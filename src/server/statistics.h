/*-------------------------------------------------------------------------
 *
 * statistics.h
 *		Version compatibility for cumulative statistics counters.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_STATISTICS_H
#define QDB_SERVER_STATISTICS_H

#include "server/server.h"

#include "pgstat.h"

/* Access a counter of PgStat_StatDBEntry by the name that it has since 16. */
#if PG_VERSION_NUM >= 160000
#define qdb_database_counter(db, name)	((db)->name)
#else
#define qdb_database_counter(db, name)	((db)->n_##name)
#endif

#endif							/* QDB_SERVER_STATISTICS_H */
