/*-------------------------------------------------------------------------
 *
 * lead.c
 *		How far the primary's WAL may get ahead of the voters that receive it.
 *
 * Writers may be half of the retention limit ahead.  The other half is for what they write before they notice, and
 * lets the standbys, which have the same limit, serve each other after a failover.  Writers wait for:
 *
 * - the quorum, for as long as it takes, unless durability is async.  Their commits would wait for it anyway.
 * - a learner or a voter that commits wait for although the quorum has them (I38, I39).
 * - a majority of advancing voters, and the best of those that has tables, which a witness can leave behind.
 *
 * Nobody waits for any other voter, because a writer that waits keeps its locks.  But if it advances, it is not absent,
 * and its WAL is kept while the disk has room.  A reader can write much WAL too, and waits only for voters that
 * advance, so that an outage of writes is none of reads.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/lead.h"

/* The flush positions of some members, and how far each lets writers go.  The primary is the first. */
typedef struct Positions
{
	QdbAck		flushed[QDB_MAX_MEMBERS + 1];
	QdbAck		allowed[QDB_MAX_MEMBERS + 1];
	size_t		n;
} Positions;

static uint64_t
least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t
greatest(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t
window_of(const QdbLeadView *view)
{
	return (view->slot_limit != 0 ? least(view->limit, view->slot_limit) : view->limit) / 2;
}

static uint64_t
lag_of(const QdbLeadView *view, uint64_t flushed)
{
	return view->end - least(flushed, view->end);
}

static void
add_position(Positions *positions, uint64_t member, uint64_t flushed, uint64_t allowed)
{
	size_t		i = positions->n++;

	positions->flushed[i].member = positions->allowed[i].member = member;
	positions->flushed[i].lsn = flushed;
	positions->allowed[i].lsn = allowed;
}

/* Entries outlive their streams, so that a member does not seem to advance just because it connects again. */
static QdbLeadMember *
find_member(QdbLead *lead, const QdbLeadView *view, const QdbAck *stream)
{
	const QdbLeadMember first = {stream->member, stream->lsn, view->now_us, QDB_NO_BOUND};
	QdbLeadMember *unused = NULL;

	for (QdbLeadMember *entry = lead->members; entry < lead->members + QDB_MAX_MEMBERS; entry++)
	{
		if (entry->member == stream->member)
			return entry;
		if (qdb_member_by_id(view->state, entry->member) == NULL)
			unused = entry;
	}
	if (unused != NULL)
		*unused = first;
	return unused;
}

/* A member that returns from far behind stops no writer.  They only must not leave it further behind. */
static bool
advances(QdbLeadMember *entry, const QdbLeadView *view, uint64_t flushed)
{
	uint64_t	lag = lag_of(view, flushed);

	if (view->now_us - entry->mark_us >= QDB_ADVANCE_US)
		entry->slack = QDB_NO_BOUND;
	if (lag < QDB_ADVANCE_BYTES || flushed >= entry->mark + QDB_ADVANCE_BYTES)
	{
		entry->mark = flushed;
		entry->mark_us = view->now_us;
	}
	entry->slack = greatest(window_of(view), least(entry->slack, lag + window_of(view) / 4));
	return view->now_us - entry->mark_us < QDB_ADVANCE_US;
}

static Positions
collect_advancing(QdbLead *lead, const QdbLeadView *view)
{
	Positions	advancing = {0};

	add_position(&advancing, view->self, QDB_NO_BOUND, QDB_NO_BOUND);
	for (const QdbAck *stream = view->streams; stream < view->streams + view->nstreams; stream++)
	{
		QdbLeadMember *entry = qdb_member_by_id(view->state, stream->member) ? find_member(lead, view, stream) : NULL;

		if (entry != NULL && advances(entry, view, stream->lsn))
			add_position(&advancing, stream->member, stream->lsn, stream->lsn + entry->slack);
	}
	return advancing;
}

static void
depend_on(QdbLead *lead, uint64_t flushed, uint64_t allowed)
{
	lead->needed = least(lead->needed, flushed);
	lead->allowed = least(lead->allowed, allowed);
}

/* The quorum position stays when the best standby fails, but the next commit needs one that may be far behind it. */
static void
depend_on_quorum(QdbLead *lead, const QdbLeadView *view)
{
	QdbAck		acks[QDB_MAX_MEMBERS + 1] = {{view->self, QDB_NO_BOUND}};
	uint64_t	majority;

	for (size_t i = 0; i < view->nstreams; i++)
		acks[i + 1] = view->streams[i];
	majority = qdb_quorum_lsn(view->state, acks, view->nstreams + 1);

	/* A single voter waits for no other. */
	if (majority == QDB_NO_BOUND)
	{
		lead->majority = 0;
		return;
	}
	if (majority != 0)
		lead->majority = majority;
	depend_on(lead, lead->majority != 0 ? least(lead->majority, view->quorum) : view->quorum,
			  view->quorum != 0 ? view->quorum + window_of(view) : QDB_NO_BOUND);
}

/* Beside a witness, the voter that holds commits back is a window behind them. */
static void
depend_on_release(QdbLead *lead, const QdbLeadView *view)
{
	uint64_t	window = window_of(view);

	if (view->released != 0 && view->released < view->quorum)
		depend_on(lead, view->released - least(view->released, window), view->released + window);
}

static void
depend_on_advancing(QdbLead *lead, const QdbLeadView *view, const Positions *advancing)
{
	uint64_t	majority = qdb_quorum_lsn(view->state, advancing->flushed, advancing->n);
	size_t		best = 0;

	if (majority != 0)
		depend_on(lead, majority, qdb_quorum_lsn(view->state, advancing->allowed, advancing->n));
	for (size_t i = 1; i < advancing->n; i++)
	{
		const QdbMember *member = qdb_member_by_id(view->state, advancing->flushed[i].member);
		uint64_t	flushed = advancing->flushed[i].lsn;

		if (qdb_is_data_voter(member) && (best == 0 || flushed > advancing->flushed[best].lsn))
			best = i;
	}
	depend_on(lead, advancing->flushed[best].lsn, advancing->allowed[best].lsn);
}

/* The WAL stays until a checkpoint ends, and the quorum may need the limit meanwhile. */
static void
keep_for_slower_voters(QdbLead *lead, const QdbLeadView *view, const Positions *advancing)
{
	if (view->free_bytes < view->volume_bytes / 4 + view->limit)
		return;
	for (size_t i = 1; i < advancing->n; i++)
	{
		if (qdb_member_by_id(view->state, advancing->flushed[i].member)->role == QDB_ROLE_VOTER)
			lead->needed = least(lead->needed, advancing->flushed[i].lsn);
	}
}

void
qdb_bound_lead(QdbLead *lead, const QdbLeadView *view)
{
	Positions	advancing = collect_advancing(lead, view);

	lead->needed = lead->allowed = QDB_NO_BOUND;
	depend_on_advancing(lead, view, &advancing);
	keep_for_slower_voters(lead, view, &advancing);
	lead->bulk_allowed = lead->allowed;
	if (view->state->settings.async)
		lead->majority = 0;
	else
	{
		depend_on_quorum(lead, view);
		depend_on_release(lead, view);
	}
	lead->watched = lead->allowed == QDB_NO_BOUND ? QDB_NO_BOUND : lead->allowed - window_of(view) / 2;
}
