/*-------------------------------------------------------------------------
 *
 * worker.c
 *		The loop of the worker that repairs, serves and scrubs pages.
 *
 * Process: quantadb pages.  It exits when it has nothing to do, and from time to time during a
 * scrub, so that other tasks can have its slot.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "storage/ipc.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/resowner.h"

#include "net/ask.h"

#define BUSY_MS			5
#define IDLE_MS			200
#define LINGER_US		INT64CONST(1000000)
#define SCRUB_US		INT64CONST(60000000)
#define NEARBY_BLOCKS	1024

/* Damage seldom ends with one page, and the next attempt of the query would find the rest. */
static void
check_nearby(QdbPageId page)
{
	for (int done = 0; done < NEARBY_BLOCKS && qdb_check_pages(&page, QDB_SUSPECT_REPORTED);)
		done += QDB_CHECK_BLOCKS;
}

static bool
take_reports(void)
{
	QdbPageId	previous = {0};
	QdbPageId	page;
	int			n = 0;

	for (; n < QDB_PAGE_REPORTS && qdb_take_page_report(&page); n++)
	{
		if (qdb_page_id_compare(&page, &previous) == 0)
			continue;
		previous = page;
		if (qdb_page_is_unlogged(&page))
			ereport(LOG, (errmsg("[storage] cannot repair file \"%s\": an unlogged relation has no copy",
								 qdb_page_path(&page))));
		else
			check_nearby(page);
	}
	return n > 0;
}

static bool
take_mail(void)
{
	QdbPageMail mail;
	int			n = 0;

	for (; n < QDB_QUEUE_LENGTH && qdb_take_page_mail(&mail); n++)
	{
		if (mail.message.kind == QDB_PAGE_REQUEST)
			qdb_answer_page_request(&mail);
		else if (mail.message.kind == QDB_PAGE_LOSSES)
			qdb_take_losses(&mail);
		else
			qdb_take_page_answer(&mail);
	}

	/* What a connection has already read would end no wait. */
	if (n == QDB_QUEUE_LENGTH)
		SetLatch(MyLatch);
	return n > 0;
}

/* A coordinator that has restarted does not know the worker of its predecessor. */
static bool
is_only_worker(void)
{
	bool		is_only;

	SpinLockAcquire(&qdb_shared->mutex);
	is_only = qdb_shared_repair->pid == 0;
	if (is_only)
		qdb_shared_repair->pid = MyProcPid;
	SpinLockRelease(&qdb_shared->mutex);
	return is_only;
}

void
qdb_pages_main(Datum arg)
{
	MemoryContext context = AllocSetContextCreate(TopMemoryContext, "quantadb pages", ALLOCSET_DEFAULT_SIZES);
	int64		started_us = qdb_now_us();
	int64		used_us = started_us;

	if (!is_only_worker())
		proc_exit(0);
	qdb_worker_begin(&qdb_shared_repair->latch, &qdb_shared_repair->pid);
	CreateAuxProcessResourceOwner();
	SetConfigOption("ignore_checksum_failure", "off", PGC_SUSET, PGC_S_OVERRIDE);

	/* The previous worker has failed, so its suspects must be found again. */
	if (qdb_shared_repair->unrepaired != 0)
		qdb_request_scrub();
	MemoryContextSwitchTo(context);
	while (!qdb_worker_shutdown_requested() && !qdb_shared->removed)
	{
		int			scrub_ms;
		int			wait_ms;
		bool		is_measuring;

		MemoryContextReset(context);
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
		if (take_reports())
			used_us = qdb_now_us();
		if (take_mail())
			used_us = qdb_now_us();
		qdb_suspects_tick();
		is_measuring = qdb_lengths_tick();

		/* Such a round ends with a message to the other members, which an exit would discard (no_copy.c). */
		if (is_measuring && qdb_shared_repair->unexplained != 0)
			used_us = qdb_now_us();
		scrub_ms = is_measuring ? IDLE_MS : qdb_scrub_pages();
		if (!qdb_has_suspects() && !is_measuring &&
			(qdb_now_us() - started_us > SCRUB_US || (scrub_ms < 0 && qdb_now_us() - used_us > LINGER_US)))
			break;
		wait_ms = qdb_count_fresh_suspects() > 0 ? BUSY_MS : IDLE_MS;
		qdb_wait_for_answers(scrub_ms < 0 ? wait_ms : Min(scrub_ms, wait_ms));
	}
	qdb_save_scrub_progress();
	proc_exit(0);
}
