/*-------------------------------------------------------------------------
 *
 * decline.c
 *		Leave a request of a session with the route auto to the primary.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/decline.h"

/* This error is routine, so it is logged like a message of level DEBUG1. */
void
qdb_decline(const char *what, const char *name)
{
	int			level = qdb_log_level;

	if (level > DEBUG1)
		qdb_log_level = FATAL;
	PG_TRY();
	{
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("leaving a request to the primary because of %s \"%s\"", what, name != NULL ? name : "")));
	}
	PG_FINALLY();
	{
		qdb_log_level = level;
	}
	PG_END_TRY();
	pg_unreachable();
}
