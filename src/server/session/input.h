/*-------------------------------------------------------------------------
 *
 * input.h
 *		Give PostgreSQL messages as if the client had sent them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SESSION_INPUT_H
#define QDB_SERVER_SESSION_INPUT_H

#include "server/server.h"

/*
 * The next read returns these bytes, which must last until then.  They must fit into PostgreSQL's receive buffer, and
 * that must be empty.  Nothing may be sent or received after that read until qdb_end_input() has been called.
 */
extern void qdb_feed_input(const uint8 *bytes, uint32 length);
extern void qdb_end_input(void);

#endif							/* QDB_SERVER_SESSION_INPUT_H */
