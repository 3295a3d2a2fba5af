/*-------------------------------------------------------------------------
 *
 * archived.c
 *		How far the WAL archive is complete; see archived.h.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/archived.h"
#include "base/base.h"
#include "base/datadir/file.h"
#include "core/wal/archive.h"
#include "core/wire/text_checksum.h"

#define ARCHIVED_PATH	QDB_DIR "/archived"

/* What this process has last read from the file, or written to it. */
static XLogRecPtr stored_lsn = InvalidXLogRecPtr;

void
qdb_note_archived(XLogRecPtr lsn, TimeLineID timeline)
{
	QdbSharedArchive *archive = &qdb_shared->archive;

	SpinLockAcquire(&qdb_shared->mutex);
	if (timeline > archive->timeline || (timeline == archive->timeline && lsn > archive->lsn))
	{
		archive->lsn = lsn;
		archive->timeline = timeline;
	}
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_read_archived(XLogRecPtr *lsn, TimeLineID *timeline)
{
	SpinLockAcquire(&qdb_shared->mutex);
	*lsn = qdb_shared->archive.lsn;
	*timeline = qdb_shared->archive.timeline;
	SpinLockRelease(&qdb_shared->mutex);
}

XLogRecPtr
qdb_archived_lsn(const QdbState *state)
{
	XLogRecPtr	lsn;
	TimeLineID	timeline;

	qdb_read_archived(&lsn, &timeline);
	return qdb_archived_in_history(state, lsn, timeline);
}

/* What another cluster has archived, of which this node was a member, is nothing here. */
void
qdb_load_archived(void)
{
	char		cluster_id[QDB_CLUSTER_ID_SIZE];
	uint64		lsn;
	uint32		timeline;

	if (qdb_scan_file(ARCHIVED_PATH, true, "format=1\ncluster=%36s\nlsn=%lu\ntimeline=%u\n",
					  cluster_id, &lsn, &timeline) == 3 &&
		strcmp(cluster_id, qdb_shared->identity.cluster_id) == 0)
	{
		qdb_note_archived(lsn, timeline);
		stored_lsn = lsn;
	}
}

void
qdb_store_archived(void)
{
	char		text[256];
	XLogRecPtr	lsn;
	TimeLineID	timeline;

	qdb_read_archived(&lsn, &timeline);
	snprintf(text, sizeof(text), "format=1\ncluster=%s\nlsn=" UINT64_FORMAT "\ntimeline=%u\n",
			 qdb_shared->identity.cluster_id, lsn, timeline);
	qdb_append_checksum(text, sizeof(text));
	(void) qdb_write_file(ARCHIVED_PATH, text, strlen(text));
	stored_lsn = lsn;
}

void
qdb_discard_archived_before(XLogRecPtr lsn)
{
	if (stored_lsn == InvalidXLogRecPtr || stored_lsn >= lsn)
		return;
	qdb_discard_file(ARCHIVED_PATH);
	stored_lsn = InvalidXLogRecPtr;
}
