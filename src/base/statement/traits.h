/*-------------------------------------------------------------------------
 *
 * traits.h
 *		The traits of a parsed statement.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_STATEMENT_TRAITS_H
#define QDB_BASE_STATEMENT_TRAITS_H

#include "nodes/parsenodes.h"

#include "base/statement/commands.h"

/* For a utility statement, including its clauses.  Uses no catalog. */
extern QdbTraits qdb_statement_traits(const Node *statement);

static inline bool
qdb_imports_snapshot(const Node *statement)
{
	const VariableSetStmt *set = (const VariableSetStmt *) statement;

	return IsA(statement, VariableSetStmt) && set->kind == VAR_SET_MULTI &&
		strcmp(set->name, "TRANSACTION SNAPSHOT") == 0;
}

/* Returns NULL if the block names none. */
extern const char *qdb_block_language(const DoStmt *block);

#endif							/* QDB_BASE_STATEMENT_TRAITS_H */
