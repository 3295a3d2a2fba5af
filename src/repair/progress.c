/*-------------------------------------------------------------------------
 *
 * progress.c
 *		Keep the position of the scrub, and the knowledge of unrepaired pages, across restarts.
 *
 * The position is saved every few seconds, without a sync.  If it is lost, a pass begins again.
 *
 * Process: quantadb pages; the postmaster loads the position.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include "base/datadir/file.h"

#define PROGRESS_FILE	QDB_DIR "/scrub"
#define SAVE_US			INT64CONST(5000000)

static bool is_unsaved = false;
static int64 saved_us = 0;

static uint32
checksum(const QdbScrubProgress *progress)
{
	return qdb_crc32c(0, progress, offsetof(QdbScrubProgress, crc));
}

static void
publish(const QdbScrubProgress *progress)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared_repair->progress = *progress;
	SpinLockRelease(&qdb_shared->mutex);
}

/* Only the first of the unrepaired pages is known.  A new pass finds the others. */
static void
resume(const QdbScrubProgress *progress)
{
	QdbSharedRepair *shared = qdb_shared_repair;

	publish(progress);
	if (progress->unrepaired.relation.tablespace == InvalidOid)
		return;
	shared->reports[shared->reported++] = progress->unrepaired;
	shared->scrub_requested = true;
}

void
qdb_load_scrub_progress(void)
{
	QdbScrubProgress progress;
	ssize_t		n = qdb_read_file(PROGRESS_FILE, &progress, sizeof(progress));

	if (n == sizeof(progress) && progress.crc == checksum(&progress))
		resume(&progress);
	else if (n >= 0 || errno != ENOENT)
		ereport(LOG, (errmsg("[storage] ignoring unreadable or invalid file \"%s\"", PROGRESS_FILE)));
}

void
qdb_save_scrub_progress(void)
{
	QdbScrubProgress progress = qdb_shared_repair->progress;

	progress.crc = checksum(&progress);
	if (is_unsaved && !qdb_replace_file(PROGRESS_FILE, &progress, sizeof(progress)))
		ereport(LOG, (errcode_for_file_access(), errmsg("[storage] could not write file \"%s\": %m", PROGRESS_FILE)));
	is_unsaved = false;
	saved_us = qdb_now_us();
}

/* NULL: there is none. */
void
qdb_remember_unrepaired(const QdbPageId *page)
{
	QdbScrubProgress progress = qdb_shared_repair->progress;

	progress.unrepaired = page != NULL ? *page : (QdbPageId) {0};
	if (qdb_page_id_compare(&progress.unrepaired, &qdb_shared_repair->progress.unrepaired) == 0)
		return;
	publish(&progress);
	is_unsaved = true;
	qdb_save_scrub_progress();
}

void
qdb_set_scrub_progress(const QdbScrubProgress *progress)
{
	publish(progress);
	is_unsaved = true;
	if (!progress->in_pass || qdb_now_us() - saved_us > SAVE_US)
		qdb_save_scrub_progress();
}
