/*-------------------------------------------------------------------------
 *
 * requests.c
 *		The mailbox: what backends and the http worker ask for.
 *
 * A request is copied out, worked on, and answered in its slot.  Its caller may
 * have gone meanwhile; then the slot is freed instead.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/bootstrap.h"
#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "cluster/part.h"
#include "cluster/replicas/replicas.h"

/* What was taken before this node started, or was removed, nobody works on. */
void
qdb_requests_begin(void)
{
	for (int slot = 0; slot < QDB_MAX_REQUESTS; slot++)
	{
		if (qdb_shared->requests[slot].state == QDB_REQUEST_TAKEN)
			qdb_refuse_request(slot, ERRCODE_T_R_STATEMENT_COMPLETION_UNKNOWN,
							   "the coordinator of this node was restarted or the node was removed, the outcome is unknown", NULL);
		LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
		if (qdb_shared->requests[slot].state == QDB_REQUEST_ABANDONED)
			qdb_shared->requests[slot].state = QDB_REQUEST_FREE;
		LWLockRelease(qdb_shared->state_lock);
	}
}

static int
sqlstate_of(QdbResult result)
{
	switch (result)
	{
		case QDB_NO_MEMBER:
		case QDB_BAD_TOKEN:
			return ERRCODE_UNDEFINED_OBJECT;
		case QDB_DUPLICATE_NAME:
			return ERRCODE_DUPLICATE_OBJECT;
		case QDB_TOO_MANY:
			return ERRCODE_CONFIGURATION_LIMIT_EXCEEDED;
		case QDB_BAD_VALUE:
		case QDB_MALFORMED:
			return ERRCODE_INVALID_PARAMETER_VALUE;
		default:
			return ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE;
	}
}

void
qdb_answer_proposal_request(int slot, bool known, QdbResult result)
{
	/* The caller will look at the state next: it must show the change. */
	qdb_publish_state();
	if (!known)
		qdb_refuse_request(slot, ERRCODE_T_R_STATEMENT_COMPLETION_UNKNOWN,
						   "timed out waiting for the Raft leader, the outcome is unknown",
						   "Check quantadb_status(), and repeat the command if it did not take effect.");
	else if (result == QDB_OK || result == QDB_UNCHANGED)
		qdb_finish_request(slot, true, result, 0, qdb_co.state->epoch, "", NULL);
	else
		qdb_finish_request(slot, false, result, sqlstate_of(result), 0, qdb_result_text(result), NULL);
}

static void
propose_done(uint64 slot, uint64 unused, bool known, QdbResult result)
{
	qdb_answer_proposal_request((int) slot, known, result);
}

static void
start_propose(int slot, const QdbRequest *request)
{
	QdbCommand	command;

	if (!qdb_get_request_command(request, &command))
		qdb_refuse_request(slot, ERRCODE_INVALID_PARAMETER_VALUE, "malformed command", NULL);
	else if (!qdb_propose(&command, propose_done, slot, 0))
		qdb_refuse_request(slot, ERRCODE_CONFIGURATION_LIMIT_EXCEEDED,
						   "too many cluster commands are in progress", "Try again later.");
}

static void
start(int slot, const QdbRequest *request)
{
	bool		for_strangers = request->kind == QDB_REQ_INIT || request->kind == QDB_REQ_JOIN;

	if (qdb_shared->removed && !for_strangers && request->kind != QDB_REQ_LEAVE)
	{
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   "this node was removed from the cluster",
						   "Run the command on another member. To make this node a member again, call quantadb_join() with a new token.");
		return;
	}
	if (qdb_shared->member && for_strangers && !(qdb_shared->removed && request->kind == QDB_REQ_JOIN))
	{
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   "this server is already a member of a cluster", NULL);
		return;
	}
	if (!qdb_shared->member && !for_strangers)
	{
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   "this server is not a member of a cluster",
						   "Create a cluster with quantadb_init(), or join one with quantadb_join().");
		return;
	}
	if (for_strangers)
		qdb_apply_listed_host();
	switch (request->kind)
	{
		case QDB_REQ_PROPOSE:
			start_propose(slot, request);
			break;
		case QDB_REQ_INIT:
			qdb_start_init(slot, request);
			break;
		case QDB_REQ_JOIN:
			qdb_start_join(slot, request);
			break;
		case QDB_REQ_PROMOTE:
			qdb_start_promote(slot, request);
			break;
		case QDB_REQ_TOKEN:
			qdb_start_token(slot, request);
			break;
		case QDB_REQ_ROLE:
		case QDB_REQ_REMOVE:
			qdb_start_wish(slot, request);
			break;
		case QDB_REQ_RECLONE:
			if (!qdb_dismiss_reclone(slot))
				qdb_begin_operation(slot, QDB_OP_RECLONE, request->args.reclone.membership);
			break;
		case QDB_REQ_OPERATION:
			qdb_begin_operation(slot, (QdbOperation) request->args.operation.which, 0);
			break;
		case QDB_REQ_LEAVE:
			qdb_start_leave(slot, request);
			break;
		case QDB_REQ_RECOVER:
			qdb_start_recover(slot, request);
			break;
		default:
			qdb_foreach_part(part, requests[request->kind])
			{
				part->requests[request->kind] (slot, request);
				return;
			}
			qdb_refuse_request(slot, ERRCODE_FEATURE_NOT_SUPPORTED, "unrecognized request type", NULL);
			break;
	}
}

void
qdb_requests_turn(void)
{
	for (int slot = 0; slot < QDB_MAX_REQUESTS; slot++)
	{
		static QdbRequest copy;
		bool		taken = false;

		LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
		if (qdb_shared->requests[slot].state == QDB_REQUEST_FILLED)
		{
			qdb_shared->requests[slot].state = QDB_REQUEST_TAKEN;
			copy = qdb_shared->requests[slot];
			taken = true;
		}
		LWLockRelease(qdb_shared->state_lock);
		if (!taken)
			continue;
		start(slot, &copy);
	}
}
