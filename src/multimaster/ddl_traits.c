/*-------------------------------------------------------------------------
 *
 * ddl_traits.c
 *		What the catalogs cannot tell about a DDL command, but its parse tree can.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/namespace.h"
#include "catalog/partition.h"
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
		case AT_AlterColumnType:
			traits->converts = true;
			traits->computes |= !keeps_values(action);
			break;
		case AT_SetIdentity:
			traits->regional |= restarts((List *) action->def);
			break;
		case AT_SetLogged:
			traits->regional = true;
			break;
		case AT_AttachPartition:
			traits->attached = partition->name;
			traits->regional = computes_bound(partition->bound);
			break;
		case AT_DetachPartition:
		case AT_DetachPartitionFinalize:
			traits->concurrent = traits->detaches = partition->concurrent;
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
	traits->relation = statement->if_not_exists ? NULL : linitial(statement->inhRelations);
	traits->regional = computes_bound(statement->partbound);
}

/* A new partition narrows the default one. */
static bool
is_harmless_partition(const CreateStmt *statement)
{
	Oid			parent;

	if (statement->partbound == NULL || statement->partbound->is_default)
		return false;
	parent = RangeVarGetRelid(linitial(statement->inhRelations), NoLock, true);
	return !OidIsValid(get_default_partition_oid(parent));
}

/*
 * The list is short on purpose.  Even a plain index rejects long values.  And a tool that
 * could create a table or a column would copy into it, and be stopped only at the drop.
 */
static bool
is_harmless(const Node *statement)
{
	const DropStmt *drop = (const DropStmt *) statement;

	switch (nodeTag(statement))
	{
		case T_GrantStmt:
		case T_AlterDefaultPrivilegesStmt:
		case T_CommentStmt:
		case T_CreatePolicyStmt:
		case T_AlterPolicyStmt:
		case T_ViewStmt:
			return true;
		case T_DropStmt:
			return drop->removeType == OBJECT_POLICY ||
				(drop->removeType == OBJECT_VIEW && drop->behavior == DROP_RESTRICT);
		case T_CreateStmt:
			return is_harmless_partition((const CreateStmt *) statement);
		default:
			return false;
	}
}

QdbDdlTraits
qdb_examine_ddl(Node *statement)
{
	QdbDdlTraits traits = {.harmless = is_harmless(statement)};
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
	}
	else if (IsA(statement, CreateStmt))
		examine_creation((CreateStmt *) statement, &traits);
	else if (IsA(statement, DropStmt) && ((DropStmt *) statement)->concurrent)
	{
		traits.relation = makeRangeVarFromNameList(linitial(((DropStmt *) statement)->objects));
		traits.concurrent = true;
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
