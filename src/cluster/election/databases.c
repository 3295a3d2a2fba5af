/*-------------------------------------------------------------------------
 *
 * databases.c
 *		Could clients use every database here, if this node were primary?
 *
 * A database may need a locale that only the primary's machine has, its indexes may be in the
 * order of another version of the C library, and pages may be unreadable. Replay notices none of
 * that; the first client after a failover does.  So a short-lived worker looks through
 * pg_database, when a database has come or gone and once a minute.
 *
 * A locale that is missing is made, where the machine has its source (base/locales.c).  What else it
 * finds is a reservation: the node says it in why_not, and gets the seat only where no other
 * can (core/failover.c), since one closed database is better than no primary.
 *
 * Process: coordinator, and quantadb databases.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/stat.h>

#include "access/genam.h"
#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_database.h"
#include "postmaster/bgworker.h"
#include "storage/ipc.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/pg_locale.h"
#include "utils/snapmgr.h"

#include "base/locales.h"
#include "cluster/election/election.h"

#define LOOK_US			(500 * 1000)
#define AGAIN_US		(60 * 1000 * 1000)
#define MAX_MADE		16		/* locales in one go */
#define SETTLE_US		(10 * 1000 * 1000)	/* a folder is there before its
											 * database */

extern PGDLLEXPORT void qdb_databases_main(Datum arg);

/* ---- the worker ---- */

static char *
text_of(HeapTuple tuple, TupleDesc desc, int column)
{
	bool		isnull;
	Datum		value = heap_getattr(tuple, column, desc, &isnull);

	return isnull ? NULL : TextDatumGetCString(value);
}

/* False: clients could use it as on the machine where it was made. */
static bool
judge_database(HeapTuple tuple, TupleDesc desc, char *why, char *lacks)
{
	Form_pg_database database = (Form_pg_database) GETSTRUCT(tuple);
	char	   *collate = text_of(tuple, desc, Anum_pg_database_datcollate);
	char	   *ctype = text_of(tuple, desc, Anum_pg_database_datctype);
	char	   *version = text_of(tuple, desc, Anum_pg_database_datcollversion);
	const char *missing = collate != NULL && qdb_lacks_locale(collate) ? collate :
	ctype != NULL && qdb_lacks_locale(ctype) ? ctype : NULL;
	const char *own;

	if (!database->datallowconn)
		return false;
	if (missing != NULL)
	{
		strlcpy(lacks, missing, QDB_REASON_SIZE);
		snprintf(why, QDB_REASON_SIZE, "database \"%s\" needs the locale \"%s\", which this machine does not have",
				 NameStr(database->datname), missing);
		return true;
	}
	if (version == NULL)
		return false;
	own = get_collation_actual_version(database->datlocprovider, database->datlocprovider == COLLPROVIDER_LIBC ?
									   collate : text_of(tuple, desc, Anum_pg_database_datlocale));
	if (own != NULL && strcmp(own, version) == 0)
		return false;
	snprintf(why, QDB_REASON_SIZE,
			 "text may sort otherwise here than in the indexes of database \"%s\": they are of collation version %s, this machine has %s",
			 NameStr(database->datname), version, own != NULL ? own : "none");
	return true;
}

/* lacks: the locale that is missing, if it is that. */
static void
judge_databases(char *why, char *lacks)
{
	Relation	relation;
	TableScanDesc scan;
	HeapTuple	tuple;

	why[0] = lacks[0] = '\0';
	StartTransactionCommand();
	(void) GetTransactionSnapshot();
	relation = table_open(DatabaseRelationId, AccessShareLock);
	scan = table_beginscan_catalog(relation, 0, NULL);
	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		if (judge_database(tuple, RelationGetDescr(relation), why, lacks))
			break;
	}
	table_endscan(scan);
	table_close(relation, AccessShareLock);
	CommitTransactionCommand();
}

void
qdb_databases_main(Datum arg)
{
	MemoryContext context = CurrentMemoryContext;
	char		why[QDB_REASON_SIZE] = "";
	char		lacks[QDB_REASON_SIZE];

	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection(NULL, NULL, 0);
	PG_TRY();
	{
		qdb_refresh_locales();
		judge_databases(why, lacks);
		for (int i = 0; i < MAX_MADE && lacks[0] != '\0' && qdb_make_locale(lacks); i++)
			judge_databases(why, lacks);
	}
	PG_CATCH();
	{
		ErrorData  *edata;

		MemoryContextSwitchTo(context);
		edata = CopyErrorData();
		/* A conflict with replay, or a shutdown, says nothing of the data. */
		if (ERRCODE_TO_CATEGORY(edata->sqlerrcode) == ERRCODE_DATA_CORRUPTED ||
			ERRCODE_TO_CATEGORY(edata->sqlerrcode) == ERRCODE_IO_ERROR ||
			edata->sqlerrcode == ERRCODE_DATA_CORRUPTED || edata->sqlerrcode == ERRCODE_INDEX_CORRUPTED)
			snprintf(why, sizeof(why), "its databases cannot be read: %s", edata->message);
		else
			proc_exit(0);
	}
	PG_END_TRY();
	SpinLockAcquire(&qdb_shared->mutex);
	memcpy(qdb_shared->databases, why, sizeof(why));
	SpinLockRelease(&qdb_shared->mutex);
	proc_exit(0);
}

/* ---- the coordinator ---- */

/* False: no slot is free (max_worker_processes), or the last one still runs. */
static bool
start_worker(void)
{
	static BackgroundWorkerHandle *last = NULL;
	MemoryContext old;
	BackgroundWorker worker;
	pid_t		pid;
	bool		ok;

	if (last != NULL && GetBackgroundWorkerPid(last, &pid) != BGWH_STOPPED)
		return false;
	if (last != NULL)
		pfree(last);
	last = NULL;
	memset(&worker, 0, sizeof(worker));
	worker.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION;
	worker.bgw_start_time = BgWorkerStart_ConsistentState;
	worker.bgw_restart_time = BGW_NEVER_RESTART;
	strlcpy(worker.bgw_name, "quantadb databases", BGW_MAXLEN);
	strlcpy(worker.bgw_type, "quantadb databases", BGW_MAXLEN);
	strlcpy(worker.bgw_library_name, "quantadb", BGW_MAXLEN);
	strlcpy(worker.bgw_function_name, "qdb_databases_main", BGW_MAXLEN);
	old = MemoryContextSwitchTo(TopMemoryContext);
	ok = RegisterDynamicBackgroundWorker(&worker, &last);
	MemoryContextSwitchTo(old);
	return ok;
}

void
qdb_databases_tick(void)
{
	static int64 next_look_us = 0;
	static int64 next_worker_us = 0;
	static int64 settled_us = 0;
	static struct timespec changed;
	struct stat st;

	if (qdb_co.now_us < next_look_us || qdb_is_witness())
		return;
	next_look_us = qdb_co.now_us + LOOK_US;
	if (stat("base", &st) != 0)
		return;
	if (memcmp(&st.st_mtim, &changed, sizeof(changed)) != 0)
		settled_us = qdb_co.now_us + SETTLE_US;
	changed = st.st_mtim;
	if ((qdb_co.now_us < settled_us || qdb_co.now_us >= next_worker_us) && start_worker())
		next_worker_us = qdb_co.now_us + AGAIN_US;
}

const char *
qdb_reservation(void)
{
	static char text[QDB_REASON_SIZE] = "";
	char		now[QDB_REASON_SIZE];

	SpinLockAcquire(&qdb_shared->mutex);
	memcpy(now, qdb_shared->databases, sizeof(now));
	SpinLockRelease(&qdb_shared->mutex);
	if (strcmp(now, text) != 0)
	{
		memcpy(text, now, sizeof(text));
		if (text[0] != '\0')
			ereport(LOG, (errmsg("[cluster] This node could not serve all databases as the primary: %s", text)));
		else
			ereport(LOG, (errmsg("[cluster] This node could serve all databases again")));
	}
	return text;
}
