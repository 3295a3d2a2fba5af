/*-------------------------------------------------------------------------
 *
 * database_copy.h
 *		Decide until when the copy of a database directory can be replayed (I35).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_DATABASE_COPY_H
#define QDB_CORE_DATABASE_COPY_H

#include <stdbool.h>
#include <stdint.h>

typedef enum QdbCopyStage
{
	QDB_COPY_LOGGED = 0,
	QDB_COPY_CHECKPOINTED,		/* the command can commit from here on */
	QDB_COPY_COMMITTED,			/* or may be */
	QDB_COPY_OUTDATED			/* the source is no longer what was copied */
} QdbCopyStage;

typedef struct QdbDatabaseCopy
{
	uint64_t	lsn;
	uint32_t	source;			/* database */
	uint32_t	target;			/* the same if it moves */
	uint32_t	tablespace;		/* of the target */
	QdbCopyStage stage;
} QdbDatabaseCopy;

/* What a later WAL record means for a copy.  All fields can be 0. */
typedef struct QdbCopyEvent
{
	uint64_t	redo;			/* of a checkpoint */
	bool		is_forced_commit;	/* after ForceSyncCommit() */
	uint32_t	changed_database;
} QdbCopyEvent;

extern void qdb_advance_copy(QdbDatabaseCopy *copy, const QdbCopyEvent *event);

#endif							/* QDB_CORE_DATABASE_COPY_H */
