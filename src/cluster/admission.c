/*-------------------------------------------------------------------------
 *
 * admission.c
 *		Keep operations from overlapping, and record this member's (core/state/overlap.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"

#define FORGET_AGAIN_US		(500 * 1000)

/* Records that have been proposed, but whose operation has not begun. */
static int	nbeginning = 0;

QdbResult
qdb_admit_proposal(const QdbCommand *command)
{
	const QdbMember *member = qdb_member_by_id(qdb_co.state, command->member.id);
	QdbAdmissionView view = {
		.now_us = qdb_unix_us(),.settled = qdb_raft_is_settled(qdb_co.raft),.member_works = member != NULL && qdb_member_is_working(member)
	};

	return qdb_admit_command(qdb_co.state, command, &view);
}

bool
qdb_refuse_overlap(int slot, QdbOperation operation)
{
	QdbResult	conflict = qdb_operation_conflict(qdb_co.state, operation, qdb_co.self.member, qdb_unix_us());

	if (conflict != QDB_OK)
		qdb_answer_proposal_request(slot, true, conflict);
	return conflict != QDB_OK;
}

static void
record_done(uint64 number, uint64 operation, bool known, QdbResult result)
{
	int			slot = (int) number;

	nbeginning--;
	if (known && result == QDB_OK && operation == QDB_OP_RECLONE)
		qdb_start_reclone(slot);
	else
		qdb_answer_proposal_request(slot, known, result);
}

static bool
needs_repair(void)
{
	return qdb_self_member() != NULL && !qdb_member_is_working(qdb_self_member());
}

/* The leader awaits a conflict for a while, so a member that was only reconnecting streams again by now. */
static void
repair_done(uint64 number, uint64 operation, bool known, QdbResult result)
{
	bool		proceeds = known && needs_repair() && qdb_repair_may_proceed(qdb_co.state, result);

	record_done(number, operation, known, proceeds ? QDB_OK : result);
}

void
qdb_begin_operation(int slot, QdbOperation operation, uint64 membership)
{
	QdbCommand	command = qdb_record_command(operation, qdb_co.self.member, membership);

	nbeginning++;
	if (qdb_propose(&command, operation == QDB_OP_RECLONE && needs_repair() ? repair_done : record_done, slot, operation))
		return;
	nbeginning--;
	qdb_refuse_request(slot, ERRCODE_CONFIGURATION_LIMIT_EXCEEDED, "too many cluster commands are in progress", "Try again later.");
}

/*
 * However a reclone has ended, even by a crash, it is over when this member works
 * again.  An adoption must not seem to resume when someone creates a join token.
 */
static bool
has_ended(QdbOperation operation)
{
	if (operation == QDB_OP_RECLONE)
		return !qdb_clone_wanted() && qdb_member_is_working(qdb_self_member());
	return operation == QDB_OP_ADOPTION && !qdb_operation_is_running(qdb_co.state, operation, qdb_unix_us());
}

void
qdb_admission_tick(void)
{
	static int64 next_us = 0;

	if (qdb_self_member() == NULL || nbeginning > 0 || qdb_co.now_us < next_us)
		return;
	for (QdbOperation operation = 0; operation < QDB_NRECORDS; operation++)
	{
		if (qdb_co.state->operations.records[operation].member == qdb_co.self.member && has_ended(operation))
		{
			QdbCommand	command = qdb_forget_command(qdb_co.state, operation);

			next_us = qdb_co.now_us + FORGET_AGAIN_US;
			(void) qdb_propose(&command, NULL, 0, 0);
		}
	}
}
