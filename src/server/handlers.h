/*-------------------------------------------------------------------------
 *
 * handlers.h
 *		Find out whether an exception handler of a procedural language could catch an error.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_HANDLERS_H
#define QDB_SERVER_HANDLERS_H

#include "server/server.h"

/* Called in the postmaster. */
extern void qdb_watch_handlers(void);

/* Always false in a background worker. */
extern bool qdb_error_may_be_caught(void);

/*
 * The level of an error that is about this server rather than the statement.  A handler would skip the write or make
 * up the result, and the client would see success.  So the session ends instead, as after a conflict with recovery.
 */
#define qdb_refusal_level()		(qdb_error_may_be_caught() ? FATAL : ERROR)

#endif							/* QDB_SERVER_HANDLERS_H */
