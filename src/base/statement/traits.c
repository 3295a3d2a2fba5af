/*-------------------------------------------------------------------------
 *
 * traits.c
 *		Find a statement's row in the table of commands, and adjust it for the statement's clauses.
 *
 *-------------------------------------------------------------------------
 */
#include "server/server.h"

#include "commands/defrem.h"
#include "tcop/utility.h"

#include "base/statement/traits.h"

const char *
qdb_block_language(const DoStmt *block)
{
	ListCell   *cell;

	foreach(cell, block->args)
	{
		DefElem    *option = lfirst(cell);

		if (strcmp(option->defname, "language") == 0)
			return defGetString(option);
	}
	return NULL;
}

/* Every commit asks, and this is faster than CreateCommandTag().  ROLLBACK TO does not end the transaction. */
static QdbTraits
transaction_traits(const TransactionStmt *command)
{
	static const CommandTag tags[] = {
		[TRANS_STMT_BEGIN] = CMDTAG_BEGIN,
		[TRANS_STMT_START] = CMDTAG_START_TRANSACTION,
		[TRANS_STMT_COMMIT] = CMDTAG_COMMIT,
		[TRANS_STMT_ROLLBACK] = CMDTAG_ROLLBACK,
		[TRANS_STMT_SAVEPOINT] = CMDTAG_SAVEPOINT,
		[TRANS_STMT_RELEASE] = CMDTAG_RELEASE,
		[TRANS_STMT_ROLLBACK_TO] = CMDTAG_SAVEPOINT,
		[TRANS_STMT_PREPARE] = CMDTAG_PREPARE_TRANSACTION,
		[TRANS_STMT_COMMIT_PREPARED] = CMDTAG_COMMIT_PREPARED,
		[TRANS_STMT_ROLLBACK_PREPARED] = CMDTAG_ROLLBACK_PREPARED
	};
	QdbTraits	traits = command->kind < lengthof(tags) ? qdb_command_traits[tags[command->kind]] : 0;

	return command->chain ? traits & ~QDB_ON_REPLICA : traits;
}

static QdbTraits
copy_traits(const CopyStmt *copy)
{
	QdbTraits	traits = qdb_command_traits[copy->is_from ? CMDTAG_COPY_FROM : CMDTAG_COPY];

	return copy->is_program || (!copy->is_from && copy->filename != NULL) ? traits & ~QDB_NO_EFFECTS : traits;
}

/* Only what PL/pgSQL does is known to pass through our hooks. */
static pg_noinline QdbTraits
block_traits(const DoStmt *block)
{
	const char *language = qdb_block_language(block);
	QdbTraits	traits = qdb_command_traits[CMDTAG_DO];

	return language == NULL || strcmp(language, "plpgsql") == 0 ? traits : traits & ~(QDB_PLAIN | QDB_REPLAYABLE);
}

QdbTraits
qdb_statement_traits(const Node *statement)
{
	QdbTraits	traits;

	if (IsA(statement, TransactionStmt))
		return transaction_traits((const TransactionStmt *) statement);
	if (IsA(statement, CopyStmt))
		return copy_traits((const CopyStmt *) statement);
	if (IsA(statement, DoStmt))
		return block_traits((const DoStmt *) statement);
	traits = qdb_command_traits[CreateCommandTag(unconstify(Node *, statement))];

	/* These forms of ALTER SUBSCRIPTION do not contact the publisher. */
	return IsA(statement, RenameStmt) || IsA(statement, AlterOwnerStmt) ? traits | QDB_NO_EFFECTS : traits;
}
