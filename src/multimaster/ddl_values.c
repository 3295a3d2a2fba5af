/*-------------------------------------------------------------------------
 *
 * ddl_values.c
 *		Whether the expressions of a DDL command have the same values in all regions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/relation.h"
#include "access/sysattr.h"
#include "access/transam.h"
#include "catalog/namespace.h"
#include "nodes/makefuncs.h"
#include "nodes/nodeFuncs.h"
#include "optimizer/optimizer.h"
#include "parser/parse_expr.h"
#include "parser/parse_relation.h"
#include "utils/fmgroids.h"

#include "multimaster/ddl_support.h"
#include "server/executor.h"

#define LETTERS		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* The word can be a part of the string, as in an array, a range or "today 12:00". */
static bool
has_time_word(const char *string)
{
	static const char *const words[] = {"now", "today", "tomorrow", "yesterday"};

	while (*(string += strcspn(string, LETTERS)) != '\0')
	{
		size_t		length = strspn(string, LETTERS);

		for (int i = 0; i < lengthof(words); i++)
			if (strlen(words[i]) == length && pg_strncasecmp(string, words[i], length) == 0)
				return true;
		string += length;
	}
	return false;
}

static bool
find_time(Node *node, void *context)
{
	const A_Const *constant = (A_Const *) node;

	if (node == NULL)
		return false;
	if (IsA(node, A_Const))
		return !constant->isnull && IsA(&constant->val, String) && has_time_word(constant->val.sval.sval);
	return raw_expression_tree_walker(node, find_time, context);
}

/* Has the expression a string such as "now", which parse analysis can turn into a constant? */
bool
qdb_names_time(Node *raw_expression)
{
	return find_time(raw_expression, NULL);
}

/* PostgreSQL's own casts depend only on settings that travel with a command, but for one that needs today's date. */
static Node *
remove_casts(Node *node, void *context)
{
	const FuncExpr *call = (FuncExpr *) node;

	if (node == NULL)
		return NULL;
	if (IsA(node, CoerceViaIO))
		return remove_casts((Node *) ((CoerceViaIO *) node)->arg, context);
	if (IsA(node, FuncExpr) && call->funcid < FirstNormalObjectId && call->funcid != F_TIMETZ_TIME &&
		(call->funcformat == COERCE_EXPLICIT_CAST || call->funcformat == COERCE_IMPLICIT_CAST))
		return remove_casts(linitial(call->args), context);
	return expression_tree_mutator(node, remove_casts, context);
}

static bool
reads_system_column(Node *expression)
{
	Bitmapset  *columns = NULL;
	int			first;

	pull_varattnos(expression, 1, &columns);
	first = bms_next_member(columns, -1);
	return first >= 0 && first + FirstLowInvalidHeapAttributeNumber < 0;
}

static bool
converts_alike(ParseState *state, const AlterTableCmd *action)
{
	const ColumnDef *column = (ColumnDef *) copyObjectImpl(action->def);
	ColumnRef	old = {.type = T_ColumnRef,.fields = list_make1(makeString(action->name)),.location = -1};
	TypeCast	cast = {
		.type = T_TypeCast,.arg = column->raw_default != NULL ? column->raw_default : (Node *) &old,
		.typeName = column->typeName,.location = -1
	};
	Node	   *expression = transformExpr(state, (Node *) &cast, EXPR_KIND_ALTER_COL_TRANSFORM);

	return !qdb_names_time(column->raw_default) && !reads_system_column(expression) &&
		!contain_mutable_functions(remove_casts(expression, NULL));
}

/*
 * Do the command's changes of types depend on nothing but the rows?  This runs as
 * the table's owner.  The lock is released, because the command needs a stronger one.
 */
bool
qdb_converts_alike(const AlterTableStmt *statement, const char *source)
{
	Relation	rel = relation_openrv(statement->relation, AccessShareLock);
	ParseState *state = make_parsestate(NULL);
	bool		alike = true;
	ListCell   *cell;

	state->p_sourcetext = source;
	addNSItemToQuery(state, addRangeTableEntryForRelation(state, rel, AccessShareLock, NULL, false, true),
					 false, true, true);
	foreach(cell, statement->cmds)
	{
		const AlterTableCmd *action = lfirst(cell);

		alike = alike && (action->subtype != AT_AlterColumnType || converts_alike(state, action));
	}
	free_parsestate(state);
	relation_close(rel, AccessShareLock);
	return alike;
}
