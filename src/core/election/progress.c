/*-------------------------------------------------------------------------
 *
 * progress.c
 *		How the replay positions of the voters affect an election.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/progress.h"

#include <stdio.h>
#include <string.h>

#include "core/rules.h"

/* A higher priority makes up for this much replay. */
#define PRIORITY_BYTES		(16 * 1024 * 1024)

/* A restart lowers the replay position, and is a step on the way too. */
void
qdb_watch_replay(QdbReplayWatch *watch, uint64_t replayed, uint64_t wal_end, int64_t now_us)
{
	if (replayed != 0 && (replayed != watch->replayed || wal_end > watch->wal_end))
		watch->advanced_us = now_us;
	watch->replayed = replayed;
	watch->wal_end = wal_end;
}

bool
qdb_is_outpaced(const QdbState *state, const QdbLeaderView *view, const QdbReport *own, const QdbReport *rival)
{
	const QdbPeerView *slow = qdb_peer_in(view, own->member);
	const QdbPeerView *fast = qdb_peer_in(view, rival->member);
	int32_t		priority = qdb_member_by_id(state, own->member)->priority;
	int32_t		rival_priority = qdb_member_by_id(state, rival->member)->priority;
	bool		lacks_wal = qdb_report_compare(rival, own) < 0;
	uint64_t	allowance = priority > rival_priority ? PRIORITY_BYTES : lacks_wal ? QDB_CURRENT_BYTES : 0;

	if (slow == NULL || fast == NULL || slow->replayed == 0 || state->move.target == own->member ||
		!qdb_report_is_prefix(state, rival, own))
		return false;

	/* Only in this time can the rival fetch WAL. */
	if (lacks_wal && view->now_us - view->epoch_seen_us >= (int64_t) (state->settings.open_ms / 2) * 1000)
		return false;

	/* What the rival has replayed beyond its report is no advantage, and may call for a rewind. */
	return QDB_KEEPS(QDB_RULE_FASTEST,
					 fast->replayed > slow->replayed + allowance && rival->end_lsn > slow->replayed + allowance);
}

bool
qdb_may_report_early(const QdbState *state, uint64_t member)
{
	for (uint32_t i = 0; i < state->nreports; i++)
	{
		if (state->reports[i].member != member && qdb_may_hold_seat(state, state->reports[i].member))
			return true;
	}
	return false;
}

static bool
is_current(const QdbPeerView *peer, const QdbGrant *grant)
{
	return peer->replayed + QDB_CURRENT_BYTES >= grant->fork;
}

static bool
has_confirmed(const QdbPeerView *peer, const QdbGrant *grant)
{
	return peer->streaming && peer->wal_end > grant->fork;
}

static bool
has_current_voter(const QdbState *state, const QdbLeaderView *view, const QdbGrant *grant)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		uint64_t	id = state->members[i].id;
		const QdbPeerView *peer = qdb_peer_in(view, id);

		if (peer != NULL && peer->able && qdb_is_connected_in(view, id) && qdb_may_hold_seat(state, id) &&
			is_current(peer, grant))
			return true;
	}
	return false;
}

/* A node that is not current has not begun its promotion, so it needs no restart if a current one takes over. */
static int64_t
holder_moved_us(const QdbState *state, const QdbLeaderView *view, const QdbGrant *grant)
{
	const QdbPeerView *holder = qdb_peer_in(view, grant->holder);

	if (holder == NULL ||
		(holder->replayed != 0 && !is_current(holder, grant) && has_current_voter(state, view, grant)))
		return 0;
	return holder->advanced_us;
}

/* A time of 0 means never. */
static int64_t
later(int64_t a, int64_t b)
{
	return b == 0 || a > b ? a : b;
}

/*
 * Another election would restart the elected node, and any rewind or clone, but speed up no voter.
 * It helps only if the voters that are ready for it are a majority.
 */
int64_t
qdb_opening_moved_us(const QdbState *state, const QdbLeaderView *view, const QdbGrant *grant)
{
	int64_t		own = later(view->epoch_seen_us, holder_moved_us(state, view, grant));
	int64_t		latest = own;
	const QdbPeerView *holder = qdb_peer_in(view, grant->holder);
	bool		is_promoted = holder == NULL || holder->replayed == 0;	/* until then, no voter can confirm */
	uint64_t	idle[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		const QdbPeerView *peer = qdb_peer_in(view, member->id);
		int64_t		moved_us;

		if (member->role != QDB_ROLE_VOTER || peer == NULL || !qdb_is_connected_in(view, member->id))
			continue;
		moved_us = peer->rewound_us;
		if (is_promoted && member->id != grant->holder && !has_confirmed(peer, grant))
			moved_us = later(moved_us, peer->advanced_us);
		if (moved_us != 0 && view->now_us - moved_us < (int64_t) state->settings.open_ms * 1000)
			latest = later(latest, moved_us);
		else if (!peer->sidelined)
			idle[n++] = member->id;
	}
	return qdb_is_majority(state, idle, n) ? own : latest;
}

static const char *
why_unconfirmed(const QdbPeerView *peer)
{
	if (peer->streaming)
		return "it is still receiving earlier WAL";
	return peer->why_not != NULL && peer->why_not[0] != '\0' ? peer->why_not : "it is not streaming";
}

uint64_t
qdb_explain_wait(const QdbState *state, const QdbLeaderView *view, const QdbGrant *grant, char *text, size_t size)
{
	const QdbPeerView *holder = qdb_peer_in(view, grant->holder);
	const QdbMember *elected = qdb_member_by_id(state, grant->holder);
	uint64_t	first = 0;

	text[0] = '\0';
	if (holder != NULL && elected != NULL && holder->replayed != 0)
	{
		snprintf(text, size, "%s is still in recovery, with %llu bytes of WAL to replay", elected->name,
				 (unsigned long long) (grant->fork > holder->replayed ? grant->fork - holder->replayed : 0));
		return grant->holder;
	}
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];
		const QdbPeerView *peer = qdb_peer_in(view, member->id);
		size_t		used = strlen(text);

		if (member->role != QDB_ROLE_VOTER || member->id == grant->holder || peer == NULL ||
			!qdb_is_connected_in(view, member->id) || has_confirmed(peer, grant))
			continue;
		snprintf(text + used, size - used, "%s%s has not confirmed the promotion: %s", first != 0 ? "; " : "",
				 member->name, why_unconfirmed(peer));
		if (first == 0)
			first = member->id;
	}
	if (first == 0)
		snprintf(text, size, "no reachable voter is behind");
	return first != 0 ? first : grant->holder;
}
