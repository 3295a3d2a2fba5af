/*-------------------------------------------------------------------------
 *
 * citus_error.h
 *		Recognize the errors of Citus that a change of primary causes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_SHARDS_CITUS_ERROR_H
#define QDB_CORE_SHARDS_CITUS_ERROR_H

/* Returns the SQLSTATE that the client should get instead of this one, or NULL to keep it. */
extern const char *qdb_citus_sqlstate(const char *sqlstate, const char *message);

#endif							/* QDB_CORE_SHARDS_CITUS_ERROR_H */
