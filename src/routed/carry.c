/*-------------------------------------------------------------------------
 *
 * carry.c
 *		Tell the router what a session takes along to another backend, and what pins it to this one.
 *
 * Hooks only raise suspicions, which costs a statement next to nothing.  Settings are looked at when a
 * suspect transaction commits, and pins when the session is idle again.
 *
 *-------------------------------------------------------------------------
 */
#include "routed/internal.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_language.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "executor/executor.h"
#include "mb/pg_wchar.h"
#include "server/process.h"
#include "utils/fmgroids.h"
#include "utils/syscache.h"
#include "utils/tuplestore.h"

#define SETTINGS_BYTES	(QDB_NOTE_MAX_BYTES / 2)

static bool suspect = false;	/* this transaction may have changed settings */
static bool recheck = false;	/* a pin may have gone */
static uint8 pins = 0;
static int	told_holds = -1;
static XLogRecPtr told_commit = InvalidXLogRecPtr;
static StringInfoData settings; /* as of the last suspect commit */
static StringInfoData coming;	/* as of the commit under way, if they differ */
static bool differs = false;
static bool untold = false;

static void
tell_statement(const char *name, const char *text, size_t length)
{
	QdbNote		note = {.kind = QDB_NOTE_STATEMENT};

	/* What a login trigger prepares, it prepares in the next backend too. */
	if (!qdb_is_serving())
		return;
	/* The router will send it as the client did. */
	text = pg_server_to_client(pnstrdup(text, length), length);
	if (strlen(text) >= QDB_NOTE_MAX_BYTES)
	{
		pins |= QDB_PIN_SIZE;
		return;
	}
	strlcpy(note.statement.name, name, sizeof(note.statement.name));
	note.statement.text = (QdbBytes)
	{
		(const uint8 *) text, length > 0 ? strlen(text) + 1 : 0
	};
	qdb_put_note(NULL, &note);
}

/* The command has run, at any depth.  One that has ended a transaction may have freed pstmt. */
void
qdb_carry_utility(NodeTag kind, const PlannedStmt *pstmt, const char *text)
{
	switch (kind)
	{
		case T_TransactionStmt:
		case T_ExecuteStmt:
		case T_FetchStmt:
			return;
		case T_PrepareStmt:
			text += Max(pstmt->stmt_location, 0);
			tell_statement(((const PrepareStmt *) pstmt->utilityStmt)->name, text, pstmt->stmt_len > 0 ? pstmt->stmt_len : strlen(text));
			break;
		case T_DeallocateStmt:
			text = ((const DeallocateStmt *) pstmt->utilityStmt)->name;
			tell_statement(text != NULL ? text : "", "", 0);
			break;
		case T_DiscardStmt:
			if (((const DiscardStmt *) pstmt->utilityStmt)->target == DISCARD_ALL)
				tell_statement("", "", 0);
			break;
		case T_DeclareCursorStmt:
			if (((const DeclareCursorStmt *) pstmt->utilityStmt)->options & CURSOR_OPT_HOLD)
				pins |= QDB_PIN_CURSOR;
			break;
		case T_ListenStmt:
			pins |= QDB_PIN_LISTEN;
			break;
		case T_LoadStmt:
			pins |= QDB_PIN_LIBRARY;
			break;
		default:
			break;
	}
	suspect = recheck = true;
}

static bool
is_written_in_c(Oid function)
{
	HeapTuple	tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	bool		found = HeapTupleIsValid(tuple) && ((Form_pg_proc) GETSTRUCT(tuple))->prolang == ClanguageId;

	if (HeapTupleIsValid(tuple))
		ReleaseSysCache(tuple);
	return found;
}

/* The function is about to run. */
void
qdb_carry_function(Oid function)
{
	switch (function)
	{
		case F_PG_ADVISORY_LOCK_INT8:
		case F_PG_ADVISORY_LOCK_INT4_INT4:
		case F_PG_ADVISORY_LOCK_SHARED_INT8:
		case F_PG_ADVISORY_LOCK_SHARED_INT4_INT4:
		case F_PG_TRY_ADVISORY_LOCK_INT8:
		case F_PG_TRY_ADVISORY_LOCK_INT4_INT4:
		case F_PG_TRY_ADVISORY_LOCK_SHARED_INT8:
		case F_PG_TRY_ADVISORY_LOCK_SHARED_INT4_INT4:
			pins |= QDB_PIN_LOCK;
			break;
		default:
			suspect = suspect || function == F_SET_CONFIG || (function >= FirstNormalObjectId && is_written_in_c(function));
	}
}

void
qdb_carry_before_commit(void)
{
	if ((MyXactFlags & XACT_FLAGS_ACCESSEDTEMPNAMESPACE) != 0)
		pins |= QDB_PIN_TEMPORARY;
	if (!suspect)
		return;
	if (coming.data == NULL)
	{
		MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

		initStringInfo(&coming);
		initStringInfo(&settings);
		MemoryContextSwitchTo(context);

		/*
		 * Unlike any packed settings: a session that has moved here may have
		 * some.
		 */
		appendStringInfoChar(&settings, '?');
	}
	resetStringInfo(&coming);
	qdb_pack_settings(&coming);
	if (coming.len > SETTINGS_BYTES)
		pins |= QDB_PIN_SIZE;
	else
		differs = coming.len != settings.len || memcmp(coming.data, settings.data, coming.len) != 0;
}

/* Raises no error. */
void
qdb_carry_after_transaction(bool committed)
{
	if (committed && differs)
	{
		StringInfoData spare = settings;

		settings = coming;
		coming = spare;
		untold = true;
	}
	differs = false;
}

bool
qdb_has_untold_settings(void)
{
	return untold;
}

static void
tell_changes(StringInfo into)
{
	const StringInfoData *packed = differs ? &coming : &settings;

	if (differs || untold)
	{
		QdbNote		note = {.kind = QDB_NOTE_SETTINGS,.settings = {(uint8 *) packed->data, packed->len}};

		qdb_put_note(into, &note);
	}
	if (told_holds != (pins << 1 | qdb_router_resend))
	{
		QdbNote		note = {.kind = QDB_NOTE_HOLDS,.holds = {pins, qdb_router_resend}};

		qdb_put_note(into, &note);
	}
}

void
qdb_carry_in_receipt(StringInfo answer)
{
	tell_changes(answer);
}

/* Between transactions a backend holds no other locks than those of its session. */
static bool
holds_locks(void)
{
	bool		holds = false;

	for (int i = 0; i < NUM_LOCK_PARTITIONS && !holds; i++)
	{
		QdbSharedLink *first = NULL;

		LWLockAcquire(LockHashPartitionLockByIndex(i), LW_SHARED);
		holds = qdb_shared_list_next(&MyProc->myProcLocks[i], first, PROCLOCK, procLink) != NULL;
		LWLockRelease(LockHashPartitionLockByIndex(i));
	}
	return holds;
}

static bool
has_temporary_objects(void)
{
	Relation	depend = table_open(DependRelationId, AccessShareLock);
	ScanKeyData keys[2];
	SysScanDesc scan;
	Oid			schema;
	Oid			toast;
	bool		found;

	GetTempNamespaceState(&schema, &toast);
	ScanKeyInit(&keys[0], Anum_pg_depend_refclassid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(NamespaceRelationId));
	ScanKeyInit(&keys[1], Anum_pg_depend_refobjid, BTEqualStrategyNumber, F_OIDEQ, ObjectIdGetDatum(schema));
	scan = systable_beginscan(depend, DependReferenceIndexId, true, NULL, lengthof(keys), keys);
	found = HeapTupleIsValid(systable_getnext(scan));
	systable_endscan(scan);
	table_close(depend, AccessShareLock);
	return found;
}

/* PostgreSQL shows cursors and channels only through the functions behind its views. */
static bool
returns_rows(Oid oid)
{
	LOCAL_FCINFO(call, 0);
	ReturnSetInfo rows = {.type = T_ReturnSetInfo,.econtext = CreateStandaloneExprContext(),
	.allowedModes = SFRM_ValuePerCall | SFRM_Materialize};
	FmgrInfo	function;
	bool		found = false;

	fmgr_info(oid, &function);
	InitFunctionCallInfoData(*call, &function, 0, InvalidOid, NULL, (Node *) &rows);
	do
	{
		(void) FunctionCallInvoke(call);
		found |= rows.isDone == ExprMultipleResult;
	} while (rows.isDone == ExprMultipleResult);
	if (rows.setResult != NULL)
	{
		found = tuplestore_tuple_count(rows.setResult) > 0;
		tuplestore_end(rows.setResult);
	}
	FreeExprContext(rows.econtext, true);
	return found;
}

static void
drop_pins(void)
{
	if ((pins & QDB_PIN_LOCK) && !holds_locks())
		pins &= ~QDB_PIN_LOCK;
	if (recheck && (pins & (QDB_PIN_TEMPORARY | QDB_PIN_CURSOR | QDB_PIN_LISTEN)))
	{
		StartTransactionCommand();
		if (!has_temporary_objects())
			pins &= ~QDB_PIN_TEMPORARY;
		if (!returns_rows(F_PG_CURSOR))
			pins &= ~QDB_PIN_CURSOR;
		if (!returns_rows(F_PG_LISTENING_CHANNELS))
			pins &= ~QDB_PIN_LISTEN;
		CommitTransactionCommand();
	}
	recheck = false;
}

void
qdb_carry_after_turn(bool idle)
{
	if (idle)
	{
		suspect = false;
		drop_pins();
	}
	tell_changes(NULL);
	untold = false;
	told_holds = pins << 1 | qdb_router_resend;
	if (qdb_turn_has_receipt() && told_commit != XactLastCommitEnd)
	{
		QdbNote		note = {.kind = QDB_NOTE_COMMITTED,.committed = {GetWALInsertionTimeLine(), XactLastCommitEnd}};

		told_commit = XactLastCommitEnd;
		qdb_put_note(NULL, &note);
	}
}
