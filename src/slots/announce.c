/*-------------------------------------------------------------------------
 *
 * announce.c
 *		Acknowledge the creation or removal of a slot only when a quorum knows of it.
 *
 * Slots are not transactional, so the wait comes at the end of the statement that called
 * one of the functions, or at the commit if PL/pgSQL evaluated the call without the
 * executor.  gate.c does the same for the commands of the replication protocol.
 *
 * Process: backends and walsenders.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_proc.h"
#include "executor/executor.h"
#include "server/executor.h"
#include "utils/builtins.h"
#include "utils/fmgrtab.h"

#include "slots/internal.h"

static object_access_hook_type next_object_access = NULL;
static ExecutorRun_hook_type next_executor_run = NULL;

/* This transaction calls a function that creates or drops slots. */
static bool changes_slots = false;

void
qdb_announce_slots(void)
{
	if (qdb_shared != NULL && !RecoveryInProgress() && qdb_slots_are_announced())
		qdb_await_quorum(qdb_publish_slots(false));
}

/* By name, because the signatures, and with them the macros for the OIDs, differ between versions. */
static bool
creates_or_drops(Oid function)
{
	uint16		index = function <= fmgr_last_builtin_oid ? fmgr_builtin_oid_index[function] : InvalidOidBuiltinMapping;
	const char *name = index != InvalidOidBuiltinMapping ? fmgr_builtins[index].funcName : "";

	return name[0] == 'p' && strstr(name, "_replication_slot") != NULL &&
		(strstr(name, "pg_create_") == name || strstr(name, "pg_copy_") == name || strstr(name, "pg_drop_") == name);
}

static void
object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	if (next_object_access != NULL)
		next_object_access(access, class_id, object_id, sub_id, arg);
	if (access == OAT_FUNCTION_EXECUTE && class_id == ProcedureRelationId && creates_or_drops(object_id))
		changes_slots = true;
}

static void
executor_run(QDB_EXECUTOR_RUN_PARAMS)
{
	if (next_executor_run != NULL)
		next_executor_run(QDB_EXECUTOR_RUN_ARGS);
	else
		standard_ExecutorRun(QDB_EXECUTOR_RUN_ARGS);
	if (changes_slots && MyReplicationSlot == NULL)
		qdb_announce_slots();
}

static void
on_transaction(XactEvent event, void *arg)
{
	bool		due = changes_slots && (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE);

	changes_slots = false;
	if (due && MyReplicationSlot == NULL)
		qdb_announce_slots();
}

void
qdb_install_slot_announcements(void)
{
	next_object_access = object_access_hook;
	object_access_hook = object_access;
	next_executor_run = ExecutorRun_hook;
	ExecutorRun_hook = executor_run;
	RegisterXactCallback(on_transaction, NULL);
}
