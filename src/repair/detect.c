/*-------------------------------------------------------------------------
 *
 * detect.c
 *		Report the pages that a process fails to read, and wait for their repair.
 *
 * PostgreSQL has no hook for such a failure, so its messages are observed (postgres.md 108).
 * A report is only a hint, which the worker checks.  A session waits at the end of its abort,
 * when it no longer pins the page, so that its next statement finds the page repaired.
 *
 * Process: any.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include <unistd.h>

#include "miscadmin.h"
#include "storage/proc.h"
#include "utils/resowner.h"

#include "base/datadir/damage.h"
#include "base/datadir/tablespaces.h"
#include "core/repair/page_error.h"
#include "server/buffer_table.h"
#include "server/hooks.h"

#define POLL_US		2000

static emit_log_hook_type next_log = NULL;
static uint64 awaited = 0;

static bool
is_settled(void)
{
	bool		settled;

	SpinLockAcquire(&qdb_shared->mutex);
	settled = qdb_shared_repair->settled >= awaited || qdb_shared_repair->has_no_worker_slot;
	SpinLockRelease(&qdb_shared->mutex);
	return settled;
}

static void
await_repair(ResourceReleasePhase phase, bool is_commit, bool is_top_level, void *arg)
{
	int64		deadline;

	if (awaited == 0 || phase != RESOURCE_RELEASE_AFTER_LOCKS || is_commit)
		return;
	deadline = qdb_now_us() + QDB_REPAIR_US;
	while (!is_settled() && !ProcDiePending && !QueryCancelPending && qdb_now_us() < deadline)
		pg_usleep(POLL_US);
	awaited = 0;
}

static void
report(const QdbPageId *page)
{
	static bool is_registered = false;
	uint64		ticket = qdb_report_page(page);

	if (MyBackendType != B_BACKEND || CritSectionCount != 0)
		return;
	if (!is_registered)
		RegisterResourceReleaseCallback(await_repair, NULL);
	is_registered = true;
	awaited = ticket;
}

static void
report_named_pages(const char *text)
{
	QdbPageId	pages[QDB_PAGES_IN_ERROR];
	int			n = qdb_pages_in_error(text, RELSEG_SIZE, pages);

	for (int i = 0; i < n; i++)
		report(&pages[i]);
}

/* For messages without a path: the page is among the pinned ones that are being read, or that are empty. */
static void
report_pinned_pages(bool empty)
{
	for (int id = 0; id < NBuffers; id++)
	{
		uint64		state = qdb_buffer_state(id);
		bool		is_valid = (state & BM_VALID) != 0;

		if (BUF_STATE_GET_REFCOUNT(state) != 0 && (empty ? is_valid && PageIsNew(BufferGetPage(id + 1)) : !is_valid))
		{
			QdbBufferPage found = qdb_peek_buffer(id);
			QdbPageId	page = {{found.tablespace, found.database, found.relation, (uint8) found.fork}, found.block};

			if (qdb_relation_name_ok(&page.relation))
				report(&page);
		}
	}
}

static void
report_backup_page(const char *text)
{
	QdbPageId	page;

	if (qdb_page_in_backup_warning(text, RELSEG_SIZE, &page) &&
		(access(qdb_page_path(&page), F_OK) == 0 || errno != ENOENT))
		report(&page);
}

/* A base backup names a tablespace by its location, so each one is tried. */
static void
report_backup_failure(const char *text)
{
	const char *within = strstr(text, "/" TABLESPACE_VERSION_DIRECTORY "/");
	QdbListing	links = {QDB_TABLESPACE_LINKS, QDB_RETURN_FAILURE};
	QdbTablespace space;

	while (within != NULL && qdb_next_tablespace(&links, &space))
		report_backup_page(psprintf("%s%s", space.link, within));

	/* This runs within a message of the server, so a failure leaves the page to the scrub. */
	if (!qdb_end_listing(&links) || within == NULL)
		report_backup_page(text);
}

/* A relation map has no pages.  Without it, the database refuses every session. */
static void
request_clone(const char *why)
{
	if (qdb_shared->damage.clone_reason[0] == '\0' && qdb_shared_repair->peers != 0)
		qdb_request_clone_for_damage(why);
}

static void
observe(const ErrorData *error)
{
	bool		is_corrupted = error->sqlerrcode == ERRCODE_DATA_CORRUPTED;

	if ((is_corrupted && (strcmp(error->filename, "bufmgr.c") == 0 || strcmp(error->filename, "storage.c") == 0)) ||
		(strcmp(error->filename, "md.c") == 0 && error->elevel >= ERROR &&
		 (is_corrupted || error->sqlerrcode == ERRCODE_IO_ERROR || error->sqlerrcode == ERRCODE_UNDEFINED_FILE)))
		report_named_pages(error->message);
	else if (is_corrupted && strcmp(error->filename, "bufpage.c") == 0)
		report_pinned_pages(false);
	else if (strcmp(error->filename, "basebackup.c") == 0 && error->message_id != NULL &&
			 strstr(error->message_id, "checksum verification failed") != NULL)
		report_backup_failure(error->message);
	else if (error->sqlerrcode == ERRCODE_INDEX_CORRUPTED)
		report_pinned_pages(true);
	else if (error->funcname != NULL && strcmp(error->funcname, "read_relmap_file") == 0 &&
			 (is_corrupted || error->sqlerrcode == ERRCODE_INTERNAL_ERROR || error->sqlerrcode == ERRCODE_IO_ERROR ||
			  error->sqlerrcode == ERRCODE_UNDEFINED_FILE))
		request_clone(error->message);
}

static void
on_message(ErrorData *error)
{
	if (error->elevel >= LOG && error->elevel < PANIC && error->filename != NULL && error->message != NULL &&
		MyProc != NULL && qdb_shared->member)
		observe(error);

	/* A client that is refused does not wait for the abort, which would follow this message. */
	if (awaited != 0 && error->elevel == FATAL && IsInitProcessingMode() && IsTransactionState())
	{
		MemoryContext caller = CurrentMemoryContext;

		AbortOutOfAnyTransaction();
		MemoryContextSwitchTo(caller);
	}
	if (next_log != NULL)
		next_log(error);
}

void
qdb_install_page_detection(void)
{
	qdb_wrap_log(QDB_LAYER_PAGE_REPAIR, on_message, &next_log);
}
