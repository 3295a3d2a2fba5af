/*-------------------------------------------------------------------------
 *
 * compiled.h
 *		Make PostgreSQL compile a function again.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SESSION_COMPILED_H
#define QDB_SERVER_SESSION_COMPILED_H

#include "server/server.h"

/* InvalidOid stands for all functions.  Returns false if one is being executed, and has therefore been kept. */
extern bool qdb_forget_compiled(Oid function);

#endif							/* QDB_SERVER_SESSION_COMPILED_H */
