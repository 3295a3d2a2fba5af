/*-------------------------------------------------------------------------
 *
 * vacancy.c
 *		End the vacant backends of a database that a command needs for itself.
 *
 * The command and the switch both change a backend's state atomically, so the signal never ends a session.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/share/share.h"

#include <signal.h>

#include "access/htup_details.h"
#include "catalog/pg_database.h"
#include "commands/dbcommands.h"
#include "commands/defrem.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "utils/acl.h"
#include "utils/syscache.h"

/* Indexed like PGPROCs.  A vacant backend has its database in the upper half, and its process ID in the lower. */
static pg_atomic_uint64 *states = NULL;

bool		qdb_is_vacant = false;

void
qdb_vacancy_shmem(bool starts)
{
	bool		is_new;

	states = qdb_use_shmem("quantadb vacant backends", MaxBackends * sizeof(pg_atomic_uint64), starts, &is_new);
	for (int i = 0; is_new && i < MaxBackends; i++)
		pg_atomic_init_u64(&states[i], 0);
}

static pg_atomic_uint64 *
own_state(void)
{
	return &states[MyProc - ProcGlobal->allProcs];
}

static void
withdraw(int code, Datum arg)
{
	pg_atomic_write_u64(own_state(), 0);
}

void
qdb_become_vacant(void)
{
	static bool has_callback = false;

	if (!has_callback)
		on_shmem_exit(withdraw, 0);
	has_callback = qdb_is_vacant = true;
	pg_atomic_write_u64(own_state(), (uint64) MyDatabaseId << 32 | (uint32) MyProcPid);
}

void
qdb_become_occupied(void)
{
	if (pg_atomic_exchange_u64(own_state(), 0) == 0)
		ereport(FATAL, (errcode(ERRCODE_ADMIN_SHUTDOWN), errmsg("terminating connection due to administrator command")));
}

static const char *
find_option(List *options, const char *name)
{
	ListCell   *cell;

	foreach(cell, options)
	{
		DefElem    *option = lfirst(cell);

		if (strcmp(option->defname, name) == 0 && option->arg != NULL)
			return defGetString(option);
	}
	return NULL;
}

/* Returns NULL unless the command waits for the other sessions of a database to end. */
static const char *
database_of(const Node *command)
{
	const char *name;

	switch (nodeTag(command))
	{
		case T_DropdbStmt:
			return ((const DropdbStmt *) command)->dbname;
		case T_RenameStmt:
			return ((const RenameStmt *) command)->renameType == OBJECT_DATABASE ?
				((const RenameStmt *) command)->subname : NULL;
		case T_CreatedbStmt:
			name = find_option(((const CreatedbStmt *) command)->options, "template");
			return name != NULL ? name : "template1";
		case T_AlterDatabaseStmt:
			return find_option(((const AlterDatabaseStmt *) command)->options, "tablespace") != NULL ?
				((const AlterDatabaseStmt *) command)->dbname : NULL;
		default:
			return NULL;
	}
}

/* Returns InvalidOid if PostgreSQL is going to refuse the command for lack of privileges. */
static Oid
look_up_database(const char *name, bool copies)
{
	Oid			database = get_database_oid(name, true);
	HeapTuple	tuple = SearchSysCache1(DATABASEOID, ObjectIdGetDatum(database));
	Form_pg_database row;

	if (!HeapTupleIsValid(tuple))
		return InvalidOid;
	row = (Form_pg_database) GETSTRUCT(tuple);
	if (!has_privs_of_role(GetUserId(), row->datdba) && !(copies && row->datistemplate))
		database = InvalidOid;
	ReleaseSysCache(tuple);
	return database;
}

/* PostgreSQL waits up to 5 s for them to exit. */
void
qdb_make_room_for(const Node *command)
{
	const char *name = database_of(command);
	Oid			database = name != NULL ? look_up_database(name, IsA(command, CreatedbStmt)) : InvalidOid;

	for (int i = 0; OidIsValid(database) && i < MaxBackends; i++)
	{
		uint64		state = pg_atomic_read_u64(&states[i]);

		if (state >> 32 == database && pg_atomic_compare_exchange_u64(&states[i], &state, 0))
			(void) kill((pid_t) (uint32) state, SIGTERM);
	}
}
