/*-------------------------------------------------------------------------
 *
 * sequence_use.c
 *		How the default of a column uses nextval().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "fmgr.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "server/executor.h"

PG_FUNCTION_INFO_V1(qdb_sql_sequence_use);

static bool
calls_nextval(Node *node, void *context)
{
	if (node == NULL)
		return false;
	if (IsA(node, FuncExpr) && ((FuncExpr *) node)->funcid == F_NEXTVAL)
		return true;
	return expression_tree_walker(node, calls_nextval, context);
}

/* An explicit cast to a length stays, because it cuts a value off without an error. */
static Node *
without_casts(Node *node)
{
	for (;;)
	{
		const FuncExpr *call = (FuncExpr *) node;

		if (IsA(node, RelabelType))
			node = (Node *) ((RelabelType *) node)->arg;
		else if (IsA(node, CoerceViaIO))
			node = (Node *) ((CoerceViaIO *) node)->arg;
		else if (IsA(node, CoerceToDomain))
			node = (Node *) ((CoerceToDomain *) node)->arg;
		else if (IsA(node, FuncExpr) &&
				 (call->funcformat == COERCE_IMPLICIT_CAST ||
				  (call->funcformat == COERCE_EXPLICIT_CAST && list_length(call->args) == 1)))
			node = linitial(call->args);
		else
			return node;
	}
}

static bool
is_next_value(Node *node)
{
	const FuncExpr *call = (FuncExpr *) without_casts(node);

	return IsA(call, FuncExpr) && call->funcid == F_NEXTVAL && IsA(linitial(call->args), Const);
}

static bool
is_prefixed_value(Node *node)
{
	const OpExpr *join = (OpExpr *) without_casts(node);

	return IsA(join, OpExpr) && (join->opfuncid == F_TEXTCAT || join->opfuncid == F_TEXTANYCAT) &&
		IsA(linitial(join->args), Const) && is_next_value(lsecond(join->args));
}

/* quantadb_mm.sequence_use(tree) */
Datum
qdb_sql_sequence_use(PG_FUNCTION_ARGS)
{
	Node	   *tree = stringToNode(text_to_cstring(PG_GETARG_TEXT_PP(0)));

	if (!calls_nextval(tree, NULL))
		PG_RETURN_NULL();
	if (is_next_value(tree))
		PG_RETURN_TEXT_P(cstring_to_text("plain"));
	PG_RETURN_TEXT_P(cstring_to_text(is_prefixed_value(tree) ? "prefixed" : "computed"));
}
