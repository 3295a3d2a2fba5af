/*-------------------------------------------------------------------------
 *
 * candidate.c
 *		Recognize an election that no voter can win, and explain it.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/failover.h"

#include <stdio.h>
#include <string.h>

#include "core/election/steps.h"
#include "core/rules.h"

static bool
is_damaged(const QdbLeaderView *view, const QdbReport *report)
{
	const QdbPeerView *peer = qdb_peer_in(view, report->member);

	return peer != NULL && peer->wal_damaged;
}

const QdbReport *
qdb_greatest_report(const QdbState *state, const QdbLeaderView *view)
{
	const QdbReport *greatest = NULL;

	for (uint32_t i = 0; i < state->nreports; i++)
		if (!is_damaged(view, &state->reports[i]) &&
			(greatest == NULL || qdb_report_compare(&state->reports[i], greatest) > 0))
			greatest = &state->reports[i];
	return greatest;
}

bool
qdb_lacks_known_commit(const QdbState *state, const QdbLeaderView *view, const QdbReport *report)
{
	QdbWalMark	end = {report->last_timeline, report->end_lsn};

	return QDB_KEEPS(QDB_RULE_KNOWN_COMMIT, qdb_mark_precedes(end, qdb_needed_part(state, view->known_commit)));
}

/* A report stays in the Raft log, so a new leader may have had no heartbeat from its sender. */
static bool
may_be_short(const QdbLeaderView *view, const QdbReport *report)
{
	const QdbPeerView *peer = qdb_peer_in(view, report->member);

	return peer != NULL && (peer->lost_floor || peer->unheard);
}

static bool
has_most_wal_of_all(const QdbState *state, const QdbReport *report)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
		if (qdb_counts_as_voter(state, state->members[i].id) && qdb_report_of(state, state->members[i].id) == NULL)
			return false;
	for (uint32_t i = 0; i < state->nreports; i++)
		if (qdb_report_compare(&state->reports[i], report) > 0)
			return false;
	return true;
}

/* Once all voters have reported, so has another holder of each commit, if there is one. */
bool
qdb_depends_on_lost_floor(const QdbState *state, const QdbLeaderView *view, const QdbReport *report)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;
	bool		doubt = false;

	for (uint32_t i = 0; i < state->nreports; i++)
	{
		if (may_be_short(view, &state->reports[i]))
			doubt = true;
		else if (qdb_report_compare(&state->reports[i], report) <= 0)
			ids[n++] = state->reports[i].member;
	}
	return QDB_KEEPS(QDB_RULE_LOST_FLOOR,
					 doubt && !qdb_is_majority(state, ids, n) && !has_most_wal_of_all(state, report));
}

/* The WAL that a winner needs, if no voter that has reported can read it.  Otherwise zero. */
static QdbWalMark
missing_wal(const QdbState *state, const QdbLeaderView *view)
{
	const QdbReport *greatest = qdb_greatest_report(state, view);

	if (greatest != NULL && qdb_lacks_known_commit(state, view, greatest))
		return qdb_needed_part(state, view->known_commit);
	for (uint32_t i = 0; i < state->nreports; i++)
	{
		const QdbReport *report = &state->reports[i];

		if (greatest == NULL || (qdb_report_compare(report, greatest) > 0 && !qdb_is_maximum(state, greatest)))
			return qdb_mark(report->last_timeline, report->end_lsn);
	}
	return qdb_mark(0, 0);
}

/* Why a voter cannot catch up from a witness that has the most WAL; NULL if it can, or need not. */
static const char *
why_witness_cannot_help(const QdbState *state, const QdbLeaderView *view, const QdbReport *own)
{
	const QdbReport *greatest = qdb_greatest_report(state, view);
	const QdbMember *ahead = qdb_member_by_id(state, greatest->member);
	const QdbPeerView *witness = ahead != NULL && ahead->witness ? qdb_peer_in(view, ahead->id) : NULL;

	if (witness == NULL || qdb_report_compare(own, greatest) >= 0)
		return NULL;
	if (own->end_lsn < witness->kept_from)
		return "it lacks WAL that the witness no longer keeps";
	if (!qdb_report_is_prefix(state, own, greatest))
		return "its WAL has diverged, and a witness cannot be the source of a rewind";
	return NULL;
}

/* Why this voter cannot win the open election or a later one; NULL if it might. */
static const char *
why_no_candidate(const QdbState *state, const QdbLeaderView *view, const QdbMember *member)
{
	const QdbPeerView *peer = qdb_peer_in(view, member->id);
	const QdbReport *own = qdb_report_of(state, member->id);

	if (peer == NULL || !qdb_is_connected_in(view, member->id))
		return "it is not connected";
	if (member->priority <= 0)
		return "quantadb.priority is 0";
	if (!peer->able)
		return peer->why_not != NULL && peer->why_not[0] != '\0' ? peer->why_not : "it is not ready";
	if (own != NULL && missing_wal(state, view).timeline != 0)
		return "it lacks that WAL";
	if (own != NULL && qdb_depends_on_lost_floor(state, view, qdb_greatest_report(state, view)))
		return "a voter has lost its floor, so more voters must report";
	return own != NULL ? why_witness_cannot_help(state, view, own) : NULL;
}

bool
qdb_has_no_candidate(const QdbState *state, const QdbLeaderView *view)
{
	if (state->move.target != 0)
		return false;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (qdb_is_data_voter(member) && why_no_candidate(state, view, member) == NULL)
			return false;
	}
	return true;
}

void
qdb_explain_no_candidate(const QdbState *state, const QdbLeaderView *view, char *text, size_t size)
{
	QdbWalMark	missing = missing_wal(state, view);

	if (missing.timeline != 0)
		snprintf(text, size, "no node can become the primary without the WAL up to %X/%X of timeline %u",
				 (unsigned) (missing.lsn >> 32), (unsigned) missing.lsn, missing.timeline);
	else
		snprintf(text, size, "no node can become the primary");
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		const char *why = qdb_is_data_voter(member) ? why_no_candidate(state, view, member) : NULL;
		size_t		used = strlen(text);

		if (why != NULL)
			snprintf(text + used, size - used, "; %s: %s", member->name, why);
	}
}
