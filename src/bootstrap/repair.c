/*-------------------------------------------------------------------------
 *
 * repair.c
 *		On the Raft leader, make the votes follow quantadb.voters, and remove absent members.
 *
 * The decisions are made in core/bootstrap/voter_plan.c.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "bootstrap/internal.h"
#include "cluster/membership/membership.h"
#include "cluster/peers/peers.h"
#include "core/bootstrap/voter_plan.h"
#include "core/election/replace.h"

#define STEP_US				(50 * 1000)
#define RETRY_US			(1000 * 1000)

static bool pending = false;
static int64 next_step_us = 0;
static QdbSwitchoverPace pace;

/* Returns NULL if no list is in force.  Otherwise, the view is filled in. */
static const QdbVoters *
list_in_force(QdbLeaderView *view)
{
	const QdbVoters *list = qdb_listed_voters();

	if (list->n == 0)
		return NULL;
	qdb_build_membership_view(view);
	return qdb_list_in_force(qdb_co.state, view, list) ? list : NULL;
}

bool
qdb_vote_is_unlisted(const QdbMember *learner)
{
	QdbLeaderView view;
	const QdbVoters *list = list_in_force(&view);

	return list != NULL && qdb_list_denies_vote(qdb_co.state, list, learner);
}

bool
qdb_role_is_unlisted(const QdbMember *member, int role, char *why, char *hint)
{
	QdbLeaderView view;
	const QdbVoters *list = list_in_force(&view);

	return list != NULL && qdb_role_contradicts_list(list, member, role, why, hint);
}

static void
step_done(uint64 unused, uint64 unused2, bool known, QdbResult result)
{
	pending = false;
	if (known && result != QDB_OK && result != QDB_UNCHANGED && result != QDB_STALE && result != QDB_CHANGE_OPEN)
	{
		ereport(LOG, (errmsg("[cluster] could not apply quantadb.voters: %s", qdb_result_text(result))));
		next_step_us = qdb_co.now_us + RETRY_US;
	}
}

static void
propose(QdbCommand *command)
{
	ereport(LOG, (errmsg("[cluster] node \"%s\": %s", command->node, command->text)));
	pending = true;
	if (!qdb_propose(command, step_done, 0, 0))
		pending = false;
}

static bool
remove_absent(const QdbLeaderView *view, const QdbVoters *list)
{
	const QdbState *state = qdb_co.state;
	bool		needs_slot = state->nmembers == QDB_MAX_MEMBERS && qdb_co.now_us < qdb_slot_wanted_us;
	const QdbMember *member = needs_slot ? qdb_longest_absent(state, view, list, QDB_ABSENT_US) : NULL;
	QdbCommand	command = {.type = QDB_CMD_MEMBER_REMOVE,.membership = state->membership};

	if (member != NULL)
	{
		qdb_slot_wanted_us = 0;
		strlcpy(command.text, "removed to make room for a joining server, because the node is unreachable "
				"and not in quantadb.voters", sizeof(command.text));
	}
	else if (qdb_forget_after_s > 0)
	{
		member = qdb_longest_absent(state, view, list, qdb_forget_after_s * INT64CONST(1000000));
		snprintf(command.text, sizeof(command.text), "removed because the node is not in quantadb.voters and "
				 "was unreachable for quantadb.forget_after (%d s)", qdb_forget_after_s);
	}
	if (member == NULL)
		return false;
	command.member.id = member->id;
	strlcpy(command.node, member->name, sizeof(command.node));
	propose(&command);
	return true;
}

void
qdb_repair_tick(void)
{
	QdbLeaderView view;
	QdbListStep step;
	const QdbVoters *list;

	if (pending || qdb_co.now_us < next_step_us || !qdb_is_raft_leader())
		return;
	next_step_us = qdb_co.now_us + STEP_US;
	list = list_in_force(&view);
	if (list == NULL)
		return;
	if (remove_absent(&view, list) || !qdb_follow_list(qdb_co.state, &view, list, &step))
		return;
	if (step.leader != 0)
	{
		next_step_us = qdb_co.now_us + RETRY_US;
		(void) qdb_raft_transfer(qdb_co.raft, step.leader);
	}
	else if (step.command.type != QDB_CMD_MOVE || qdb_pace_switchover(&pace, qdb_co.state, qdb_co.now_us))
		propose(&step.command);
}
