/*-------------------------------------------------------------------------
 *
 * replay_files.h
 *		Version compatibility for the files of relations, in processes that open no relation.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_REPLAY_FILES_H
#define QDB_SERVER_REPLAY_FILES_H

#include "server/server.h"

#include "miscadmin.h"
#include "storage/buf_internals.h"
#include "storage/procsignal.h"
#include "storage/sinvaladt.h"
#include "storage/smgr.h"

static inline SMgrRelation
qdb_open_storage(RelFileLocator locator)
{
#if PG_VERSION_NUM >= 170000
	return smgropen(locator, INVALID_PROC_NUMBER);
#else
	return smgropen(locator, InvalidBackendId);
#endif
}

/* In the startup process: the blocks of a main fork, or InvalidBlockNumber if replay has not used it yet. */
static inline BlockNumber
qdb_known_length(RelFileLocator locator)
{
	return smgrnblocks_cached(qdb_open_storage(locator), MAIN_FORKNUM);
}

#define QDB_CAN_EXTEND_IN_BULK	(PG_VERSION_NUM >= 160000)

static inline void
qdb_extend_with_zeros(RelFileLocator locator, BlockNumber length, int blocks)
{
#if QDB_CAN_EXTEND_IN_BULK
	smgrzeroextend(qdb_open_storage(locator), MAIN_FORKNUM, length, blocks, false);
#else
	elog(ERROR, "this server cannot extend files in bulk");
#endif
}

/* For a worker without a database connection.  It must handle SIGUSR1, and call CHECK_FOR_INTERRUPTS(). */
static inline void
qdb_answer_barriers(void)
{
#if PG_VERSION_NUM >= 180000
	ProcSignalInit(NULL, 0);
#elif PG_VERSION_NUM >= 170000
	ProcSignalInit();
#else
	SharedInvalBackendInit(true);
	ProcSignalInit(MyBackendId);
#endif
}

static inline void
qdb_close_relation_files(void)
{
#if PG_VERSION_NUM >= 170000
	smgrdestroyall();
#else
	smgrcloseall();
#endif
}

#endif							/* QDB_SERVER_REPLAY_FILES_H */
