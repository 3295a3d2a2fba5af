/*-------------------------------------------------------------------------
 *
 * file_changes.h
 *		What a WAL record does to the files of relations.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_FAILOVER_FILE_CHANGES_H
#define QDB_FAILOVER_FILE_CHANGES_H

#include "postgres.h"

#include "access/xlogreader.h"

#include "server/replay.h"

typedef enum QdbFileChangeKind
{
	QDB_BLOCK_WRITTEN,
	QDB_FORK_CREATED,
	QDB_RELATION_TRUNCATED,
	QDB_RELATION_DROPPED,
	QDB_DATABASE_CREATED,		/* its directory in one tablespace */
	QDB_DATABASE_DROPPED		/* likewise */
} QdbFileChangeKind;

typedef struct QdbFileChange
{
	QdbFileChangeKind kind;
	RelFileLocator locator;		/* for a database, without a relation */
	bool		main_fork;		/* is among the affected forks */
	BlockNumber block;			/* that was written, or else the first one that is gone */
	XLogRecPtr	end;			/* of the record */
} QdbFileChange;

typedef void (*QdbFileChangeVisit) (const QdbFileChange *change, void *arg);

/* Calls "visit" for each change of the reader's current record. */
extern void qdb_visit_file_changes(XLogReaderState *record, QdbFileChangeVisit visit, void *arg);

#endif							/* QDB_FAILOVER_FILE_CHANGES_H */
