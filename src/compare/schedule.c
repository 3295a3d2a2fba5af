/*-------------------------------------------------------------------------
 *
 * schedule.c
 *		Start the comparison in the background.
 *
 * The primary compares all tables after each of its own scrubs.  It also compares the status of transactions soon after
 * any member has started, because a crash can have damaged that, and hint bits then make the damage permanent.  So it
 * does after a report of damage, which can be a standby's doubt about a commit.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include "datatype/timestamp.h"

#include "base/datadir/marked.h"
#include "cluster/peers/peers.h"
#include "repair/repair.h"

#define GAP_US			(3 * USECS_PER_SEC) /* the slots stay free this long */
#define AFTER_START_US	(20 * USECS_PER_SEC)	/* for a member to catch up */
#define RETRY_US		USECS_PER_MINUTE

static QdbWorker worker = {"quantadb comparison", "qdb_comparison_main", BgWorkerStart_ConsistentState};
static int64 next_start_us = 0;

/* Changes when a streaming standby starts, or a member reports damage.  0 if there is no such standby. */
static uint64
identify_standbys(void)
{
	uint64		sum = 0;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);
		const QdbMember *member = peer->member != 0 ? qdb_member_by_id(qdb_co.state, peer->member) : NULL;

		if (member != NULL && !member->witness && qdb_is_streaming_standby(peer->member))
			sum += (peer->member << 32) + peer->told_boot;
	}
	return sum != 0 ? sum + qdb_co.state->facts.last_damage : 0;
}

static bool
may_compare(void)
{
	return qdb_scrub_rate != 0 && qdb_shared->node_state == QDB_NODE_PRIMARY && !qdb_shared->seat.handing_over &&
		qdb_may_write();
}

static bool
is_pass_due(void)
{
	QdbCompareProgress progress = qdb_compare_progress();

	return OidIsValid(progress.next.database) || progress.scrub_unix_us != qdb_end_of_last_scrub();
}

static int64
at_most_interval(int64 us)
{
	return Min(us, qdb_scrub_interval_s * USECS_PER_SEC);
}

void
qdb_schedule_comparison(void)
{
	static uint64 seen = 0;		/* values of identify_standbys() */
	static uint64 attempted = 0;
	static uint64 compared = 0;
	static int64 seen_us = 0;
	static bool was_started = false;
	uint64		standbys;
	bool		only_commits;

	/* A run that has marked this primary ends by itself. */
	if (qdb_worker_is_running(&worker))
	{
		if (!may_compare() && !qdb_is_marked())
			qdb_stop_worker(&worker);
		return;
	}
	if (was_started)
	{
		bool		has_succeeded = qdb_shared_compare->background_has_succeeded;

		compared = has_succeeded ? attempted : compared;
		next_start_us = qdb_co.now_us + (has_succeeded ? GAP_US : Max(at_most_interval(RETRY_US), GAP_US));
		was_started = false;
	}
	if (qdb_co.now_us < next_start_us || !may_compare() || qdb_shared_compare->has_run)
		return;
	next_start_us = qdb_co.now_us + USECS_PER_SEC;
	standbys = identify_standbys();
	if (standbys != seen)
		seen_us = qdb_co.now_us;
	seen = standbys;
	only_commits = standbys != compared && qdb_co.now_us - seen_us >= at_most_interval(AFTER_START_US);
	if (standbys == 0 || (!only_commits && !is_pass_due()))
		return;
	attempted = only_commits ? standbys : compared;
	was_started = true;
	qdb_shared_compare->background_has_succeeded = false;
	worker.arg = BoolGetDatum(only_commits);
	(void) qdb_start_worker(&worker);
}
