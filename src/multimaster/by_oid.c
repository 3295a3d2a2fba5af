/*-------------------------------------------------------------------------
 *
 * by_oid.c
 *		Read and alter a user's relation, given its OID.
 *
 * The callers run as a superuser.  An SQL statement would look up a name, which
 * the owner can give to another relation in the meantime, and opening that one
 * can run the owner's code.  A lock does not prevent this, because the schema
 * can still be renamed.
 *
 * These functions require the same privileges and take the same locks as the
 * corresponding statements, but fire no event triggers.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/dependency.h"
#include "catalog/pg_trigger.h"
#include "commands/sequence.h"
#include "commands/tablecmds.h"
#include "commands/trigger.h"
#include "miscadmin.h"
#include "nodes/makefuncs.h"
#include "storage/lmgr.h"
#include "storage/lock.h"
#include "tcop/utility.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "multimaster/engine.h"
#include "router/backend/routed.h"

PG_FUNCTION_INFO_V1(qdb_sql_read_sequence);
PG_FUNCTION_INFO_V1(qdb_sql_peek_sequence);
PG_FUNCTION_INFO_V1(qdb_sql_lock_sequence);
PG_FUNCTION_INFO_V1(qdb_sql_restart_sequence);
PG_FUNCTION_INFO_V1(qdb_sql_create_triggers);
PG_FUNCTION_INFO_V1(qdb_sql_drop_triggers);
PG_FUNCTION_INFO_V1(qdb_sql_lock_table);
PG_FUNCTION_INFO_V1(qdb_sql_lock_key);
PG_FUNCTION_INFO_V1(qdb_sql_is_own_xid);

/* The advisory locks of SQL have 1 or 2 in this field of their tag. */
#define PRIVATE_LOCK_SPACE	0x5144

static Relation
open_relation(Oid relid, char kind, LOCKMODE mode)
{
	Relation	rel = try_relation_open(relid, mode);

	if (rel == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_TABLE),
				 errmsg("relation with OID %u does not exist", relid)));
	if (rel->rd_rel->relkind != kind)
		ereport(ERROR,
				(errcode(ERRCODE_WRONG_OBJECT_TYPE),
				 errmsg("\"%s\" is not %s", RelationGetRelationName(rel),
						kind == RELKIND_SEQUENCE ? "a sequence" : "an ordinary table")));
	return rel;
}

static Relation
open_as_owner(Oid relid, char kind, const char *command, LOCKMODE mode)
{
	Relation	rel;

	PreventCommandIfReadOnly(command);
	if (mode == AccessExclusiveLock)
		qdb_lock_exclusively(relid);
	rel = open_relation(relid, kind, mode);
	if (!has_privs_of_role(GetUserId(), rel->rd_rel->relowner))
		aclcheck_error(ACLCHECK_NOT_OWNER, get_relkind_objtype(kind), RelationGetRelationName(rel));
	return rel;
}

static Relation
open_to_alter(Oid relid, char kind, const char *command)
{
	return open_as_owner(relid, kind, command, ShareRowExclusiveLock);
}

/*
 * quantadb_mm.read_sequence(sequence, increment): the value one increment before the next one.
 * pg_sequence_last_value() would keep a lock that stops a peer from moving the sequence while we wait for that peer.
 */
Datum
qdb_sql_read_sequence(PG_FUNCTION_ARGS)
{
	Relation	rel = open_relation(PG_GETARG_OID(0), RELKIND_SEQUENCE, AccessShareLock);
	Datum		values[SEQ_COL_LASTCOL];
	bool		nulls[SEQ_COL_LASTCOL];
	SysScanDesc scan;
	HeapTuple	tuple;
	Datum		result;

	if (pg_class_aclcheck(RelationGetRelid(rel), GetUserId(), ACL_SELECT) != ACLCHECK_OK)
		aclcheck_error(ACLCHECK_NO_PRIV, OBJECT_SEQUENCE, RelationGetRelationName(rel));
	if (!RelationIsPermanent(rel) && RecoveryInProgress())
		ereport(ERROR,
				(errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
				 errmsg("cannot read unlogged sequence \"%s\" on a standby", RelationGetRelationName(rel))));

	/* The one row of a sequence is frozen, so every snapshot sees it. */
	scan = systable_beginscan(rel, InvalidOid, false, GetActiveSnapshot(), 0, NULL);
	if ((tuple = systable_getnext(scan)) == NULL)
		elog(ERROR, "sequence \"%s\" has no row", RelationGetRelationName(rel));
	heap_deform_tuple(tuple, RelationGetDescr(rel), values, nulls);
	result = DirectFunctionCall1(int8_numeric, values[SEQ_COL_LASTVAL - 1]);
	if (!DatumGetBool(values[SEQ_COL_CALLED - 1]))
		result = DirectFunctionCall2(numeric_sub, result, PG_GETARG_DATUM(1));
	systable_endscan(scan);

	/* The peer worker reads all sequences, and would deadlock with a drop of two. */
	relation_close(rel, AccessShareLock);
	return result;
}

/* quantadb_mm.peek_sequence(sequence, increment): the same, but null if the sequence is locked or has been dropped. */
Datum
qdb_sql_peek_sequence(PG_FUNCTION_ARGS)
{
	Oid			relid = PG_GETARG_OID(0);
	Datum		result;

	if (!ConditionalLockRelationOid(relid, AccessShareLock))
		PG_RETURN_NULL();
	fcinfo->isnull = !SearchSysCacheExists1(RELOID, ObjectIdGetDatum(relid));
	result = fcinfo->isnull ? (Datum) 0 : qdb_sql_read_sequence(fcinfo);
	UnlockRelationOid(relid, AccessShareLock);
	return result;
}

/* quantadb_mm.lock_sequence(sequence): make nextval() wait until the end of this transaction. */
Datum
qdb_sql_lock_sequence(PG_FUNCTION_ARGS)
{
	relation_close(open_to_alter(PG_GETARG_OID(0), RELKIND_SEQUENCE, "ALTER SEQUENCE"), NoLock);
	PG_RETURN_VOID();
}

/* The parser, too, represents a large integer as a Float. */
static DefElem *
number_option(char *name, int64 value)
{
	return makeDefElem(name, (Node *) makeFloat(psprintf(INT64_FORMAT, value)), -1);
}

/* quantadb_mm.restart_sequence(sequence, minimum, maximum, start) */
Datum
qdb_sql_restart_sequence(PG_FUNCTION_ARGS)
{
	Oid			relid = PG_GETARG_OID(0);
	Relation	rel = open_to_alter(relid, RELKIND_SEQUENCE, "ALTER SEQUENCE");
	char	   *name = pstrdup(RelationGetRelationName(rel));
	AlterSeqStmt *statement = makeNode(AlterSeqStmt);

	statement->sequence = makeRangeVar(get_namespace_name(RelationGetNamespace(rel)), name, -1);
	statement->options = list_make5(number_option("minvalue", PG_GETARG_INT64(1)),
									number_option("maxvalue", PG_GETARG_INT64(2)),
									number_option("start", PG_GETARG_INT64(3)),
									number_option("restart", PG_GETARG_INT64(3)),
									makeDefElem("cycle", (Node *) makeBoolean(false), -1));
	relation_close(rel, NoLock);

	/*
	 * PostgreSQL alters a sequence only by name.  But that accepts nothing
	 * except a sequence and runs no code of a user, and the error undoes it.
	 */
	if (AlterSequence(make_parsestate(NULL), statement).objectId != relid)
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("could not alter sequence \"%s\" because its schema was renamed concurrently", name),
				 errhint("Retry the transaction.")));
	CommandCounterIncrement();
	PG_RETURN_VOID();
}

/* "type" is a value of pg_trigger.tgtype.  A schema that was dumped in another region has the trigger already. */
static void
create_trigger(Oid relid, char *name, char *function, int16 type)
{
	CreateTrigStmt *statement = makeNode(CreateTrigStmt);

	statement->replace = true;
	statement->trigname = name;
	statement->funcname = list_make2(makeString(QDB_MM_SCHEMA), makeString(function));
	statement->row = TRIGGER_FOR_ROW(type);
	statement->timing = type & TRIGGER_TYPE_TIMING_MASK;
	statement->events = type & TRIGGER_TYPE_EVENT_MASK;
	CreateTriggerFiringOn(statement, NULL, relid, InvalidOid, InvalidOid, InvalidOid, InvalidOid, InvalidOid,
						  NULL, false, false, TRIGGER_FIRES_ALWAYS);
	CommandCounterIncrement();
}

/* quantadb_mm.create_triggers(relation) */
Datum
qdb_sql_create_triggers(PG_FUNCTION_ARGS)
{
	Oid			relid = PG_GETARG_OID(0);
	Relation	rel = open_to_alter(relid, RELKIND_RELATION, "CREATE TRIGGER");

	/*
	 * A running statement would write its remaining rows without the
	 * triggers.
	 */
	CheckTableNotInUse(rel, "ALTER TABLE");
	create_trigger(relid, "quantadb_capture", "capture_change",
				   TRIGGER_TYPE_ROW | TRIGGER_TYPE_INSERT | TRIGGER_TYPE_UPDATE | TRIGGER_TYPE_DELETE);
	create_trigger(relid, "quantadb_no_truncate", "refuse_truncate", TRIGGER_TYPE_BEFORE | TRIGGER_TYPE_TRUNCATE);
	relation_close(rel, NoLock);
	PG_RETURN_VOID();
}

static void
drop_trigger(Oid relid, const char *name)
{
	ObjectAddress trigger = {TriggerRelationId, get_trigger_oid(relid, name, true)};

	if (OidIsValid(trigger.objectId))
		performDeletion(&trigger, DROP_RESTRICT, 0);
	CommandCounterIncrement();
}

/* quantadb_mm.drop_triggers(relation) */
Datum
qdb_sql_drop_triggers(PG_FUNCTION_ARGS)
{
	Oid			relid = PG_GETARG_OID(0);

	relation_close(open_as_owner(relid, RELKIND_RELATION, "DROP TRIGGER", AccessExclusiveLock), NoLock);
	drop_trigger(relid, "quantadb_capture");
	drop_trigger(relid, "quantadb_no_truncate");
	PG_RETURN_VOID();
}

/* quantadb_mm.lock_table(relation, mode), with a mode as pg_locks shows it. */
Datum
qdb_sql_lock_table(PG_FUNCTION_ARGS)
{
	const char *name = text_to_cstring(PG_GETARG_TEXT_PP(1));
	char		kind = get_rel_relkind(PG_GETARG_OID(0));
	LOCKMODE	mode = AccessShareLock;

	if (kind != RELKIND_PARTITIONED_TABLE)
		kind = RELKIND_RELATION;
	while (strcmp(GetLockmodeName(DEFAULT_LOCKMETHOD, mode), name) != 0)
	{
		if (++mode > MaxLockMode)
			elog(ERROR, "unrecognized lock mode \"%s\"", name);
	}
	relation_close(open_as_owner(PG_GETARG_OID(0), kind, "LOCK TABLE", mode), NoLock);
	PG_RETURN_VOID();
}

/* quantadb_mm.lock_key(class, key, exclusive, wait): like an advisory lock, which any role could take. */
Datum
qdb_sql_lock_key(PG_FUNCTION_ARGS)
{
	LOCKMODE	mode = PG_GETARG_BOOL(2) ? ExclusiveLock : ShareLock;
	LOCKTAG		tag;

	SET_LOCKTAG_ADVISORY(tag, MyDatabaseId, PG_GETARG_OID(0), (uint32) PG_GETARG_INT32(1), PRIVATE_LOCK_SPACE);
	PG_RETURN_BOOL(LockAcquire(&tag, mode, false, !PG_GETARG_BOOL(3)) != LOCKACQUIRE_NOT_AVAIL);
}

/* quantadb_mm.is_own(xid) */
Datum
qdb_sql_is_own_xid(PG_FUNCTION_ARGS)
{
	PG_RETURN_BOOL(TransactionIdIsCurrentTransactionId(DatumGetTransactionId(PG_GETARG_DATUM(0))));
}
