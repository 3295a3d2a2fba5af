/*-------------------------------------------------------------------------
 *
 * database_copies.c
 *		Count the commands that copy the directory of a database.
 *
 * A backup that overlaps one cannot restore that database (postgres.md 146), although the backup command succeeds.
 *
 * Process: backends; the coordinator reads the counts.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "catalog/pg_database.h"
#include "commands/defrem.h"
#include "server/hooks.h"
#include "storage/ipc.h"

#include "backup/backup.h"
#include "base/shared.h"

static ProcessUtility_hook_type next_utility;
static object_access_hook_type next_object_access;

static bool in_command = false;
static bool counted = false;

static bool
copies_directory(const Node *command)
{
	ListCell   *cell;

	if (IsA(command, CreatedbStmt))
	{
		foreach(cell, ((const CreatedbStmt *) command)->options)
		{
			DefElem    *option = lfirst(cell);

			if (strcmp(option->defname, "strategy") == 0 && option->arg != NULL)
				return pg_strcasecmp(defGetString(option), "file_copy") == 0;
		}
	}
	else if (IsA(command, AlterDatabaseStmt))
	{
		foreach(cell, ((const AlterDatabaseStmt *) command)->options)
		{
			if (strcmp(lfirst_node(DefElem, cell)->defname, "tablespace") == 0)
				return true;
		}
	}
	return false;
}

static void
end_command(int code, Datum arg)
{
	if (counted)
	{
		SpinLockAcquire(&qdb_shared->mutex);
		qdb_shared_backup->copies_ended++;
		SpinLockRelease(&qdb_shared->mutex);
	}
	in_command = counted = false;
}

/*
 * A copy counts only once the server has checked the privileges, or any role could make all backups fail.  That is
 * before a new database's WAL record, and directly after that of a move.
 */
static void
object_access(ObjectAccessType access, Oid catalog, Oid object, int column, void *arg)
{
	static bool registered = false;

	if (in_command && !counted && catalog == DatabaseRelationId &&
		(access == OAT_POST_CREATE || access == OAT_POST_ALTER))
	{
		if (!registered)
			on_shmem_exit(end_command, 0);
		registered = counted = true;
		SpinLockAcquire(&qdb_shared->mutex);
		qdb_shared_backup->copies_begun++;
		SpinLockRelease(&qdb_shared->mutex);
	}
	if (next_object_access != NULL)
		next_object_access(access, catalog, object, column, arg);
}

static void
process_utility(PlannedStmt *statement, const char *text, bool read_only_tree, ProcessUtilityContext context,
				ParamListInfo parameters, QueryEnvironment *environment, DestReceiver *receiver,
				QueryCompletion *completion)
{
	if (!copies_directory(statement->utilityStmt))
	{
		next_utility(statement, text, read_only_tree, context, parameters, environment, receiver, completion);
		return;
	}
	in_command = true;
	PG_TRY();
	{
		next_utility(statement, text, read_only_tree, context, parameters, environment, receiver, completion);
	}
	PG_FINALLY();
	{
		end_command(0, 0);
	}
	PG_END_TRY();
}

void
qdb_count_database_copies(void)
{
	qdb_wrap_utility(QDB_LAYER_DATABASE_COPY, process_utility, &next_utility);
	qdb_wrap_object_access(QDB_LAYER_DATABASE_COPY, object_access, &next_object_access);
}
