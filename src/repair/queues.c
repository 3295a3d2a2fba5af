/*-------------------------------------------------------------------------
 *
 * queues.c
 *		The queue of reports for the worker, in shared memory.
 *
 * A full queue drops what is added.  A page is reported whenever a read fails.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

QdbSharedRepair *qdb_shared_repair = NULL;

/* Returns the value of "settled" to wait for. */
uint64
qdb_report_page(const QdbPageId *page)
{
	QdbSharedRepair *shared = qdb_shared_repair;
	uint64		ticket;

	SpinLockAcquire(&qdb_shared->mutex);
	if (shared->reported - shared->taken < QDB_PAGE_REPORTS)
		shared->reports[shared->reported++ % QDB_PAGE_REPORTS] = *page;
	ticket = shared->reported;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
	return ticket;
}

bool
qdb_take_page_report(QdbPageId *page)
{
	QdbSharedRepair *shared = qdb_shared_repair;
	bool		found;

	SpinLockAcquire(&qdb_shared->mutex);
	found = shared->taken != shared->reported;
	if (found)
		*page = shared->reports[shared->taken++ % QDB_PAGE_REPORTS];
	SpinLockRelease(&qdb_shared->mutex);
	return found;
}

void
qdb_request_scrub(void)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared_repair->scrub_requested = true;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
}
