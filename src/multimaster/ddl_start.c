/*-------------------------------------------------------------------------
 *
 * ddl_start.c
 *		What has to happen before a command takes its locks.
 *
 * Once a table is locked, the apply workers cannot write it, and its readers wait.
 * So a command waits for other regions and other migrations first; see
 * sql/multimaster/49_stops.sql.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/objectaddress.h"
#include "catalog/partition.h"
#include "catalog/pg_type.h"
#include "commands/tablecmds.h"
#include "miscadmin.h"
#include "utils/array.h"
#include "utils/builtins.h"
#include "utils/lsyscache.h"

#include "multimaster/ddl_support.h"
#include "multimaster/engine.h"

static QdbStatement prepare_call = {
	"SELECT WHERE quantadb_mm.prepare_command($1, $2, $3, $4)",
	4, (const Oid[]) {OIDOID, OIDARRAYOID, OIDARRAYOID, TEXTOID}
};
static QdbStatement drop_call = {
	"SELECT quantadb_mm.prepare_drop($1, $2, $3)", 3, (const Oid[]) {OIDOID, OIDARRAYOID, TEXTARRAYOID}
};
static QdbStatement detach_call = {
	"SELECT quantadb_mm.prepare_detach($1, $2, $3)", 3, (const Oid[]) {OIDOID, OIDOID, OIDOID}
};
static QdbStatement name_call = {
	"SELECT quantadb_mm.prepare_name($1, $2, $3, $4)", 4, (const Oid[]) {OIDOID, OIDOID, TEXTOID, OIDOID}
};
static QdbStatement column_name_call = {
	"SELECT quantadb_mm.prepare_column_name($1, $2, $3, $4)", 4, (const Oid[]) {OIDOID, OIDOID, TEXTOID, TEXTOID}
};
static QdbStatement reassign_call = {"SELECT quantadb_mm.warn_of_local_command('REASSIGN OWNED')"};

/* Will CREATE INDEX IF NOT EXISTS be skipped? */
bool
qdb_index_exists(const IndexStmt *statement)
{
	return statement->if_not_exists &&
		OidIsValid(get_relname_relid(statement->idxname,
									 get_rel_namespace(RangeVarGetRelid(statement->relation, NoLock, true))));
}

static bool
skips_all(const List *actions, Oid relid)
{
	ListCell   *cell;

	foreach(cell, actions)
	{
		const AlterTableCmd *action = lfirst(cell);
		bool		adds = action->subtype == AT_AddColumn;
		const char *column = adds ? ((ColumnDef *) action->def)->colname : action->name;

		if (!action->missing_ok || (!adds && action->subtype != AT_DropColumn) ||
			adds != (get_attnum(relid, column) != InvalidAttrNumber))
			return false;
	}
	return OidIsValid(relid);
}

/* Will IF EXISTS and IF NOT EXISTS skip all actions?  The command's own lock keeps that true. */
bool
qdb_alters_nothing(const AlterTableStmt *statement)
{
	return skips_all(statement->cmds, RangeVarGetRelid(statement->relation, NoLock, true)) &&
		skips_all(statement->cmds, RangeVarGetRelidExtended(statement->relation, AccessExclusiveLock, RVR_MISSING_OK,
															RangeVarCallbackOwnsRelation, NULL));
}

/* With "narrows", the default partition stands for the first relation. */
static Datum
oid_array(const List *relations, bool narrows)
{
	ArrayBuildState *oids = initArrayResult(OIDOID, CurrentMemoryContext, false);
	ListCell   *cell;

	foreach(cell, relations)
	{
		Oid			relid = RangeVarGetRelid((RangeVar *) lfirst(cell), NoLock, true);

		if (narrows && foreach_current_index(cell) == 0)
			relid = get_default_partition_oid(relid);
		accumArrayResult(oids, ObjectIdGetDatum(relid), false, OIDOID, CurrentMemoryContext);
	}
	return makeArrayResult(oids, CurrentMemoryContext);
}

static bool
prepare(const List *locked, Datum endangered, const char *effect)
{
	Datum		values[] = {
		ObjectIdGetDatum(GetUserId()), oid_array(locked, false), endangered, CStringGetTextDatum(effect)
	};

	return qdb_call_internal(&prepare_call, values, NULL) > 0;
}

static void
prepare_drop(const QdbDdlTraits *traits)
{
	Datum		values[] = {
		ObjectIdGetDatum(GetUserId()), oid_array(traits->locked, false),
		PointerGetDatum(strlist_to_textarray(traits->dropped_columns))
	};

	qdb_call_internal(&drop_call, values, NULL);
}

static void
prepare_detach(const QdbDdlTraits *traits)
{
	Datum		values[] = {
		ObjectIdGetDatum(GetUserId()), ObjectIdGetDatum(RangeVarGetRelid(traits->relation, NoLock, true)),
		ObjectIdGetDatum(RangeVarGetRelid(traits->detached, NoLock, true))
	};

	qdb_call_internal(&detach_call, values, NULL);
}

/* Returns whether the user owns one of the command's relations, and this region replicates its DDL. */
bool
qdb_prepare_ddl(const QdbDdlTraits *traits, bool in_block)
{
	bool		stops = traits->destroys || traits->restricts || in_block;

	if (traits->locked == NIL || traits->concurrent || !qdb_has_multimaster())
		return false;
	if (!prepare(traits->locked, oid_array(stops ? traits->locked : NIL, traits->narrows),
				 traits->destroys ? "destroys" : traits->restricts ? "restricts" : "locks"))
		return false;
	if (traits->destroys)
		prepare_drop(traits);
	if (traits->detached != NULL)
		prepare_detach(traits);
	return true;
}

static void
prepare_name(Oid schema, const char *name, Oid relid)
{
	Datum		values[] = {
		ObjectIdGetDatum(GetUserId()), ObjectIdGetDatum(schema), CStringGetTextDatum(name), ObjectIdGetDatum(relid)
	};

	if (OidIsValid(schema) && qdb_has_multimaster())
		qdb_call_internal(&name_call, values, NULL);
}

static void
prepare_column_name(const RenameStmt *statement)
{
	Datum		values[] = {
		ObjectIdGetDatum(GetUserId()), ObjectIdGetDatum(RangeVarGetRelid(statement->relation, NoLock, true)),
		CStringGetTextDatum(statement->subname), CStringGetTextDatum(statement->newname)
	};

	if (qdb_has_multimaster())
		qdb_call_internal(&column_name_call, values, NULL);
}

/* A table or a column that takes the former name of another one replaces it. */
void
qdb_prepare_name(const Node *statement, const QdbDdlTraits *traits)
{
	const CreateStmt *creation = (const CreateStmt *) statement;
	const RenameStmt *renaming = (const RenameStmt *) statement;

	if (IsA(statement, CreateStmt) && creation->relation->relpersistence != RELPERSISTENCE_TEMP)
		prepare_name(RangeVarGetCreationNamespace(creation->relation), creation->relation->relname, InvalidOid);
	else if (IsA(statement, RenameStmt) && renaming->renameType == OBJECT_COLUMN)
		prepare_column_name(renaming);
	else if (traits->renames)
	{
		Oid			relid = RangeVarGetRelid(renaming->relation, NoLock, true);

		prepare_name(get_rel_namespace(relid), renaming->newname, relid);
	}
}

/* "sources" has the OIDs of tables that the transaction will read for the first time. */
void
qdb_prepare_copy(const List *sources)
{
	ArrayBuildState *oids = initArrayResult(OIDOID, CurrentMemoryContext, false);
	ListCell   *cell;

	foreach(cell, sources)
	{
		accumArrayResult(oids, ObjectIdGetDatum(lfirst_oid(cell)), false, OIDOID, CurrentMemoryContext);
	}
	if (qdb_has_multimaster())
		(void) prepare(NIL, makeArrayResult(oids, CurrentMemoryContext), "copies");
}

/*
 * For a client's commands that fire no event trigger.  At the higher isolation
 * levels, LOCK must not take the transaction's snapshot, which any query would do.
 */
void
qdb_prepare_utility(const Node *statement)
{
	const LockStmt *lock = (const LockStmt *) statement;

	if (IsA(statement, LockStmt) && lock->mode == AccessExclusiveLock && !lock->nowait && IsTransactionBlock() &&
		!IsolationUsesXactSnapshot() && !XactReadOnly && qdb_has_multimaster())
		(void) prepare(NIL, oid_array(lock->relations, false), "restricts");
	else if (IsA(statement, ReassignOwnedStmt) && qdb_has_multimaster())
		qdb_call_internal(&reassign_call, NULL, NULL);
}
