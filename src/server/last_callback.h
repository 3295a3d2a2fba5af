/*-------------------------------------------------------------------------
 *
 * last_callback.h
 *		Register a transaction callback that runs after all others.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_LAST_CALLBACK_H
#define QDB_SERVER_LAST_CALLBACK_H

#include "access/xact.h"

/* Must not be called from a transaction callback. */
extern void qdb_register_last_callback(XactCallback callback);

#endif							/* QDB_SERVER_LAST_CALLBACK_H */
