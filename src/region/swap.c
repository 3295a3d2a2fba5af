/*-------------------------------------------------------------------------
 *
 * swap.c
 *		quantadb_promote_region(): start a region swap and wait for its end on
 *		any member, and take its steps on the Raft leader.
 *
 * The decisions are made in core/region/region_swap.c.  A swap does not depend on its
 * caller.  A second call for the same region waits for the same swap, which is
 * how a routed call continues on the new primary.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "core/state/overlap.h"
#include "core/region/region_swap.h"
#include "core/unlogged/parcel.h"
#include "region/steps.h"

#define RETRY_US			(50 * 1000)
#define TRANSFER_US			(1000 * 1000)
#define REPORT_US			(1000 * 1000)
#define RECONNECT_US		(5 * 1000 * 1000)

/* By the number of its request's slot. */
typedef struct Waiter
{
	bool		used;
	bool		accepted;		/* the request has passed qdb_judge_swap() */
	bool		proposed;		/* its command has no known outcome yet */
	bool		discard_unlogged;
	uint64		number;			/* of the swap, when the request came */
	uint64		own_epoch;		/* in which this node was the primary, or 0 */
	int64		refuse_us;		/* when a node that is not ready causes a
								 * refusal */
	int64		deadline_us;
	char		region[QDB_NAME_SIZE];
} Waiter;

static Waiter waiters[QDB_MAX_REQUESTS];

static bool pending = false;
static int64 next_step_us = 0;
static int64 blocked_since_us = 0;

/* ---- callers ---- */

static void
fail(int slot, int sqlstate, const char *why, const char *hint)
{
	waiters[slot].used = false;
	qdb_refuse_request(slot, sqlstate, why, hint);
}

static void
succeed(int slot, const char *warning)
{
	/* The caller will look at the state next: it must show the change. */
	qdb_publish_state();
	waiters[slot].used = false;
	qdb_answer_request(slot, qdb_co.state->epoch, warning);
}

static void request_done(uint64 number, uint64 repeated, bool known, QdbResult result);

static void
propose_request(int slot, bool repeated)
{
	QdbCmdSwap	args = {.swap_number = waiters[slot].number};
	QdbCommand	command;

	strlcpy(args.region, waiters[slot].region, sizeof(args.region));
	command = qdb_pack_swap(&args);
	qdb_set_discard_unlogged(&command, waiters[slot].discard_unlogged);
	waiters[slot].proposed = true;
	if (!qdb_propose(&command, request_done, slot, repeated))
		fail(slot, ERRCODE_CONFIGURATION_LIMIT_EXCEEDED, "too many cluster commands are in progress", "Try again later.");
}

/*
 * The command fits one swap number only, so it can be repeated.  The repetition may find the work of the first.  If the
 * first finds another number, an earlier swap has just ended or turned, and the request is judged again.
 */
static void
request_done(uint64 number, uint64 repeated, bool known, QdbResult result)
{
	int			slot = (int) number;

	if (!waiters[slot].used)
		return;
	waiters[slot].proposed = false;
	if (!known && !repeated)
		propose_request(slot, true);
	else if (known && result == QDB_STALE && !repeated && qdb_co.now_us < waiters[slot].refuse_us)
		waiters[slot].accepted = false;
	else if (!known)
		fail(slot, ERRCODE_T_R_STATEMENT_COMPLETION_UNKNOWN, "timed out waiting for the Raft leader, the outcome is unknown",
			 "A majority of voters must be reachable. Check quantadb_journal to see whether the swap was started.");
	else if (result != QDB_OK && result != QDB_UNCHANGED && !(repeated && result == QDB_STALE))
		fail(slot, qdb_switchover_sqlstate(result), qdb_result_text(result),
			 qdb_is_operation_conflict(result) ? qdb_conflict_hint(result) : QDB_CHANGING_HINT);
}

/* A node stops streaming for a moment when it changes to its region's relay, so that is awaited. */
static void
judge_request(int slot)
{
	Waiter	   *waiter = &waiters[slot];
	char		why[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];
	QdbLeaderView view;
	QdbResult	result;

	qdb_build_view(&view);
	result = qdb_judge_swap(qdb_co.state, &view, waiter->region, why, hint);

	/*
	 * After a restart, only a leader can tell this node how much of its log
	 * is committed.
	 */
	if (result == QDB_NO_MEMBER && (qdb_co.raft == NULL || qdb_raft_leader(qdb_co.raft) == 0))
	{
		result = QDB_CHANGE_OPEN;
		strlcpy(why, "this node cannot reach a majority of the voters", sizeof(why));
		strlcpy(hint, "A swap needs both regions. If the primary's region is lost, use quantadb_recover().", sizeof(hint));
	}
	if (result == QDB_CHANGE_OPEN && qdb_co.now_us < waiter->refuse_us)
		return;
	waiter->accepted = true;
	waiter->number = qdb_co.state->swap.number;
	if (result == QDB_OK)
		propose_request(slot, false);
	else if (result != QDB_UNCHANGED)
		fail(slot, qdb_switchover_sqlstate(result), why, hint);
}

void
qdb_start_swap(int slot, const QdbRequest *request)
{
	waiters[slot] = (Waiter)
	{
		.used = true,.refuse_us = qdb_co.now_us + RECONNECT_US,.deadline_us = qdb_co.now_us + QDB_SWAP_WAIT_MS * INT64CONST(1000)
	};
	strlcpy(waiters[slot].region, request->args.swap.region, sizeof(waiters[slot].region));
	waiters[slot].discard_unlogged = request->args.swap.discard_unlogged;
	judge_request(slot);
}

/* The newest journal entry of this kind says why. */
static const char *
last_reason(const char *event, const char *otherwise)
{
	const QdbState *state = qdb_co.state;

	for (uint32 i = 1; i <= state->njournal; i++)
	{
		const QdbJournalEntry *entry = &state->journal[(state->journal_next - 1 - i) % QDB_MAX_JOURNAL];

		if (strcmp(entry->event, event) == 0)
			return entry->reason;
		if (strcmp(entry->event, "swap_begin") == 0)
			break;
	}
	return otherwise;
}

static const char *
reversal_hint(void)
{
	const char *failure = last_reason("switchover_failed", NULL);

	if (failure == NULL)
		return "No commit was lost. The view quantadb_journal shows the steps of the swap.";
	return psprintf("No commit was lost. The last switchover failed: %s.", failure);
}

static void
answer_waiter(int slot)
{
	Waiter	   *waiter = &waiters[slot];
	const QdbSwap *swap = &qdb_co.state->swap;
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbMember *primary = grant != NULL && grant->opened ? qdb_member_by_id(qdb_co.state, grant->holder) : NULL;
	bool		arrived = primary != NULL && strcmp(primary->region, waiter->region) == 0;

	if (primary != NULL && qdb_grant_is_ours(grant))
		waiter->own_epoch = grant->epoch;
	if (waiter->proposed)
		return;
	if (!swap->active && arrived)
		succeed(slot, "");
	else if (swap->active ? strcmp(swap->region, waiter->region) != 0 : primary != NULL)
		fail(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, last_reason("swap_reverse", "a node of another region became primary"),
			 reversal_hint());
	else if (arrived && waiter->own_epoch != 0 && waiter->own_epoch != grant->epoch)
	{
		/* This node is about to restart as a standby, which ends the session. */
		succeed(slot, "the primary has moved, but the region swap is still in progress");
	}
	else if (qdb_co.now_us > waiter->deadline_us)
		fail(slot, ERRCODE_T_R_STATEMENT_COMPLETION_UNKNOWN, "the swap did not end in time, and continues",
			 "Check its progress in quantadb_journal. Repeat the call to wait for it, or promote the other region to reverse it.");
}

/* This node takes no part any more. */
void
qdb_end_swap_requests(void)
{
	for (int slot = 0; slot < QDB_MAX_REQUESTS; slot++)
		if (waiters[slot].used)
			fail(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, "this node was removed from the cluster",
				 "Run the command on another member.");
}

/* ---- the Raft leader ---- */

static void
step_done(uint64 unused, uint64 unused2, bool known, QdbResult result)
{
	pending = false;
	if (known && result == QDB_OK)
		return;
	next_step_us = qdb_now_us() + RETRY_US;
	if (known && result != QDB_UNCHANGED && result != QDB_STALE)
		ereport(LOG, (errmsg("[cluster] a step of the region swap was rejected: %s", qdb_result_text(result))));
}

/* Once each time that the swap is blocked for more than a moment. */
static void
report_obstacle(const char *obstacle)
{
	static int64 reported_since_us = 0;

	if (qdb_co.now_us - blocked_since_us < REPORT_US || reported_since_us == blocked_since_us)
		return;
	reported_since_us = blocked_since_us;
	qdb_note_event("swap_blocked", "", obstacle);
	ereport(LOG, (errmsg("[cluster] the swap to region \"%s\" is blocked: %s", qdb_co.state->swap.region, obstacle)));
}

static void
take_step(void)
{
	static int64 next_transfer_us = 0;
	QdbLeaderView view;
	QdbSwapStep step;

	qdb_build_membership_view(&view);
	qdb_next_swap_step(qdb_co.state, &view, blocked_since_us != 0 ? qdb_co.now_us - blocked_since_us : 0, &step);
	if (step.obstacle[0] == '\0' || step.command.type != QDB_CMD_NONE)
		blocked_since_us = 0;
	else if (blocked_since_us == 0)
		blocked_since_us = qdb_co.now_us;
	else
		report_obstacle(step.obstacle);
	if (step.leader != 0 && qdb_co.now_us >= next_transfer_us)
	{
		next_transfer_us = qdb_co.now_us + TRANSFER_US;
		(void) qdb_raft_transfer(qdb_co.raft, step.leader);
	}
	if (step.command.type == QDB_CMD_NONE)
		return;
	if (step.command.node[0] != '\0')
		ereport(LOG, (errmsg("[cluster] node \"%s\": %s", step.command.node, step.command.text)));
	else if (step.command.text[0] != '\0')
		ereport(LOG, (errmsg("[cluster] %s", step.command.text)));

	/* Set before: the answer may come at once. */
	pending = true;
	if (!qdb_propose(&step.command, step_done, 0, 0))
		step_done(0, 0, false, QDB_OK);
}

void
qdb_swap_tick(void)
{
	static uint64 number = 0;

	for (int slot = 0; slot < QDB_MAX_REQUESTS; slot++)
	{
		if (waiters[slot].used && !waiters[slot].accepted)
			judge_request(slot);
		if (waiters[slot].used && waiters[slot].accepted)
			answer_waiter(slot);
	}
	if (number != qdb_co.state->swap.number || !qdb_is_raft_leader())
		blocked_since_us = 0;
	number = qdb_co.state->swap.number;
	if (qdb_co.state->swap.active && qdb_is_raft_leader() && !pending && qdb_co.now_us >= next_step_us)
		take_step();
}
