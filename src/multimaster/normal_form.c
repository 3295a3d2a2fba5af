/*-------------------------------------------------------------------------
 *
 * normal_form.c
 *		Remove the details of an expression that a dump and a restore change.
 *
 * Parsing the text of an expression does not always give the same tree again.
 * The parser joins nested ANDs and ORs, and moves the cast of an array
 * constructor to its elements.  Both occur in ordinary constraints, through
 * BETWEEN and IN, so regions that compare their schemas do the same first.
 * Unlike the planner's simplification, this evaluates nothing.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "fmgr.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "server/executor.h"

PG_FUNCTION_INFO_V1(qdb_sql_normal_form);

static Node *
substitute(Node *node, void *element)
{
	if (node != NULL && IsA(node, CaseTestExpr))
		return element;
	return expression_tree_mutator(node, substitute, element);
}

static Node *
cast_elements(const ArrayCoerceExpr *cast)
{
	ArrayExpr  *array = castNode(ArrayExpr, cast->arg);
	ListCell   *cell;

	array->array_typeid = cast->resulttype;
	array->element_typeid = exprType((Node *) cast->elemexpr);
	foreach(cell, array->elements)
	{
		lfirst(cell) = substitute((Node *) cast->elemexpr, lfirst(cell));
	}
	return (Node *) array;
}

static void
flatten(BoolExpr *expression)
{
	List	   *arguments = NIL;
	ListCell   *cell;

	foreach(cell, expression->args)
	{
		BoolExpr   *inner = lfirst(cell);

		if (IsA(inner, BoolExpr) && inner->boolop == expression->boolop)
			arguments = list_concat(arguments, inner->args);
		else
			arguments = lappend(arguments, inner);
	}
	expression->args = arguments;
}

static Node *
normalize(Node *node, void *context)
{
	if (node == NULL)
		return NULL;
	if (IsA(node, Query))
		return (Node *) query_tree_mutator((Query *) node, normalize, context, 0);
	node = expression_tree_mutator(node, normalize, context);
	if (is_andclause(node) || is_orclause(node))
		flatten((BoolExpr *) node);
	else if (IsA(node, ArrayCoerceExpr))
	{
		ArrayCoerceExpr *cast = (ArrayCoerceExpr *) node;

		if (IsA(cast->arg, ArrayExpr) && !((ArrayExpr *) cast->arg)->multidims)
			return cast_elements(cast);
	}
	return node;
}

/* quantadb_mm.normal_form(tree) */
Datum
qdb_sql_normal_form(PG_FUNCTION_ARGS)
{
	Node	   *tree = stringToNode(text_to_cstring(PG_GETARG_TEXT_PP(0)));

	PG_RETURN_TEXT_P(cstring_to_text(nodeToString(normalize(tree, NULL))));
}
