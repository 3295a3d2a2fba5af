/*-------------------------------------------------------------------------
 *
 * commands.h
 *		What each kind of statement is known to do, and not to do.
 *
 * The traits describe the statement itself.  The queries, commands and functions that it executes pass through the
 * hooks again, and are judged there.  Each trait is a promise, so a statement without any is treated as the worst.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_STATEMENT_COMMANDS_H
#define QDB_BASE_STATEMENT_COMMANDS_H

#include "tcop/cmdtag.h"

typedef enum QdbTrait
{
	/* The fence lets it pass. */
	QDB_NO_WRITES = 1 << 0,

	/* Citus changes nothing on a worker for it. */
	QDB_NO_SHARD_WRITES = 1 << 1,

	/* It need not wait for a replica's replay, because it reads nothing, or because a replica refuses it. */
	QDB_NO_REPLICA_READS = 1 << 2,

	/* It does nothing outside the server that a rollback would leave, unless through a foreign table or a function. */
	QDB_NO_EFFECTS = 1 << 3,

	/* router/backend/state knows all that it can leave in the session. */
	QDB_KNOWN_STATE = 1 << 4,

	/* It changes no setting or prepared statement, and neither sets nor releases a pin. */
	QDB_NO_STATE = 1 << 5,

	/* It locks nothing in a mode above ACCESS SHARE, and changes nothing outside its session. */
	QDB_PLAIN = 1 << 6,

	/* If the client has sent it, sending it to another server has the same result. */
	QDB_REPLAYABLE = 1 << 7,

	/* With quantadb.route=auto, a replica can run it in place of the primary. */
	QDB_ON_REPLICA = 1 << 8,

	/* It passes its snapshot on to a single query. */
	QDB_WRAPS_QUERY = 1 << 9,

	/* It runs code, in which any time can pass between queries. */
	QDB_RUNS_CODE = 1 << 10
} QdbTrait;

typedef uint16 QdbTraits;

/* The table, by command tag.  It describes the usual form of each command. */
extern const QdbTraits qdb_command_traits[];

#endif							/* QDB_BASE_STATEMENT_COMMANDS_H */
