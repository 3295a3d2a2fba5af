/*-------------------------------------------------------------------------
 *
 * cluster.c
 *		The problems of the whole cluster, as one member sees it.
 *
 *-------------------------------------------------------------------------
 */
#include "core/problems/judge.h"

#include <inttypes.h>
#include <string.h>

#include "core/election/quorum.h"
#include "core/wal/lag.h"

#define SECOND_US			INT64_C(1000000)
#define REGION_LAG_US		(60 * SECOND_US)
#define FENCES_US			(300 * SECOND_US)
#define FENCES				3
#define ELECTIONS_US		(3600 * SECOND_US)
#define ELECTIONS			5
#define ARCHIVE_GAP_US		(86400 * SECOND_US)
#define WEBHOOK_EVENTS		20
#define DRAIN_US			(3600 * SECOND_US)

static bool
is_in_state(const QdbMemberFacts *m, const char *state)
{
	return m->connected && strcmp(m->state, state) == 0;
}

static bool
is_reachable(const QdbClusterFacts *facts, uint64_t member)
{
	for (int i = 0; i < facts->nmembers; i++)
	{
		if (facts->members[i].member->id == member)
			return facts->members[i].connected;
	}
	return false;
}

/* What is said about an unreachable member adds nothing, and only the current primary can stop the writes. */
static void
take_report(const QdbClusterFacts *facts, const QdbMemberFacts *sender, QdbProblemList *list)
{
	QdbProblem	problem;

	for (uint32_t offset = 0; qdb_next_problem(sender->report, &offset, &problem);)
	{
		if ((problem.member == 0 || is_reachable(facts, problem.member)) &&
			(problem.severity != QDB_SEVERITY_CRITICAL || sender->primary))
			qdb_insert_problem(list, &problem);
	}
}

/* Returns true if a primary has the role and a majority. */
static bool
judge_writes(const QdbClusterFacts *facts, QdbProblemList *list)
{
	const QdbMemberFacts *primary = NULL;

	for (int i = 0; i < facts->nmembers; i++)
	{
		if (facts->members[i].primary && is_in_state(&facts->members[i], "primary"))
			primary = &facts->members[i];
	}
	if (!facts->majority)
		qdb_add_problem(list, QDB_PROBLEM_NO_MAJORITY, facts->self, NULL,
						"node %s cannot reach a majority of voters", facts->name);

	/* The other side of a partition may have a primary. */
	if (primary == NULL && !facts->majority)
		qdb_add_problem(list, QDB_PROBLEM_NO_PRIMARY, 0, NULL,
						"node %s cannot reach a primary that accepts writes", facts->name);
	else if (primary == NULL)
		qdb_add_problem(list, QDB_PROBLEM_NO_PRIMARY, 0, NULL, "no primary accepts writes");
	else if (primary->failing)
		qdb_add_problem(list, QDB_PROBLEM_COMMITS_STALLED, primary->member->id, NULL,
						"commits on primary %s do not complete", primary->member->name);
	return primary != NULL && facts->majority;
}

static void
judge_member(const QdbMemberFacts *m, bool has_primary, QdbProblemList *list)
{
	uint64_t	id = m->member->id;
	const char *name = m->member->name;
	bool		candidate = qdb_is_data_voter(m->member) && (m->member->priority > 0 || !has_primary);
	bool		working = is_in_state(m, "primary") || is_in_state(m, "replica");

	if (!m->connected)
	{
		qdb_add_problem(list, QDB_PROBLEM_UNREACHABLE, id, NULL, "node %s is unreachable", name);
		return;
	}
	if (m->resynchronizing || is_in_state(m, "standby"))
		qdb_add_problem(list, QDB_PROBLEM_RESYNCHRONIZING, id, m->why_not, "node %s is resynchronizing", name);
	else if (!working && !is_in_state(m, "router") && has_primary)
		qdb_add_problem(list, QDB_PROBLEM_NOT_STREAMING, id, NULL, "node %s is not streaming", name);
	else if (m->stuck)
		qdb_add_problem(list, QDB_PROBLEM_NOT_STREAMING, id, NULL,
						"node %s lacks WAL, and has stored none for %d s or more", name, QDB_STUCK_SECONDS);
	else if (candidate && m->why_not[0] != '\0' && !qdb_has_problem(list, QDB_PROBLEM_UNHEALTHY, id) &&
			 !qdb_has_problem(list, QDB_PROBLEM_DAMAGED, id) && !qdb_has_problem(list, QDB_PROBLEM_COMMITS_STALLED, id))
		qdb_add_problem(list, QDB_PROBLEM_NOT_ELIGIBLE, id, m->why_not, "node %s is not eligible for promotion", name);
	if (m->failing && !m->primary)
		qdb_add_problem(list, QDB_PROBLEM_UNHEALTHY, id, NULL, "node %s is unhealthy", name);
	if (working && m->member->sql_port == 0 && m->why_not[0] == '\0')
		qdb_add_problem(list, QDB_PROBLEM_NOT_LISTENING, id, NULL,
						"node %s does not listen for clients at %s", name, m->member->host);
	if (m->lag_bytes > QDB_LAG_BYTES)
		qdb_add_problem(list, QDB_PROBLEM_REPLICATION_LAG, id, NULL,
						"node %s lacks %" PRId64 " MB of WAL", name, m->lag_bytes >> 20);
}

static void
judge_regions(const QdbClusterFacts *facts, QdbProblemList *list)
{
	char		names[QDB_REASON_SIZE] = "";

	for (int i = 0; i < facts->nregions; i++)
	{
		const QdbRegionStatus *region = &facts->regions[i];

		if (strcmp(region->role, "standby") == 0 && (region->active_nodes == 0 || region->lag_us > REGION_LAG_US))
			qdb_append_name(names, region->name);
	}
	if (names[0] != '\0')
		qdb_add_problem(list, QDB_PROBLEM_REGION_BEHIND, 0, NULL,
						"a region receives no WAL or is more than a minute behind: %s", names);
}

/* The time is that of another member's clock, so it can lie ahead. */
static bool
is_near(int64_t unix_us, int64_t time_us, int64_t within_us)
{
	return time_us > unix_us - within_us && time_us < unix_us + within_us;
}

static bool
is_recent(const QdbClusterFacts *facts, int64_t time_us, int64_t within_us)
{
	return is_near(facts->unix_us, time_us, within_us);
}

int
qdb_count_recent_failovers(const QdbState *state, int64_t unix_us)
{
	int			n = 0;

	for (int i = 0; i < QDB_MAX_FAILOVERS; i++)
		n += is_near(unix_us, state->facts.failovers_us[i], ELECTIONS_US);
	return n;
}

/* The manual tells operators to stop a node once it "is drained", so an incomplete drain must not say that. */
static void
judge_drain(const QdbClusterFacts *facts, const QdbMemberFacts *m, QdbProblemList *list)
{
	const QdbMember *member = m->member;
	const char *remaining = m->drain_remaining != NULL ? m->drain_remaining : "";
	const char *stage = remaining[0] != '\0' ? "draining" : "drained";
	const char *colon = remaining[0] != '\0' ? ": " : "";

	if (member->drained_us == 0)
		return;
	if (is_recent(facts, member->drained_us, DRAIN_US))
		qdb_add_problem(list, QDB_PROBLEM_DRAINED, member->id, NULL,
						"node %s is %s%s%s", member->name, stage, colon, remaining);
	else
		qdb_add_problem(list, QDB_PROBLEM_DRAIN_FORGOTTEN, member->id, NULL,
						"node %s has been %s for more than an hour%s%s", member->name, stage, colon, remaining);
}

/* An entry whose outcome was unknown to its proposer can be in the journal twice, with the same time. */
static int
count_events(const QdbClusterFacts *facts, const char *event, int64_t within_us)
{
	const QdbJournalEntry *journal = facts->state->journal;
	int			n = 0;

	for (int i = 0; i < QDB_MAX_JOURNAL; i++)
	{
		bool		counts = strcmp(journal[i].event, event) == 0 && is_recent(facts, journal[i].time_us, within_us);

		for (int j = 0; counts && j < i; j++)
			counts = journal[j].time_us != journal[i].time_us || strcmp(journal[j].event, event) != 0;
		n += counts;
	}
	return n;
}

/* If even the oldest entry of a full journal is that recent, others have been pushed out. */
static const char *
qualify_count(const QdbClusterFacts *facts, int64_t within_us)
{
	for (int i = 0; i < QDB_MAX_JOURNAL; i++)
	{
		if (!is_recent(facts, facts->state->journal[i].time_us, within_us))
			return "";
	}
	return "at least ";
}

static void
judge_history(const QdbClusterFacts *facts, QdbProblemList *list)
{
	const QdbState *state = facts->state;
	int			fences = count_events(facts, "fence", FENCES_US);
	int			elections = qdb_count_recent_failovers(state, facts->unix_us);

	if (fences >= FENCES)
		qdb_add_problem(list, QDB_PROBLEM_REPEATED_FENCING, 0, NULL,
						"the primary lost its majority and refused writes %s%d times in 5 minutes",
						qualify_count(facts, FENCES_US), fences);
	if (elections >= ELECTIONS)
		qdb_add_problem(list, QDB_PROBLEM_FREQUENT_ELECTIONS, 0, NULL,
						"there were %s%d unplanned elections in the last hour",
						elections == QDB_MAX_FAILOVERS ? "at least " : "", elections);
	if (state->epoch > 1 && is_recent(facts, state->last_open_us, QDB_NOTICE_US))
		qdb_add_problem(list, QDB_PROBLEM_RECENT_ELECTION, 0, NULL, "a primary has just been elected");
	if (state->facts.archive_gap_us > state->backups.success_us &&
		is_recent(facts, state->facts.archive_gap_us, ARCHIVE_GAP_US))
		qdb_add_problem(list, QDB_PROBLEM_ARCHIVE_GAP, 0, NULL,
						"a failover in the last day left a gap in the WAL archive");
}

void
qdb_judge_cluster(const QdbClusterFacts *facts, QdbProblemList *list)
{
	bool		has_primary;

	/* All other facts come from the coordinator, and would be out of date. */
	if (!facts->coordinator_beats)
	{
		qdb_add_problem(list, QDB_PROBLEM_COORDINATOR_STUCK, facts->self, NULL,
						"the coordinator of node %s is not responding; ask another member", facts->name);
		return;
	}

	/* A member's own words say more than the flags of its heartbeats, so they come first. */
	for (int i = 0; i < facts->nmembers; i++)
	{
		if (facts->members[i].connected && facts->members[i].report != NULL)
			take_report(facts, &facts->members[i], list);
	}
	has_primary = judge_writes(facts, list);
	for (int i = 0; i < facts->nmembers; i++)
	{
		judge_member(&facts->members[i], has_primary, list);
		judge_drain(facts, &facts->members[i], list);
	}
	if (!facts->state->settings.auto_failover)
		qdb_add_problem(list, QDB_PROBLEM_PAUSED, 0, NULL, "automatic failover is paused");
	if (has_primary && facts->can_lose == 0)
		qdb_add_problem(list, QDB_PROBLEM_NO_SPARE, 0, NULL, "the loss of one more voter can stop writes");
	if (has_primary)
		judge_regions(facts, list);
	if (facts->webhook_backlog > WEBHOOK_EVENTS)
		qdb_add_problem(list, QDB_PROBLEM_WEBHOOK_BACKLOG, 0, NULL,
						"%" PRIu64 " events are waiting for a webhook", facts->webhook_backlog);
	judge_history(facts, list);
}
