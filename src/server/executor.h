/*-------------------------------------------------------------------------
 *
 * executor.h
 *		Version compatibility for the executor and its hooks.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_EXECUTOR_H
#define QDB_SERVER_EXECUTOR_H

#include "server/server.h"

#include "executor/executor.h"
#include "parser/analyze.h"
#include "parser/parser.h"
#include "utils/fmgroids.h"
#include "nodes/nodeFuncs.h"

#if PG_VERSION_NUM >= 180000
#define QDB_EXECUTOR_RUN_PARAMS	QueryDesc *query, ScanDirection direction, uint64 count
#define QDB_EXECUTOR_RUN_ARGS	query, direction, count
#else
#define QDB_EXECUTOR_RUN_PARAMS	QueryDesc *query, ScanDirection direction, uint64 count, bool execute_once
#define QDB_EXECUTOR_RUN_ARGS	query, direction, count, execute_once
#endif

#if PG_VERSION_NUM >= 190000
#define QDB_PLANNER_PARAMS	Query *query, const char *text, int options, ParamListInfo params, struct ExplainState *explain
#define QDB_PLANNER_ARGS	query, text, options, params, explain
#define QDB_PLANNER_ARGS_OF(query, text, options, params)	query, text, options, params, NULL
#else
#define QDB_PLANNER_PARAMS	Query *query, const char *text, int options, ParamListInfo params
#define QDB_PLANNER_ARGS	query, text, options, params
#define QDB_PLANNER_ARGS_OF(query, text, options, params)	query, text, options, params
#endif

#if PG_VERSION_NUM >= 190000
#define QDB_POST_ANALYZE_PARAMS	ParseState *pstate, Query *query, const JumbleState *jstate
#else
#define QDB_POST_ANALYZE_PARAMS	ParseState *pstate, Query *query, JumbleState *jstate
#endif

/*
 * The parameter types that the analysis of a Parse message or of PREPARE has resolved.  Returns
 * their number, or -1 for any other analysis (postgres.md 92).
 */
static inline int
qdb_resolved_parameters(const ParseState *pstate, const Oid **types)
{
	const struct
	{
		Oid		  **paramTypes;
		int		   *numParams;
	}		   *state = pstate->p_ref_hook_state;

	if (pstate->p_coerce_param_hook == NULL)
		return -1;
	*types = *state->paramTypes;
	return *state->numParams;
}

/* Is this expression step the call of a strict function with one or two arguments? */
#if PG_VERSION_NUM >= 180000
#define qdb_is_strict_call(opcode)	((opcode) == EEOP_FUNCEXPR_STRICT_1 || (opcode) == EEOP_FUNCEXPR_STRICT_2)
#else
#define qdb_is_strict_call(opcode)	((opcode) == EEOP_FUNCEXPR_STRICT)
#endif

/* The last step of an expression that returns a value. */
#if PG_VERSION_NUM >= 180000
#define QDB_EEOP_DONE	EEOP_DONE_RETURN
#else
#define QDB_EEOP_DONE	EEOP_DONE
#endif

/* The WHEN NOT MATCHED actions of MERGE for a result relation. */
#if PG_VERSION_NUM >= 170000
#define qdb_merge_insert_actions(relation)	((relation)->ri_MergeActions[MERGE_WHEN_NOT_MATCHED_BY_TARGET])
#else
#define qdb_merge_insert_actions(relation)	((relation)->ri_notMatchedMergeAction)
#endif

/* Does the plan modify this entry of its range table? */
#if PG_VERSION_NUM >= 190000
#define qdb_writes_relation(plan, index)	bms_is_member(index, (plan)->resultRelationRelids)
#else
#define qdb_writes_relation(plan, index)	list_member_int((plan)->resultRelations, index)
#endif

/* Is a backslash an escape character in ordinary string literals? */
#if PG_VERSION_NUM >= 190000
#define qdb_backslash_escapes()	false
#else
#define qdb_backslash_escapes()	(!standard_conforming_strings)
#endif

/* Identifier of a system cache. */
#if PG_VERSION_NUM >= 190000
#define QdbCacheId	SysCacheIdentifier
#else
#define QdbCacheId	int
#endif

/* pg_logical_emit_message(), which has a fourth argument from 17 on. */
#if PG_VERSION_NUM >= 170000
#define qdb_emits_message(function) \
	((function) == F_PG_LOGICAL_EMIT_MESSAGE_BOOL_TEXT_TEXT_BOOL || (function) == F_PG_LOGICAL_EMIT_MESSAGE_BOOL_TEXT_BYTEA_BOOL)
#else
#define qdb_emits_message(function) \
	((function) == F_PG_LOGICAL_EMIT_MESSAGE_BOOL_TEXT_TEXT || (function) == F_PG_LOGICAL_EMIT_MESSAGE_BOOL_TEXT_BYTEA)
#endif

/* PostgreSQL 15 declares the callbacks of tree walks with empty parentheses, which mean no parameters in C23. */
#if PG_VERSION_NUM < 160000
#define QDB_AS_WALKER(walker)	((bool (*) ()) (pg_funcptr_t) (walker))
#define QDB_AS_MUTATOR(mutator) ((Node *(*) ()) (pg_funcptr_t) (mutator))

#define expression_tree_walker(node, walker, context) expression_tree_walker(node, QDB_AS_WALKER(walker), context)
#define raw_expression_tree_walker(node, walker, context) \
	raw_expression_tree_walker(node, QDB_AS_WALKER(walker), context)
#define planstate_tree_walker(state, walker, context) planstate_tree_walker(state, QDB_AS_WALKER(walker), context)
#define query_tree_walker(query, walker, context, flags) query_tree_walker(query, QDB_AS_WALKER(walker), context, flags)
#define expression_tree_mutator(node, mutator, context) expression_tree_mutator(node, QDB_AS_MUTATOR(mutator), context)
#define query_tree_mutator(query, mutator, context, flags) \
	query_tree_mutator(query, QDB_AS_MUTATOR(mutator), context, flags)
#endif

#endif							/* QDB_SERVER_EXECUTOR_H */
