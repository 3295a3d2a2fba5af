/*-------------------------------------------------------------------------
 *
 * unsent.c
 *		Let the other voters go first if a former primary cannot send its WAL.
 *
 * The scan for the end of WAL begins at the replay position, so it does not see damage before the last checkpoint.
 * If no other member has that WAL, this node would win the election, and all others would have to be cloned from it.
 * So its report waits for half of open_timeout.  If the others are a majority, they have all commits (I6).
 *
 * Process: coordinator, in recovery.  Raises errors.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "core/election/quorum.h"
#include "failover/failover.h"
#include "failover/own_wal.h"
#include "server/replay.h"

/* The election waits for this check. */
#define CHECK_BYTES		(64 * 1024 * 1024)

/* Could the others elect one of them without losing commits? */
static bool
is_replaceable(const QdbState *state, uint64 self)
{
	uint64		ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;
	bool		has_successor = false;

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].id == self)
			continue;
		ids[n++] = state->members[i].id;
		has_successor |= qdb_may_hold_seat(state, state->members[i].id);
	}
	return has_successor && qdb_is_majority(state, ids, n) && !qdb_is_async(state) && state->move.target != self;
}

/* The most WAL that a connected member has, or 0. */
static XLogRecPtr
end_of_others(uint64 self)
{
	XLogRecPtr	end = InvalidXLogRecPtr;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerStatus *peer = &qdb_shared->peers[i];

		if (peer->member != 0 && peer->member != self && peer->connected)
			end = Max(end, peer->wal_end);
	}
	return end;
}

/* A segment that has been removed is no damage. */
static bool
has_damage(TimeLineID timeline, XLogRecPtr from, XLogRecPtr upto)
{
	QdbWalPath *path = qdb_local_wal_path(timeline);
	XLogReaderState *reader;
	char	   *message;
	bool		damaged;

	if (path == NULL)
		return false;
	reader = qdb_wal_reader(path);
	if (qdb_find_next_record(reader, from - from % XLOG_BLCKSZ) == InvalidXLogRecPtr)
		damaged = path->fd >= 0 || path->read_error != 0;
	else
	{
		do
			damaged = XLogReadRecord(reader, &message) == NULL;
		while (!damaged && reader->EndRecPtr < upto);
	}
	qdb_wal_reader_free(reader);
	return damaged;
}

bool
qdb_defers_report(const QdbState *state, const QdbEndOfWal *end, char *why)
{
	static uint64 checked_epoch = 0;
	static int64 until_us = 0;
	const QdbGrant *grant = qdb_grant_of_timeline(state, end->replayed_timeline);
	uint64		self = qdb_shared->identity.member;
	XLogRecPtr	from;

	if (!state->epoch_open || grant == NULL || grant->holder != self || !is_replaceable(state, self))
		return false;
	from = end_of_others(self);
	if (checked_epoch != state->epoch && from != InvalidXLogRecPtr)
	{
		checked_epoch = state->epoch;
		until_us = 0;
		if (from < end->replayed && has_damage(grant->timeline, from, Min(end->replayed, from + CHECK_BYTES)))
			until_us = qdb_now_us() + state->settings.open_ms * INT64CONST(500);
	}
	if (checked_epoch != state->epoch || qdb_now_us() >= until_us)
		return false;
	snprintf(why, QDB_REASON_SIZE, "WAL that only this node has is damaged, so the other voters go first");
	return true;
}
