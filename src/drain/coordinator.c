/*-------------------------------------------------------------------------
 *
 * coordinator.c
 *		Answer requests for drains, and carry out this node's own.
 *
 * The request only sets the mark and watches.  The drained node gives up the primary role by itself, also if it is
 * elected later, the routers move their sessions, and its own router sends its clients away.  So a drain continues
 * when its caller has gone.
 *
 *-------------------------------------------------------------------------
 */
#include "drain/drain.h"

#include "base/router/shmem.h"
#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "cluster/part.h"
#include "cluster/peers/peers.h"
#include "core/drain/drained.h"
#include "core/state/input.h"
#include "core/unlogged/parcel.h"
#include "router/backend/routed.h"

#define LOOK_US			(50 * 1000)
#define PROPOSE_US		(1000 * 1000)
#define STREAM_US		(3 * 1000 * 1000)

/* The index is the request's slot in the mailbox. */
typedef struct Waiter
{
	uint64		member;			/* once the command is committed; else 0 */
	int64		retry_until_us; /* while it waits for another voter to stream; else 0 */
	int64		deadline_us;
} Waiter;

static Waiter waiters[QDB_MAX_REQUESTS];

/* ---- this node's drain ---- */

static void
hand_over(char *why)
{
	static int64 next_proposal_us = 0;
	QdbLeaderView view;
	QdbCommand	move;
	pid_t		pid = qdb_find_long_unrepeatable();

	qdb_build_view(&view);
	if (!qdb_plan_handover(qdb_co.state, &view, &move, why) || !qdb_may_write() || qdb_co.now_us < next_proposal_us)
		return;
	if (pid != 0)
	{
		snprintf(why, QDB_REASON_SIZE, "the switchover waits for the transaction of process %d, which could not be replayed", (int) pid);
		return;
	}
	next_proposal_us = qdb_co.now_us + PROPOSE_US;
	(void) qdb_propose(&move, NULL, 0, 0);
}

static void
pursue_own_drain(void)
{
	const QdbMember *self = qdb_self_member();
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	QdbDrainProgress progress = {.drained = self != NULL && self->drained_us != 0};
	int			sessions = progress.drained ? qdb_count_routed_sessions() : 0;
	char		why[QDB_REASON_SIZE];

	if (progress.drained && grant != NULL && qdb_grant_is_ours(grant))
	{
		hand_over(why);
		snprintf(progress.remaining, sizeof(progress.remaining), "it is the primary: %.230s", why);
	}
	else if (sessions > 0)
		snprintf(progress.remaining, sizeof(progress.remaining), "it has %d routed session%s", sessions, sessions > 1 ? "s" : "");
	else if (progress.drained && qdb_router_port != 0 && !qdb_development_plaintext)
	{
		uint32		clients;
		QdbDismissalStage stage = qdb_posted_dismissal(&clients);

		qdb_describe_dismissal(stage, clients, progress.remaining);
	}
	qdb_co.drain = progress;
}

/* ---- requests ---- */

static void
look_at(int slot)
{
	const QdbStatus *status = qdb_collect_status();
	const char *remaining = NULL;

	for (int i = 0; i < status->nnodes; i++)
	{
		if (status->nodes[i].member->id == waiters[slot].member && status->nodes[i].member->drained_us != 0)
			remaining = qdb_drain_remaining(status, &status->nodes[i]);
	}
	if (remaining == NULL)
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, "the node was undrained or removed meanwhile", NULL);
	else if (remaining[0] == '\0' || qdb_co.now_us >= waiters[slot].deadline_us ||
			 qdb_shared->requests[slot].state == QDB_REQUEST_ABANDONED)
		qdb_answer_request(slot, 0, remaining);
	else
		return;
	waiters[slot].member = 0;
}

/* "member" is 0 if there is nothing to wait for. */
static void
command_done(uint64 slot, uint64 member, bool known, QdbResult result)
{
	if (member != 0 && known && (result == QDB_OK || result == QDB_UNCHANGED))
		waiters[slot].member = member;
	else if (known && result == QDB_LAST_VOTER)
		qdb_refuse_request((int) slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE,
						   "the node has become the only candidate for primary that is not drained", NULL);
	else
		qdb_answer_proposal_request((int) slot, known, result);
}

/* A member whose WAL receiver hangs still reports the state replica. */
static QdbResult
judge_drain(const QdbMember *member, char *why, char *hint)
{
	QdbLeaderView view;

	qdb_build_view(&view);
	for (size_t i = 0; i < view.npeers; i++)
		view.peers[i].streaming &= qdb_member_is_working(qdb_member_by_id(qdb_co.state, view.peers[i].member));
	return qdb_judge_drain(qdb_co.state, &view, member, why, hint);
}

/* A voter may be about to stream again, as after a switchover, so that refusal is delayed until retry_until_us. */
static void
try_request(int slot, const QdbRequest *request, int64 retry_until_us)
{
	const QdbMember *member = qdb_member_typed(qdb_co.state, request->args.drain.node);
	QdbCommand	command = {.type = QDB_CMD_DRAIN,.flag = !request->args.drain.undo};
	char		why[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];
	QdbResult	verdict = command.flag && member != NULL ? judge_drain(member, why, hint) : QDB_OK;

	waiters[slot].retry_until_us = 0;
	if (!qdb_majority_is_reachable())
		qdb_refuse_request(slot, ERRCODE_CANNOT_CONNECT_NOW, "a majority of voters is not reachable from this node; nothing was changed",
						   "Restart or reconnect the missing voters.");
	else if (member == NULL)
		qdb_refuse_request(slot, ERRCODE_UNDEFINED_OBJECT, psprintf("node \"%s\" does not exist", request->args.drain.node),
						   "The members are listed in the view quantadb_nodes.");
	else if (verdict == QDB_NO_MAJORITY && qdb_co.now_us < retry_until_us)
		waiters[slot].retry_until_us = retry_until_us;
	else if (verdict != QDB_OK)
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, why, hint);
	else
	{
		command.member.id = member->id;
		qdb_set_discard_unlogged(&command, request->args.drain.discard_unlogged);
		waiters[slot].deadline_us = qdb_co.now_us + request->args.drain.wait_ms * INT64CONST(1000);
		if (!qdb_propose(&command, command_done, slot, command.flag ? member->id : 0))
			qdb_refuse_request(slot, ERRCODE_CONFIGURATION_LIMIT_EXCEEDED, "too many cluster commands are in progress", "Try again later.");
	}
}

static void
start_request(int slot, const QdbRequest *request)
{
	try_request(slot, request, qdb_co.now_us + STREAM_US);
}

static void
end_requests(void)
{
	for (int slot = 0; slot < QDB_MAX_REQUESTS; slot++)
	{
		if (waiters[slot].member != 0)
			qdb_answer_request(slot, 0, "unknown, because this node has left the cluster");
		else if (waiters[slot].retry_until_us != 0)
			qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, "this node was removed from the cluster",
							   "Run the command on another member.");
		waiters[slot] = (Waiter) {0};
	}
}

static void
tick(void)
{
	static int64 next_us = 0;

	if (qdb_co.now_us < next_us)
		return;
	next_us = qdb_co.now_us + LOOK_US;
	pursue_own_drain();
	for (int slot = 0; slot < QDB_MAX_REQUESTS; slot++)
	{
		if (waiters[slot].member != 0)
			look_at(slot);
		else if (waiters[slot].retry_until_us != 0)
			try_request(slot, &qdb_shared->requests[slot], waiters[slot].retry_until_us);
	}
}

const QdbCoordinatorPart qdb_drain_part = {
	.tick = tick,
	.end_requests = end_requests,
	.requests = {[QDB_REQ_DRAIN] = start_request},
};
