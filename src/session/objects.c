/*-------------------------------------------------------------------------
 *
 * objects.c
 *		Large objects are read by functions, not from a table that a plan names.
 *
 * So the gate is asked again where such a function is looked up to be called,
 * by a query or as libpq's lo_read does, past the executor.  On a closed node
 * it would show what no quorum may have (I8).  A call past the executor is also
 * the only read that does not come by check_read, so it waits for replay here, and
 * the lease and the postmaster are looked at.  The same hook sees calls of nextval().
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/parallel.h"
#include "catalog/pg_proc.h"
#include "tcop/pquery.h"
#include "tcop/tcopprot.h"
#include "utils/fmgroids.h"
#include "utils/snapmgr.h"

#include "server/hooks.h"
#include "session/extension.h"
#include "session/hooks.h"

static object_access_hook_type prev_object_access = NULL;

static bool
reads_large_object(Oid function)
{
	return function == F_LO_GET_OID || function == F_LO_GET_OID_INT8_INT4 ||
		function == F_LO_OPEN || function == F_LOREAD || function == F_LO_EXPORT;
}

/* These change a page before the commit can be refused. */
static bool
writes_large_object(Oid function)
{
	return function == F_LO_CREAT || function == F_LO_CREATE || function == F_LO_FROM_BYTEA || function == F_LO_PUT ||
		function == F_LO_IMPORT_TEXT || function == F_LO_IMPORT_TEXT_OID || function == F_LOWRITE ||
		function == F_LO_TRUNCATE || function == F_LO_TRUNCATE64 || function == F_LO_UNLINK;
}

/* loread() uses the snapshot of its lo_open(). */
static bool
begins_direct_read(Oid function)
{
	return function != F_LOREAD && ActivePortal == NULL && debug_query_string == NULL && error_context_stack == NULL &&
		ActiveSnapshotSet();
}

static void
object_access(ObjectAccessType access, Oid class_id, Oid object_id, int sub_id, void *arg)
{
	if (prev_object_access)
		prev_object_access(access, class_id, object_id, sub_id, arg);
	if (access != OAT_FUNCTION_EXECUTE)
	{
		qdb_guard_extension(access, class_id, object_id);
		qdb_guard_roles(access, class_id, object_id);
	}
	if (access != OAT_FUNCTION_EXECUTE || class_id != ProcedureRelationId || IsParallelWorker())
		return;
	qdb_enforce_route();
	if (object_id == F_NEXTVAL)
		qdb_note_nextval();
	if (writes_large_object(object_id))
		qdb_refuse_if_marked(true);
	if (reads_large_object(object_id))
	{
		QdbGate		gate = qdb_wait_for_promotion(qdb_check_gate());
		bool		direct = begins_direct_read(object_id);

		if (gate == QDB_GATE_INERT)
		{
			qdb_check_read_outside(NULL);
			return;
		}
		if (gate == QDB_GATE_CLOSED)
			qdb_refuse_closed();
		if (direct)
			qdb_begin_direct_call(gate);
		else
		{
			qdb_check_lag(gate, NULL);
			qdb_check_snapshot(gate);
		}
		qdb_refuse_doubtful_read(gate, NULL);
	}
}

void
qdb_watch_objects(void)
{
	qdb_wrap_object_access(QDB_LAYER_SESSION, object_access, &prev_object_access);
}
