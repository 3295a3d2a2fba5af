/*-------------------------------------------------------------------------
 *
 * databases.c
 *		Check whether clients could use every database if this node became
 *		primary.
 *
 * A database may need a locale that only the primary's host has, its indexes
 * may have been built with another collation version, or its pages may be
 * unreadable.  WAL replay notices none of this, but the first client after a
 * failover would.  A short-lived worker therefore scans pg_database once a
 * minute, and whenever a database is created or dropped.
 *
 * A missing locale is generated if the host has its source (base/datadir/locales.c).
 * Any other finding is a "reservation": the node shows it in why_not and is
 * elected only if no other node can be (core/election/failover.c), because one unusable
 * database is better than no primary.
 *
 * Process: coordinator, and quantadb databases.
 *
 */
#include "postgres.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/genam.h"
#include "access/heapam.h"
#include "access/table.h"
#include "access/tableam.h"
#include "access/xact.h"
#include "catalog/pg_collation.h"
#include "catalog/pg_database.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "utils/builtins.h"
#include "utils/pg_locale.h"
#include "utils/snapmgr.h"
#include "utils/varlena.h"

#include "base/datadir/datadir.h"
#include "cluster/election/election.h"

#define CHECK_US		(500 * 1000)
#define RESCAN_US		(60 * 1000 * 1000)
#define MAX_NEW_LOCALES	16		/* locales generated per run */
#define SETTLE_US		(10 * 1000 * 1000)	/* a directory precedes its
											 * pg_database row */

extern PGDLLEXPORT void qdb_databases_main(Datum arg);

/* ---- the worker ---- */

static char *
text_of(HeapTuple tuple, TupleDesc desc, int column)
{
	bool		isnull;
	Datum		value = heap_getattr(tuple, column, desc, &isnull);

	return isnull ? NULL : TextDatumGetCString(value);
}

/* Returns true, with the reason in why, if the database is not fully usable on this host. */
static bool
check_database(HeapTuple tuple, TupleDesc desc, char *why, char *missing_locale)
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
		strlcpy(missing_locale, missing, QDB_REASON_SIZE);
		snprintf(why, QDB_REASON_SIZE, "database \"%s\" needs the locale \"%s\", which is not installed on this host",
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
			 "collation version mismatch: database \"%s\" was created with version %s, but this host provides version %s",
			 NameStr(database->datname), version, own != NULL ? own : "none");
	return true;
}

/* If the problem is a missing locale, its name is stored in missing_locale. */
static void
check_databases(char *why, char *missing_locale)
{
	Relation	relation;
	TableScanDesc scan;
	HeapTuple	tuple;

	why[0] = missing_locale[0] = '\0';
	StartTransactionCommand();
	(void) GetTransactionSnapshot();
	relation = table_open(DatabaseRelationId, AccessShareLock);
	scan = table_beginscan_catalog(relation, 0, NULL);
	while ((tuple = heap_getnext(scan, ForwardScanDirection)) != NULL)
	{
		if (check_database(tuple, RelationGetDescr(relation), why, missing_locale))
			break;
	}
	table_endscan(scan);
	table_close(relation, AccessShareLock);
	CommitTransactionCommand();
}

/* Every login fails if one of these libraries is missing.  Only those in $libdir are checked. */
static void
check_session_libraries(char *why)
{
	List	   *names;
	ListCell   *cell;

	if (session_preload_libraries_string == NULL || strcmp(Dynamic_library_path, "$libdir") != 0 ||
		!SplitDirectoriesString(pstrdup(session_preload_libraries_string), ',', &names))
		return;
	foreach(cell, names)
	{
		const char *name = lfirst(cell);

		if (strncmp(name, "$libdir/", strlen("$libdir/")) == 0)
			name += strlen("$libdir/");
		if (strchr(name, '/') == NULL && access(psprintf("%s/%s", pkglib_path, name), F_OK) != 0 &&
			access(psprintf("%s/%s%s", pkglib_path, name, DLSUFFIX), F_OK) != 0)
			snprintf(why, QDB_REASON_SIZE, "clients cannot connect: library \"%s\" of session_preload_libraries is not installed", name);
	}
}

void
qdb_databases_main(Datum arg)
{
	MemoryContext context = CurrentMemoryContext;
	char		why[QDB_REASON_SIZE] = "";
	char		missing_locale[QDB_REASON_SIZE];

	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection(NULL, NULL, 0);
	PG_TRY();
	{
		qdb_refresh_locales();
		check_databases(why, missing_locale);
		for (int i = 0; i < MAX_NEW_LOCALES && missing_locale[0] != '\0' && qdb_make_locale(missing_locale); i++)
			check_databases(why, missing_locale);
		if (why[0] == '\0')
			check_session_libraries(why);
	}
	PG_CATCH();
	{
		ErrorData  *edata;

		MemoryContextSwitchTo(context);
		edata = CopyErrorData();
		/* A recovery conflict or a shutdown does not indicate damaged data. */
		if (edata->sqlerrcode == ERRCODE_IO_ERROR ||
			edata->sqlerrcode == ERRCODE_DATA_CORRUPTED || edata->sqlerrcode == ERRCODE_INDEX_CORRUPTED)
			snprintf(why, sizeof(why), "could not read the list of databases: %s", edata->message);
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

static QdbWorker worker = {"quantadb databases", "qdb_databases_main", BgWorkerStart_ConsistentState,.connects = true};

void
qdb_databases_tick(void)
{
	static int64 next_check_us = 0;
	static int64 next_worker_us = 0;
	static int64 settled_us = 0;
	static struct timespec changed;
	struct stat st;

	if (qdb_co.now_us < next_check_us || qdb_is_witness())
		return;
	next_check_us = qdb_co.now_us + CHECK_US;
	if (stat("base", &st) != 0)
		return;
	if (memcmp(&st.st_mtim, &changed, sizeof(changed)) != 0)
		settled_us = qdb_co.now_us + SETTLE_US;
	changed = st.st_mtim;
	if ((qdb_co.now_us < settled_us || qdb_co.now_us >= next_worker_us) &&
		!qdb_worker_is_running(&worker) && qdb_start_worker(&worker))
		next_worker_us = qdb_co.now_us + RESCAN_US;
}

const char *
qdb_unusable_database(void)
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
			ereport(LOG, (errmsg("[cluster] this node could not serve all databases if it became primary: %s", text)));
		else
			ereport(LOG, (errmsg("[cluster] this node can serve all databases again")));
	}
	return text;
}
