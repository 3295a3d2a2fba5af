/*-------------------------------------------------------------------------
 *
 * ddl_traits.c
 *		What the catalogs cannot tell about a DDL command, but its parse tree can.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "commands/defrem.h"
#include "utils/lsyscache.h"

#include "multimaster/ddl_support.h"

/* Is the USING clause absent, the column itself, or its cast to the new type? */
static bool
keeps_values(const AlterTableCmd *action)
{
	const ColumnDef *column = (ColumnDef *) action->def;
	const Node *value = column->raw_default;

	if (value == NULL)
		return true;
	if (IsA(value, TypeCast) && equal(((const TypeCast *) value)->typeName, column->typeName))
		value = ((const TypeCast *) value)->arg;
	return IsA(value, ColumnRef) && equal(((const ColumnRef *) value)->fields, list_make1(makeString(action->name)));
}

static DefElem *
find_option(const List *options, const char *name)
{
	ListCell   *cell;

	foreach(cell, options)
	{
		if (strcmp(lfirst_node(DefElem, cell)->defname, name) == 0)
			return lfirst(cell);
	}
	return NULL;
}

/* Such a value lies in the range of one region. */
static bool
restarts(const List *options)
{
	return find_option(options, "restart") != NULL || find_option(options, "start") != NULL;
}

/* MINVALUE and MAXVALUE are parsed as columns. */
static bool
computes_bound(const PartitionBoundSpec *bound)
{
	ListCell   *cell;

	if (bound == NULL)
		return false;
	foreach(cell, list_concat(list_concat_copy(bound->listdatums, bound->lowerdatums), bound->upperdatums))
	{
		Node	   *value = lfirst(cell);

		if (IsA(value, TypeCast))
			value = ((const TypeCast *) value)->arg;
		if ((!IsA(value, A_Const) && !IsA(value, ColumnRef)) || qdb_names_time(value))
			return true;
	}
	return false;
}

static bool
default_names_time(const ColumnDef *column)
{
	ListCell   *cell;

	foreach(cell, column->constraints)
	{
		const Constraint *constraint = lfirst(cell);

		if (constraint->contype == CONSTR_DEFAULT && qdb_names_time(constraint->raw_expr))
			return true;
	}
	return false;
}

static void
examine_action(const AlterTableCmd *action, QdbDdlTraits *traits)
{
	const PartitionCmd *partition = (PartitionCmd *) action->def;

	switch (action->subtype)
	{
		case AT_AddColumn:
			traits->names_time |= default_names_time((ColumnDef *) action->def);
			break;
		case AT_DropColumn:
			traits->destroys = true;
			traits->dropped_columns = lappend(traits->dropped_columns, action->name);
			break;
		case AT_AlterColumnType:
			traits->restricts = traits->converts = true;
			traits->computes |= !keeps_values(action);
			break;
		case AT_SetNotNull:
			traits->restricts = true;
			break;
		case AT_AddConstraint:
			traits->restricts = true;
			traits->skips_validation |= ((Constraint *) action->def)->contype == CONSTR_FOREIGN &&
				((Constraint *) action->def)->skip_validation;
			break;
		case AT_SetIdentity:
			traits->regional |= restarts((List *) action->def);
			break;
		case AT_SetLogged:
			traits->regional = true;
			break;
		case AT_AttachPartition:
			traits->attached = partition->name;
			traits->locked = lappend(traits->locked, partition->name);
			traits->restricts = traits->narrows = true;
			traits->regional = computes_bound(partition->bound);
			break;
		case AT_DetachPartition:
		case AT_DetachPartitionFinalize:
			traits->detached = partition->name;
			traits->concurrent = traits->detaches = partition->concurrent;
			traits->narrows = true;
			break;
		default:
			/* Any other command on partitions could move rows. */
			traits->regional |= action->def != NULL && IsA(action->def, PartitionCmd);
	}
}

static void
examine_creation(const CreateStmt *statement, QdbDdlTraits *traits)
{
	ListCell   *cell;

	foreach(cell, statement->tableElts)
	{
		const TableLikeClause *like = lfirst(cell);

		if (IsA(like, TableLikeClause) &&
			isTempNamespace(get_rel_namespace(RangeVarGetRelid(like->relation, NoLock, true))))
			traits->copies_temporary = true;
	}
	if (statement->partbound == NULL)
		return;
	traits->relation = linitial(statement->inhRelations);
	traits->locked = list_make1(traits->relation);
	traits->regional = computes_bound(statement->partbound);
	traits->restricts = traits->narrows = true;
}

static void
examine_drop(const DropStmt *statement, QdbDdlTraits *traits)
{
	ObjectType	type = statement->removeType;
	bool		of_table = type == OBJECT_TRIGGER || type == OBJECT_POLICY;
	ListCell   *cell;

	if (!of_table && type != OBJECT_TABLE && type != OBJECT_INDEX && type != OBJECT_VIEW && type != OBJECT_MATVIEW)
		return;
	foreach(cell, statement->objects)
	{
		List	   *name = list_copy(lfirst(cell));

		traits->locked = lappend(traits->locked, makeRangeVarFromNameList(of_table ? list_delete_last(name) : name));
	}
	traits->destroys = type == OBJECT_TABLE;
	traits->concurrent = statement->concurrent;
	if (statement->concurrent)
		traits->relation = linitial(traits->locked);
}

static RangeVar *
locked_relation(const Node *statement)
{
	switch (nodeTag(statement))
	{
		case T_AlterTableStmt:
			return ((const AlterTableStmt *) statement)->relation;
		case T_IndexStmt:
			return ((const IndexStmt *) statement)->relation;
		case T_RenameStmt:
			return ((const RenameStmt *) statement)->relation;
		case T_CreateTrigStmt:
			return ((const CreateTrigStmt *) statement)->relation;
		case T_CreatePolicyStmt:
			return ((const CreatePolicyStmt *) statement)->table;
		case T_AlterPolicyStmt:
			return ((const AlterPolicyStmt *) statement)->table;
		case T_ViewStmt:
			return ((const ViewStmt *) statement)->view;
		default:
			return NULL;
	}
}

QdbDdlTraits
qdb_examine_ddl(Node *statement)
{
	RangeVar   *locked = locked_relation(statement);
	QdbDdlTraits traits = {.locked = locked != NULL ? list_make1(locked) : NIL};
	ListCell   *cell;

	if (IsA(statement, AlterTableStmt))
	{
		traits.relation = ((AlterTableStmt *) statement)->relation;
		foreach(cell, ((AlterTableStmt *) statement)->cmds)
		{
			examine_action(lfirst(cell), &traits);
		}
	}
	else if (IsA(statement, IndexStmt))
	{
		traits.relation = ((IndexStmt *) statement)->relation;
		traits.concurrent = ((IndexStmt *) statement)->concurrent;
		traits.restricts = ((IndexStmt *) statement)->unique;
	}
	else if (IsA(statement, CreateStmt))
		examine_creation((CreateStmt *) statement, &traits);
	else if (IsA(statement, DropStmt))
		examine_drop((DropStmt *) statement, &traits);
	else if (IsA(statement, RenameStmt))
	{
		ObjectType	type = ((RenameStmt *) statement)->renameType;

		traits.restricts = type == OBJECT_COLUMN;
		traits.renames = type == OBJECT_TABLE || type == OBJECT_INDEX;
	}
	else if (IsA(statement, AlterSeqStmt))
		traits.regional = restarts(((AlterSeqStmt *) statement)->options);
	else if (IsA(statement, AlterDomainStmt))
		traits.restricts_domain = strchr("OCV", ((AlterDomainStmt *) statement)->subtype) != NULL;
	return traits;
}

const RangeVar *
qdb_explained_relation(const Node *statement)
{
	const ExplainStmt *explain = (const ExplainStmt *) statement;
	const Node *inner;
	DefElem    *analyze;

	if (!IsA(statement, ExplainStmt) || !IsA(explain->query, Query))
		return NULL;
	inner = ((const Query *) explain->query)->utilityStmt;
	analyze = find_option(explain->options, "analyze");
	if (inner == NULL || !IsA(inner, CreateTableAsStmt) || analyze == NULL || !defGetBoolean(analyze))
		return NULL;
	return ((const CreateTableAsStmt *) inner)->into->rel;
}
