/*-------------------------------------------------------------------------
 *
 * ask_catalog.c
 *		Collect questions for the catalog, and run the workers that answer them.
 *
 * Process: quantadb pages, which must not wait, because the catalog can need a repair.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include "base/worker.h"

/* A recovery conflict or a DROP DATABASE can end a worker, but a damaged catalog ends them all. */
#define MAX_FAILURES	3

static QdbCatalogBatch batch;
static QdbWorker worker = {"quantadb catalog", "qdb_catalog_main", BgWorkerStart_ConsistentState,.connects = true};
static int	failures = 0;

void
qdb_ask_about_file(uint64 serial, const QdbRelationName *file)
{
	if (worker.handle != NULL || batch.count == QDB_CATALOG_BATCH ||
		(batch.count > 0 && batch.questions[0].file.database != file->database))
		return;
	batch.questions[batch.count++] = (QdbFileQuestion) {serial, *file, QDB_FILE_UNASKED};
}

static void
finish(void (*take) (const QdbFileQuestion *answer), QdbFileUse otherwise)
{
	for (int i = 0; i < batch.count; i++)
	{
		if (batch.questions[i].use == QDB_FILE_UNASKED)
			batch.questions[i].use = otherwise;
		take(&batch.questions[i]);
	}
	batch.count = failures = 0;
}

static bool
start_worker(bool connects)
{
	batch.connects = connects;
	batch.is_answered = false;
	SpinLockAcquire(&qdb_shared->mutex);
	batch.id = qdb_shared_repair->catalog.id + 1;
	qdb_shared_repair->catalog = batch;
	SpinLockRelease(&qdb_shared->mutex);
	return qdb_start_worker(&worker);
}

void
qdb_catalog_tick(void (*take) (const QdbFileQuestion *answer))
{
	bool		has_run = worker.handle != NULL;

	if (batch.count == 0 || qdb_worker_is_running(&worker))
		return;
	if (has_run)
	{
		SpinLockAcquire(&qdb_shared->mutex);
		batch = qdb_shared_repair->catalog;
		SpinLockRelease(&qdb_shared->mutex);
	}

	/* The first worker answers all questions or none. */
	if (has_run && (batch.is_answered ? batch.questions[0].use != QDB_FILE_UNASKED : ++failures == MAX_FAILURES))
		finish(take, QDB_FILE_NEEDED);
	else if (!start_worker(has_run && batch.is_answered))
		finish(take, QDB_FILE_UNSETTLED);
}
