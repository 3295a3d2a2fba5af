/*-------------------------------------------------------------------------
 *
 * queues.c
 *		The worker's queues in shared memory.
 *
 * A full queue drops what is added.  Requests are repeated until they are answered, and
 * a page is reported whenever a read fails.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

QdbSharedRepair *qdb_shared_repair = NULL;

static uint32
queue_length(const QdbPageQueue *queue)
{
	uint32		length;

	SpinLockAcquire(&qdb_shared->mutex);
	length = queue->head - queue->tail;
	SpinLockRelease(&qdb_shared->mutex);
	return length;
}

/* Each queue has one writer and one reader. */
void
qdb_put_page_mail(QdbPageQueue *queue, const QdbPageMail *mail)
{
	if (queue_length(queue) == QDB_PAGE_QUEUE)
		return;
	queue->mail[queue->head % QDB_PAGE_QUEUE] = *mail;
	SpinLockAcquire(&qdb_shared->mutex);
	queue->head++;
	SpinLockRelease(&qdb_shared->mutex);
}

bool
qdb_take_page_mail(QdbPageQueue *queue, QdbPageMail *mail)
{
	if (queue_length(queue) == 0)
		return false;
	*mail = queue->mail[queue->tail % QDB_PAGE_QUEUE];
	SpinLockAcquire(&qdb_shared->mutex);
	queue->tail++;
	SpinLockRelease(&qdb_shared->mutex);
	return true;
}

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
