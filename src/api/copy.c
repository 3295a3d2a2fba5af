/*-------------------------------------------------------------------------
 *
 * copy.c
 *		Create a cluster from a copy of a member's data directory.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "utils/builtins.h"

#include "api/membership.h"
#include "api/sql.h"
#include "base/datadir/former_identity.h"

bool
qdb_is_copy(void)
{
	return !qdb_shared->member && qdb_parent_cluster_id()[0] != '\0' && qdb_is_marked_copy() &&
		(RecoveryInProgress() || qdb_aside_has(QDB_ASIDE_FOUNDING));
}

bool
qdb_describe_copy(QdbDirectory *directory)
{
	if (!qdb_is_copy())
		return false;
	qdb_effects.end_of_copy(&directory->timeline, &directory->end_lsn);
	directory->kind = QDB_DIRECTORY_COPY;
	directory->system_identifier = GetSystemIdentifier();
	strlcpy(directory->cluster_id, qdb_parent_cluster_id(), sizeof(directory->cluster_id));
	return true;
}

void
qdb_promote_copy(void)
{
	if (!qdb_is_copy())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("this server is not a copy of a cluster member")));
	if (qdb_shared->joining || qdb_shared->join_calls > 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_IN_USE),
				 errmsg("cannot promote this copy while it is joining a cluster")));
	qdb_effects.end_recovery_of_copy();
}

char *
qdb_explain_copy(void)
{
	QdbDirectory copy;

	if (!qdb_describe_copy(&copy))
		return NULL;
	return psprintf("this server is a copy of a member of cluster %s, and its WAL ends on timeline %u at %X/%X",
					copy.cluster_id, copy.timeline, LSN_FORMAT_ARGS(copy.end_lsn));
}

static void
after_promotion(void *arg)
{
	errcontext("creating a cluster from the promoted copy; if that fails, fix the problem and call quantadb_init()");
}

Datum
qdb_recover_copy(FunctionCallInfo fcinfo)
{
	ErrorContextCallback context = {.previous = error_context_stack,.callback = after_promotion};
	QdbDirectory copy = {0};
	char	   *name;
	char	   *cluster_id;

	qdb_require_superuser("create a cluster");
	name = qdb_cluster_name_argument(PG_GETARG_TEXT_PP(0));
	qdb_require_ready();
	qdb_stop_holding_replay(fcinfo);
	(void) qdb_describe_copy(&copy);
	qdb_promote_copy();
	error_context_stack = &context;
	cluster_id = qdb_create_cluster(name);
	error_context_stack = context.previous;
	ereport(NOTICE,
			(errmsg("created a new cluster from a copy of a member of cluster %s", copy.cluster_id),
			 errdetail("This copy's WAL ended on timeline %u at %X/%X. Any transactions that other members committed after that point are lost.",
					   copy.timeline, LSN_FORMAT_ARGS(copy.end_lsn)),
			 errhint("Call quantadb_join() on the other copies.")));
	PG_RETURN_TEXT_P(cstring_to_text(cluster_id));
}
