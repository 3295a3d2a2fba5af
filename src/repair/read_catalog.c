/*-------------------------------------------------------------------------
 *
 * read_catalog.c
 *		Look up files in the catalog; see catalog.h.
 *
 * Process: quantadb catalog.  It exits at once, because a connection obstructs commands on its database.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "catalog/pg_database.h"
#include "catalog/pg_index.h"
#include "catalog/pg_tablespace_d.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/wait_event.h"

#include "server/stored.h"

#define LOCK_WAIT_US	INT64CONST(1000000)
#define LOCK_POLL_MS	10

static QdbCatalogBatch batch;

static void
answer_the_rest(QdbFileUse use)
{
	for (int i = 0; i < batch.count; i++)
	{
		if (batch.questions[i].use == QDB_FILE_UNASKED)
			batch.questions[i].use = use;
	}
}

static bool
is_locked(const LOCKTAG *tag)
{
	int			holders;

	(void) GetLockConflicts(tag, AccessShareLock, &holders);
	return holders > 0;
}

/*
 * Waits a moment for the transactions that may have created a file which no committed row names yet
 * (postgres.md 156).  Returns false if one is still running.  Later ones cannot have created our files.
 */
static bool
creators_have_ended(Oid database)
{
	const LockData *held = GetLockStatusData();
	int64		deadline = qdb_now_us() + LOCK_WAIT_US;

	for (int i = 0; i < held->nelements; i++)
	{
		const LOCKTAG *tag = &held->locks[i].locktag;

		if (tag->locktag_type != LOCKTAG_RELATION || tag->locktag_field1 != database ||
			(held->locks[i].holdMask & LOCKBIT_ON(AccessExclusiveLock)) == 0)
			continue;
		while (LockAcquire(tag, AccessShareLock, false, true) == LOCKACQUIRE_NOT_AVAIL)
		{
			if (qdb_now_us() > deadline)
				return false;
			qdb_nap(LOCK_POLL_MS, PG_WAIT_EXTENSION);
		}
		LockRelease(tag, AccessShareLock, false);
	}
	AcceptInvalidationMessages();
	return true;
}

/* A catalog that may have lost rows itself clears no file. */
static bool
is_short(Oid tablespace, Oid database, Oid catalog)
{
	QdbLength	key = {tablespace, database, RelationMapOidToFilenumber(catalog, database == InvalidOid)};
	const QdbLength *length = qdb_shared_repair->unexplained != 0 ? qdb_find_length(qdb_current_lengths(), &key) : NULL;

	return length != NULL && length->is_unexplained;
}

/* QDB_FILE_UNASKED leaves the answer to pg_class. */
static QdbFileUse
look_up_database(Oid database)
{
	QdbFileUse	use = QDB_FILE_ORPHANED;
	SnapshotData dirty;
	LOCKTAG		tag;
	Relation	table;
	SysScanDesc scan;
	HeapTuple	tuple;

	/* DROP DATABASE and ALTER DATABASE SET TABLESPACE remove the files before they log the removal. */
	SET_LOCKTAG_OBJECT(tag, InvalidOid, DatabaseRelationId, database, 0);
	if (is_locked(&tag))
		return QDB_FILE_UNSETTLED;
	if (is_short(GLOBALTABLESPACE_OID, InvalidOid, DatabaseRelationId))
		return QDB_FILE_NEEDED;
	InitDirtySnapshot(dirty);
	table = table_open(DatabaseRelationId, AccessShareLock);
	scan = systable_beginscan(table, InvalidOid, false, &dirty, 0, NULL);
	while (use != QDB_FILE_UNASKED && (tuple = systable_getnext(scan)) != NULL)
	{
		Form_pg_database row = (Form_pg_database) GETSTRUCT(tuple);

		if (row->oid == database && !database_is_invalid_form(row))
			use = TransactionIdIsValid(dirty.xmin) ? QDB_FILE_UNSETTLED : QDB_FILE_UNASKED;
	}
	systable_endscan(scan);
	table_close(table, AccessShareLock);
	return use;
}

static bool
is_unfinished(Form_pg_class class)
{
	HeapTuple	tuple = SearchSysCacheCopy1(INDEXRELID, ObjectIdGetDatum(class->oid));

	return tuple != NULL && !((Form_pg_index) GETSTRUCT(tuple))->indisready;
}

static void
match_row(Form_pg_class class)
{
	Oid			tablespace = OidIsValid(class->reltablespace) ? class->reltablespace : MyDatabaseTableSpace;

	for (int i = 0; i < batch.count; i++)
	{
		QdbFileQuestion *question = &batch.questions[i];

		if (question->file.relation != class->relfilenode || question->file.tablespace != tablespace ||
			class->relpersistence == RELPERSISTENCE_TEMP)
			continue;
		question->use = class->relkind == RELKIND_INDEX && is_unfinished(class) ? QDB_FILE_UNFINISHED : QDB_FILE_NEEDED;
		question->relation = class->oid;
	}
}

static void
read_pg_class(void)
{
	Relation	table = table_open(RelationRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(table, InvalidOid, false, GetLatestSnapshot(), 0, NULL);
	HeapTuple	tuple;

	while ((tuple = systable_getnext(scan)) != NULL)
		match_row((Form_pg_class) GETSTRUCT(tuple));
	systable_endscan(scan);
	table_close(table, AccessShareLock);
}

/* The relation map names all shared relations, and the most basic catalogs of each database. */
static bool
finds_all(Oid database)
{
	bool		is_shared = database == InvalidOid;
	bool		found = true;

	for (int i = 0; i < batch.count; i++)
	{
		QdbFileQuestion *question = &batch.questions[i];

		if (question->use == QDB_FILE_UNASKED && (is_shared || question->file.tablespace == MyDatabaseTableSpace) &&
			OidIsValid(question->relation = RelationMapFilenumberToOid(question->file.relation, is_shared)))
			question->use = QDB_FILE_NEEDED;
	}
	if (!is_shared && is_short(MyDatabaseTableSpace, database, RelationRelationId))
		answer_the_rest(QDB_FILE_NEEDED);
	else if (!is_shared)
		read_pg_class();
	for (int i = 0; i < batch.count; i++)
		found &= batch.questions[i].use != QDB_FILE_UNASKED;
	return found;
}

/* A file is an orphan only if no row names it after its creator has ended. */
static void
look_up_relations(Oid database)
{
	bool		is_settled;

	if (finds_all(database))
		return;
	is_settled = creators_have_ended(database);
	if (!finds_all(database))
		answer_the_rest(is_settled ? QDB_FILE_ORPHANED : QDB_FILE_UNSETTLED);
}

void
qdb_catalog_main(Datum arg)
{
	Oid			database;

	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	SpinLockAcquire(&qdb_shared->mutex);
	batch = qdb_shared_repair->catalog;
	SpinLockRelease(&qdb_shared->mutex);
	database = batch.questions[0].file.database;
	SetConfigOption("default_transaction_isolation", "read committed", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("lock_timeout", "0", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("zero_damaged_pages", "off", PGC_SUSET, PGC_S_OVERRIDE);
	BackgroundWorkerInitializeConnectionByOid(batch.connects ? database : InvalidOid, InvalidOid,
											  BGWORKER_BYPASS_ALLOWCONN);
	StartTransactionCommand();
	PushActiveSnapshot(GetTransactionSnapshot());
	if (batch.connects || database == InvalidOid)
		look_up_relations(database);
	else
		answer_the_rest(look_up_database(database));
	PopActiveSnapshot();
	CommitTransactionCommand();
	batch.is_answered = true;
	SpinLockAcquire(&qdb_shared->mutex);
	if (qdb_shared_repair->catalog.id == batch.id)
		qdb_shared_repair->catalog = batch;
	SpinLockRelease(&qdb_shared->mutex);
	proc_exit(0);
}
