/*-------------------------------------------------------------------------
 *
 * database_copy.c
 *		Decide until when the copy of a database directory can be replayed (I35).
 *
 * The source is locked until the command ends.  If the command fails, nothing uses the target, and its contents do
 * not matter.  The record of a move has no transaction ID, so any commit of the kind that these commands write
 * counts as theirs.  That errs on the side of a needless clone.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/database_copy.h"

void
qdb_advance_copy(QdbDatabaseCopy *copy, const QdbCopyEvent *event)
{
	if (copy->stage == QDB_COPY_LOGGED && event->redo > copy->lsn)
		copy->stage = QDB_COPY_CHECKPOINTED;
	else if (copy->stage == QDB_COPY_CHECKPOINTED && event->is_forced_commit)
	{
		/* A move removes its source after the commit, and logs that only afterward. */
		copy->stage = copy->source == copy->target ? QDB_COPY_OUTDATED : QDB_COPY_COMMITTED;
	}
	else if (copy->stage == QDB_COPY_COMMITTED && event->changed_database == copy->source)
		copy->stage = QDB_COPY_OUTDATED;
}
