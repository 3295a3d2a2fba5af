/*-------------------------------------------------------------------------
 *
 * founder.c
 *		Create the successor cluster on the node that the survey has chosen.
 *
 * The decision is recorded first (successor.c).  An interrupted recovery is then
 * completed at the next start, without another call.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "region/steps.h"

#define REGION_SKIP_MIN	32		/* the former cluster may fail over meanwhile */

static char *
describe_succession(const QdbState *state)
{
	const QdbPeer *most = qdb_most_advanced_peer();
	const QdbMember *member = most == NULL ? NULL : qdb_member_by_id(state, most->member);
	char	   *text = psprintf("Node \"%s\" becomes the primary. Its WAL ends at %X/%X, and any transactions committed after that point are lost.",
								qdb_co.self.name, LSN_FORMAT_ARGS(qdb_co.wal_end));

	if (member == NULL || most->wal_end <= qdb_co.wal_end)
		return text;
	return psprintf("%s Node \"%s\", last reached %lld s ago, had %llu bytes more.", text, member->name,
					(long long) ((qdb_co.now_us - most->heard_us) / 1000000), (unsigned long long) (most->wal_end - qdb_co.wal_end));
}

/* The succession is on disk, so the node must not go on in the former cluster if this fails. */
static bool
become_successor(QdbState *state, const QdbSuccession *succession, char *why)
{
	QdbRecovery recovery = {.member = qdb_co.self.member,.promised = qdb_shared->promise.making,.time_us = qdb_unix_us()};
	bool		ok;

	strlcpy(recovery.cluster_id, succession->notice.cluster_id, sizeof(recovery.cluster_id));
	strlcpy(recovery.cluster_name, succession->cluster_name, sizeof(recovery.cluster_name));
	recovery.skip_timelines = succession->notice.last_skipped - Min(state->greatest_timeline, succession->notice.last_skipped);
	ok = qdb_become_cluster(state, &recovery, succession, why, QDB_REASON_SIZE);
	qdb_close_raft();
	return ok;
}

void
qdb_found_successor(QdbState *state, QdbSuccession *succession, QdbSuccessionMessage *outcome)
{
	QdbNotice  *notice = &succession->notice;
	const char *description = describe_succession(state);
	uint8		skip;

	strlcpy(outcome->hint, "Correct the problem and call quantadb_recover() again.", sizeof(outcome->hint));
	if (!pg_strong_random(&skip, sizeof(skip)) || !qdb_make_cluster_id(notice->cluster_id))
	{
		strlcpy(outcome->text, "could not generate a random cluster ID", sizeof(outcome->text));
		return;
	}
	succession->founder = true;
	strlcpy(notice->former_id, qdb_co.self.cluster_id, sizeof(notice->former_id));
	notice->last_skipped = state->greatest_timeline + REGION_SKIP_MIN +
		skip % (QDB_MAX_SKIPPED_TIMELINES - REGION_SKIP_MIN + 1);
	if (!qdb_begin_succession(succession, state, outcome->text))
		return;
	ereport(LOG, (errmsg("[cluster] creating new cluster %s from the nodes of region \"%s\"", notice->cluster_id, succession->region),
				  errdetail("%s", description)));
	outcome->ok = become_successor(state, succession, outcome->text);
	if (outcome->ok)
		snprintf(outcome->text, sizeof(outcome->text), "%s %s", notice->cluster_id, description);
	else
		snprintf(outcome->hint, sizeof(outcome->hint), "Correct the problem on node \"%s\". The recovery then continues automatically.",
				 qdb_co.self.name);
}

/* At startup: the succession was recorded, but the Raft log is still the former cluster's. */
void
qdb_finish_succession(void)
{
	const QdbSuccession *succession = qdb_own_succession();
	QdbState   *state;
	char		why[QDB_REASON_SIZE] = "could not read the cluster state from the Raft log";

	if (succession == NULL || strcmp(succession->notice.former_id, qdb_co.self.cluster_id) != 0)
		return;
	ereport(LOG, (errmsg("[cluster] completing the interrupted creation of cluster %s", succession->notice.cluster_id)));
	state = qdb_foreseen_state();
	if (state == NULL || !become_successor(state, succession, why))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("[cluster] could not create the new cluster %s: %s", succession->notice.cluster_id, why),
				 errhint("Correct the problem. The node keeps trying.")));
	qdb_restart_recovered();
}
