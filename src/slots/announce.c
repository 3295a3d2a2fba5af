/*-------------------------------------------------------------------------
 *
 * announce.c
 *		Acknowledge the creation or removal of a slot only when a quorum knows of it.
 *
 * Slots are not transactional, so the wait comes at the end of the statement that called
 * one of the functions, or at the commit if PL/pgSQL evaluated the call without the
 * executor.  quorum_wait.c does the same for the commands of the replication protocol.
 *
 * A fenced primary refuses the functions before they change anything.  No hook runs before a
 * replication command, so such a command takes effect locally and then fails with an error
 * that says so.
 *
 * Process: backends and walsenders.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "catalog/pg_proc.h"
#include "server/executor.h"
#include "utils/fmgrtab.h"

#include "server/hooks.h"
#include "slots/internal.h"
#include "server/wait_event.h"

#define FENCE_POLL_MS	10

static object_access_hook_type next_object_access = NULL;
static ExecutorRun_hook_type next_executor_run = NULL;

/* This transaction calls a function that creates or drops slots. */
static bool changes_slots = false;

/*
 * Refuse to change slots on a fenced primary.  Like a write, the change waits for a fence that has
 * only just begun, unless the reason is a switchover.
 */
static void
refuse_if_fenced(void)
{
	while (qdb_must_announce_slots() && qdb_shared->seat.open_epoch != 0 && !qdb_may_write())
	{
		bool		switchover = qdb_shared->seat.handing_over;

		if (switchover || qdb_primary_is_isolated())
			ereport(ERROR,
					(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
					 switchover ?
					 errmsg("cannot create or drop a replication slot during a switchover") :
					 errmsg("cannot create or drop a replication slot because this primary cannot reach a majority of voters"),
					 errhint("Repeat the command on the primary when it accepts writes.")));
		qdb_nap(FENCE_POLL_MS, qdb_wait_event(QDB_WAIT_QUORUM));
	}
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
on_transaction(XactEvent event, void *arg)
{
	bool		due = changes_slots && (event == XACT_EVENT_PRE_COMMIT || event == XACT_EVENT_PRE_PREPARE);

	changes_slots = false;
	if (due && MyReplicationSlot == NULL)
		qdb_announce_slots();
}

static void
object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	if (next_object_access != NULL)
		next_object_access(access, class_id, object_id, sub_id, arg);
	if (access == OAT_FUNCTION_EXECUTE && class_id == ProcedureRelationId && creates_or_drops(object_id))
	{
		refuse_if_fenced();
		changes_slots = true;
		qdb_add_transaction_callback(QDB_LAYER_SLOT_ANNOUNCEMENTS, on_transaction);
	}
}

static void
executor_run(QDB_EXECUTOR_RUN_PARAMS)
{
	next_executor_run(QDB_EXECUTOR_RUN_ARGS);
	if (changes_slots && MyReplicationSlot == NULL)
		qdb_announce_slots();
}

void
qdb_install_slot_announcements(void)
{
	qdb_wrap_object_access(QDB_LAYER_SLOT_ANNOUNCEMENTS, object_access, &next_object_access);
	qdb_wrap_executor_run(QDB_LAYER_SLOT_ANNOUNCEMENTS, executor_run, &next_executor_run);
}
