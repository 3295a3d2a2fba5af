/*-------------------------------------------------------------------------
 *
 * reclone.c
 *		quantadb_reclone(): replace the data of this replica.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "fmgr.h"
#include "utils/builtins.h"

#include "api/sql.h"
#include "base/status.h"
#include "core/election/quorum.h"
#include "core/election/steps.h"
#include "core/wal/standby_wait.h"

#define REQUEST_TIMEOUT_MS	10000

PG_FUNCTION_INFO_V1(qdb_sql_reclone);

/* Would commits lose their quorum if this node stopped streaming? */
static bool
is_needed(const QdbStatus *status)
{
	uint64		others[QDB_MAX_MEMBERS];
	size_t		n = 0;

	if (status->state->settings.async || status->node_state != QDB_NODE_REPLICA ||
		!qdb_counts_as_voter(status->state, qdb_shared->identity.member))
		return false;
	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbNodeStatus *node = &status->nodes[i];

		if (!node->self && qdb_node_is_working(node))
			others[n++] = node->member->id;
	}
	return !qdb_is_majority(status->state, others, n);
}

/* Do commits wait for this learner, and for no other that streams (I38)? */
static bool
is_only_learner(const QdbStatus *status)
{
	if (status->state->settings.async || status->node_state != QDB_NODE_REPLICA ||
		!qdb_depends_on_learner(status->state) || !qdb_is_data_learner(qdb_member_by_id(status->state, status->self)))
		return false;
	for (const QdbNodeStatus *node = status->nodes; node < status->nodes + status->nnodes; node++)
	{
		if (!node->self && qdb_is_data_learner(node->member) && qdb_node_is_working(node))
			return false;
	}
	return true;
}

/* The name guards against a call that reaches another node, as through the router. */
Datum
qdb_sql_reclone(PG_FUNCTION_ARGS)
{
	QdbRequest *request = palloc0(sizeof(QdbRequest));
	QdbStatus  *status;
	char	   *own;
	char	   *node;

	qdb_require_admin("replace the data of a node");
	qdb_refuse_in_block("quantadb_reclone()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	own = TextDatumGetCString(qdb_text_datum(qdb_shared->identity.name));
	node = text_to_cstring(PG_GETARG_TEXT_PP(0));
	if (strcmp(own, node) != 0)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("cannot clone node \"%s\" from a session on node \"%s\"", node, own),
				 errhint("Connect to the PostgreSQL port of the node whose data you want to replace.")));
	status = qdb_collect_status();
	if (!status->in_recovery)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot replace the data of the primary"),
				 errhint("Switch over to another node first.")));
	if (is_needed(status))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot clone node \"%s\": commits need it for their majority", own),
				 errhint("Wait until the other voters are streaming, or take this node's vote with quantadb_set_role().")));
	if (is_only_learner(status))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot clone node \"%s\": commits need it for their second copy", own),
				 errhint("To accept commits with one copy during the clone, set the cluster setting \"durability\" to \"async\".")));
	request->kind = QDB_REQ_RECLONE;
	request->args.reclone.membership = status->state->membership;
	qdb_run_request(request, REQUEST_TIMEOUT_MS, "clone the node");
	PG_RETURN_VOID();
}
