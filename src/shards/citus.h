/*-------------------------------------------------------------------------
 *
 * citus.h
 *		Recognize Citus by its catalogs and by the name of its connections.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SHARDS_CITUS_H
#define QDB_SHARDS_CITUS_H

#include "nodes/plannodes.h"

/* Did Citus open this session for its own use, from another node? */
extern bool qdb_is_citus_session(void);

/* The following must be called in a transaction. */
extern bool qdb_database_has_citus(void);
extern bool qdb_citus_lists_prepared(const PlannedStmt *plan);
extern bool qdb_is_citus_function(Oid function);
extern bool qdb_reads_intermediate_result(Oid function);

/* Citus calls these in ordinary queries.  They are volatile, but what they do ends with the transaction. */
extern bool qdb_is_citus_query_function(Oid function);
extern bool qdb_is_harmless_citus_function(Oid function);

/* Called while this error is being raised or handled. */
extern void qdb_correct_citus_sqlstate(const ErrorData *error);

#endif							/* QDB_SHARDS_CITUS_H */
