/*-------------------------------------------------------------------------
 *
 * pins.c
 *		Report pins to the router: session state that cannot be re-created in another backend.
 *
 * The hooks set a pin whenever such state may have been created, which is cheap.  Whether the state
 * still exists is checked when the session becomes idle.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/state/state.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/pg_class.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_namespace.h"
#include "executor/executor.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "server/process.h"
#include "server/settings.h"
#include "server/slots.h"
#include "storage/lmgr.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/syscache.h"
#include "utils/tuplestore.h"

#include "base/statement/commands.h"
#include "core/router/carry.h"

/*
 * Pins whose state cannot be inspected.  A connection pool clears them with DISCARD ALL before it
 * reuses the session.
 */
#define UNTIL_DISCARD	(QDB_PIN_UNLOGGED | QDB_PIN_SEED | QDB_PIN_EXTENSION)

/* Pins whose state may be left when they are gone.  The schema of temporary objects is. */
#define TAINTING		(QDB_PIN_SEED | QDB_PIN_EXTENSION | QDB_PIN_LIBRARY | QDB_PIN_TEMPORARY)

static uint16 pins = 0;
static bool recheck = false;	/* a pin may have been released */
static bool may_use_sequence = false;	/* since the last commit */
static bool locks_may_differ = false;	/* from when the session was last idle */
static GucRealCheckHook next_check_seed;

/* The values last sent to the router. */
static bool sent = false;
static uint16 sent_pins = 0;
static bool sent_resend = true;

void
qdb_set_pin(uint16 pin, bool holds)
{
	pins = holds ? pins | pin : pins & ~pin;
}

/* Includes those that the current request has set. */
bool
qdb_has_pins(void)
{
	return ((pins | sent_pins) & ~QDB_PIN_DISTRIBUTED) != 0;
}

void
qdb_recheck_pins(void)
{
	recheck = true;
}

/* SET, set_config() and the SET clause of a function all pass through the parameter's check hook. */
static bool
check_seed(double *value, void **extra, GucSource source)
{
	if (source == PGC_S_SESSION)
		pins |= QDB_PIN_SEED;
	return next_check_seed(value, extra, source);
}

void
qdb_watch_seed(void)
{
	struct config_generic *seed = qdb_find_setting("seed");

	next_check_seed = qdb_check_hook(seed, real);
	qdb_check_hook(seed, real) = check_seed;
}

static void
note_if_unlogged(Oid relation)
{
	HeapTuple	tuple;

	/* A login trigger runs again on the next server. */
	if (relation < FirstNormalObjectId || qdb_has_used_unlogged() || !qdb_is_serving())
		return;
	tuple = SearchSysCache1(RELOID, ObjectIdGetDatum(relation));
	if (!HeapTupleIsValid(tuple))
		return;
	if (((Form_pg_class) GETSTRUCT(tuple))->relpersistence == RELPERSISTENCE_UNLOGGED && !qdb_note_unlogged_use())
		qdb_set_pin(QDB_PIN_UNLOGGED, true);
	ReleaseSysCache(tuple);
}

List *
qdb_list_locked_relations(void)
{
	List	   *relations = NIL;

	/* Only this backend writes to fpRelId, so reading it needs no lock. */
	for (int i = 0; i < qdb_fast_path_slots(); i++)
	{
		if (MyProc->fpRelId[i] >= FirstNormalObjectId)
			relations = lappend_oid(relations, MyProc->fpRelId[i]);
	}
	for (int i = 0; i < NUM_LOCK_PARTITIONS; i++)
	{
		QdbSharedLink *link = NULL;
		PROCLOCK   *lock;

		/* Another backend can add only a lock that it takes from fpRelId. */
		if (qdb_shared_list_next(&MyProc->myProcLocks[i], link, PROCLOCK, procLink) == NULL)
			continue;
		LWLockAcquire(LockHashPartitionLockByIndex(i), LW_SHARED);
		while ((lock = qdb_shared_list_next(&MyProc->myProcLocks[i], link, PROCLOCK, procLink)) != NULL)
		{
			if (lock->tag.myLock->tag.locktag_type == LOCKTAG_RELATION)
				relations = lappend_oid(relations, lock->tag.myLock->tag.locktag_field2);
			link = &lock->procLink;
		}
		LWLockRelease(LockHashPartitionLockByIndex(i));
	}
	return relations;
}

/* The relation may be unlocked, so it must not be opened.  Only its lock ID is read. */
bool
qdb_holds_lock(Oid relation, LOCKMODE mode, bool or_stronger)
{
	RelationData data = {.rd_lockInfo.lockRelId = {.relId = relation,.dbId = MyDatabaseId}};

	return CheckRelationLockedByMe(&data, mode, or_stronger);
}

static void
note_locked_relations(LOCKMODE mode)
{
	ListCell   *cell;

	foreach(cell, qdb_list_locked_relations())
	{
		if (qdb_holds_lock(lfirst_oid(cell), mode, false))
			note_if_unlogged(lfirst_oid(cell));
	}
}

bool
qdb_may_have_used_sequence(void)
{
	return may_use_sequence;
}

void
qdb_pin_before_commit(void)
{
	if ((MyXactFlags & XACT_FLAGS_ACCESSEDTEMPNAMESPACE) != 0)
		pins |= QDB_PIN_TEMPORARY;

	/*
	 * A plan does not list a sequence whose name is computed at run time, or that of an identity column.
	 * Every use of a sequence takes a RowExclusiveLock until the end of the transaction, so check the locks.
	 */
	if (may_use_sequence)
		note_locked_relations(RowExclusiveLock);
	may_use_sequence = false;
}

/* No hook reports an identity column.  Its value stays in the session even if the query fails. */
void
qdb_pin_starting_query(const QueryDesc *query)
{
	may_use_sequence |= query->operation != CMD_SELECT || query->plannedstmt->hasModifyingCTE;
}

/*
 * Called after the executor has run.  The plan lists the sequences that it names, but not the
 * partitions that it inserts into.
 */
void
qdb_pin_query(const QueryDesc *query)
{
	ListCell   *cell;

	foreach(cell, query->plannedstmt->relationOids)
	{
		note_if_unlogged(lfirst_oid(cell));
	}
	foreach(cell, query->estate->es_tuple_routing_result_relations)
	{
		note_if_unlogged(RelationGetRelid(lfirst_node(ResultRelInfo, cell)->ri_RelationDesc));
	}
}

/* The relation was just created, so it is visible only in the relation cache. */
void
qdb_pin_new_relation(Oid oid)
{
	Relation	relation = RelationIdGetRelation(oid);

	if (!RelationIsValid(relation))
		return;
	if (relation->rd_rel->relpersistence == RELPERSISTENCE_UNLOGGED && !qdb_note_unlogged_use())
		qdb_set_pin(QDB_PIN_UNLOGGED, true);
	RelationClose(relation);
}

/* COPY has locked the partitions that it has used, and ignores other children. */
static void
pin_copy(const CopyStmt *copy)
{
	Oid			relation = copy->relation != NULL ? RangeVarGetRelid(copy->relation, NoLock, true) : InvalidOid;

	if (!OidIsValid(relation))
		return;
	may_use_sequence |= copy->is_from;
	note_if_unlogged(relation);
	if (get_rel_relkind(relation) == RELKIND_PARTITIONED_TABLE)
		note_locked_relations(copy->is_from ? RowExclusiveLock : AccessShareLock);
}

/* Called after a utility command; see qdb_track_utility. */
void
qdb_pin_utility(CommandTag tag, const PlannedStmt *pstmt)
{
	switch (tag)
	{
		case CMDTAG_COPY:
			pin_copy((const CopyStmt *) pstmt->utilityStmt);
			break;
		case CMDTAG_DECLARE_CURSOR:
			if (((const DeclareCursorStmt *) pstmt->utilityStmt)->options & CURSOR_OPT_HOLD)
				pins |= QDB_PIN_CURSOR;
			break;
		case CMDTAG_DISCARD_ALL:
			qdb_is_tainted |= (pins & TAINTING) != 0;
			pins &= ~UNTIL_DISCARD;
			locks_may_differ = true;
			break;
		case CMDTAG_LISTEN:
			pins |= QDB_PIN_LISTEN;
			break;
		case CMDTAG_LOAD:
			pins |= QDB_PIN_LIBRARY;
			break;
		default:
			if ((qdb_command_traits[tag] & QDB_KNOWN_STATE) == 0)
				pins |= QDB_PIN_EXTENSION;
	}
	recheck = true;
}

bool
qdb_is_slot_function(Oid function)
{
	switch (function)
	{
		case F_PG_CREATE_PHYSICAL_REPLICATION_SLOT:
		case F_PG_CREATE_LOGICAL_REPLICATION_SLOT:
		case F_PG_COPY_PHYSICAL_REPLICATION_SLOT_NAME_NAME:
		case F_PG_COPY_PHYSICAL_REPLICATION_SLOT_NAME_NAME_BOOL:
		case F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME:
		case F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL:
		case F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL_NAME:
		case F_PG_DROP_REPLICATION_SLOT:
		case F_PG_REPLICATION_SLOT_ADVANCE:
		case F_PG_LOGICAL_SLOT_GET_CHANGES:
		case F_PG_LOGICAL_SLOT_GET_BINARY_CHANGES:
			return true;
		default:
			return false;
	}
}

bool
qdb_is_transaction_lock(Oid function)
{
	switch (function)
	{
		case F_PG_ADVISORY_XACT_LOCK_INT8:
		case F_PG_ADVISORY_XACT_LOCK_INT4_INT4:
		case F_PG_ADVISORY_XACT_LOCK_SHARED_INT8:
		case F_PG_ADVISORY_XACT_LOCK_SHARED_INT4_INT4:
		case F_PG_TRY_ADVISORY_XACT_LOCK_INT8:
		case F_PG_TRY_ADVISORY_XACT_LOCK_INT4_INT4:
		case F_PG_TRY_ADVISORY_XACT_LOCK_SHARED_INT8:
		case F_PG_TRY_ADVISORY_XACT_LOCK_SHARED_INT4_INT4:
			return true;
		default:
			return false;
	}
}

bool
qdb_acquires_session_lock(Oid function)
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
			return true;
		default:
			return false;
	}
}

/* Called before a function is executed. */
void
qdb_pin_function(Oid function)
{
	if (qdb_acquires_session_lock(function))
	{
		pins |= QDB_PIN_LOCK;
		locks_may_differ = true;
	}
	switch (function)
	{
		case F_PG_ADVISORY_UNLOCK_INT8:
		case F_PG_ADVISORY_UNLOCK_INT4_INT4:
		case F_PG_ADVISORY_UNLOCK_SHARED_INT8:
		case F_PG_ADVISORY_UNLOCK_SHARED_INT4_INT4:
		case F_PG_ADVISORY_UNLOCK_ALL:
			locks_may_differ = true;
			break;
		case F_NEXTVAL:
		case F_SETVAL_REGCLASS_INT8:
		case F_SETVAL_REGCLASS_INT8_BOOL:
			may_use_sequence = true;
			break;
		case F_SETSEED:
			pins |= QDB_PIN_SEED;
			break;
		case F_PG_BACKUP_START:
			pins |= QDB_PIN_BACKUP;
			break;
		case F_PG_REPLICATION_ORIGIN_SESSION_SETUP:
		case F_PG_REPLICATION_ORIGIN_SESSION_RESET:
			if (!RecoveryInProgress())
				pins |= QDB_PIN_ORIGIN;
			recheck = true;
			break;
		default:
			if (qdb_is_slot_function(function))
				pins |= QDB_PIN_SLOT;
	}
}

/* Between transactions, a backend holds only session-level locks. */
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

/* PostgreSQL exposes cursors and LISTEN channels only through set-returning functions. */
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

/* Between statements, a backend holds only its temporary slots. */
static bool
holds_slots(void)
{
	bool		holds = false;

	for (int i = 0; i < max_replication_slots && !holds; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		SpinLockAcquire(&slot->mutex);
		holds = slot->in_use && qdb_slot_holder(slot) == MyProcPid;
		SpinLockRelease(&slot->mutex);
	}
	return holds;
}

/* Must be called outside a transaction. */
void
qdb_drop_unused_pins(void)
{
	qdb_is_tainted |= (pins & TAINTING) != 0;
	if ((pins & QDB_PIN_LOCK) && !holds_locks())
		pins &= ~QDB_PIN_LOCK;
	if ((pins & QDB_PIN_SLOT) && !holds_slots())
		pins &= ~QDB_PIN_SLOT;
	if ((pins & QDB_PIN_BACKUP) && get_backup_status() == SESSION_BACKUP_NONE)
		pins &= ~QDB_PIN_BACKUP;
	if (recheck && (pins & (QDB_PIN_TEMPORARY | QDB_PIN_CURSOR | QDB_PIN_LISTEN | QDB_PIN_ORIGIN)))
	{
		StartTransactionCommand();
		if (!has_temporary_objects())
			pins &= ~QDB_PIN_TEMPORARY;
		if (!returns_rows(F_PG_CURSOR))
			pins &= ~QDB_PIN_CURSOR;
		if (!returns_rows(F_PG_LISTENING_CHANNELS))
			pins &= ~QDB_PIN_LISTEN;
		if ((pins & QDB_PIN_ORIGIN) && !DatumGetBool(OidFunctionCall0(F_PG_REPLICATION_ORIGIN_SESSION_IS_SETUP)))
			pins &= ~QDB_PIN_ORIGIN;
		CommitTransactionCommand();
	}
	recheck = locks_may_differ = false;
}

/*
 * Returns the pins that a CARRY note can cover, or 0.  A rollback does not undo changes to session-level
 * locks, so after an interrupted change they would not be the ones that the client knows of.
 */
uint16
qdb_pins_to_carry(void)
{
	if (!locks_may_differ)
		return (pins | sent_pins) & QDB_CARRIED_PINS;
	return (sent_pins & QDB_PIN_LOCK) != 0 ? 0 : (pins | sent_pins) & QDB_PIN_LISTEN;
}

/* The router already has these pins. */
void
qdb_restore_pins(uint16 carried)
{
	pins |= carried;
	sent_pins = carried;
	recheck = true;
	qdb_publish_pins(pins);
}

/*
 * Emits a HOLDS note if the router's values are out of date, and returns whether it did.  "into" is as
 * for qdb_put_note.
 */
static bool
send_pins(StringInfo into, uint16 held)
{
	QdbNote		note;

	if (sent && sent_pins == held && sent_resend == qdb_router_resend)
		return false;
	note.kind = QDB_NOTE_HOLDS;
	note.holds.pins = held;
	note.holds.resend = qdb_router_resend;
	qdb_put_note(into, &note);
	if (into == NULL)
	{
		sent = true;
		sent_pins = held;
		qdb_publish_pins(held);
		sent_resend = qdb_router_resend;
	}
	return true;
}

/* Called at the end of a request. */
void
qdb_report_pins(void)
{
	(void) send_pins(NULL, pins);
}

/* Called at a switch, with what the router has for the new session.  It has no pins. */
void
qdb_adopt_pins(bool is_known, bool resend)
{
	sent = is_known;
	sent_resend = resend;
}

/* The router reads a receipt only if the transaction has committed, and then its outcome is certain. */
void
qdb_put_pins_in_receipt(StringInfo answer)
{
	(void) send_pins(answer, pins & ~QDB_PIN_EXTERNAL_EFFECT);
}

/* During a request, anything that forbids resending it must reach the router before execution continues. */
void
qdb_forbid_resend_now(void)
{
	bool		has_effects = (pins & QDB_PIN_EXTERNAL_EFFECT) != 0;

	if (qdb_is_serving() && (has_effects || !qdb_router_resend) && send_pins(NULL, has_effects ? sent_pins | QDB_PIN_EXTERNAL_EFFECT : sent_pins))
		pq_flush();
}
