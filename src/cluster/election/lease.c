/*-------------------------------------------------------------------------
 *
 * lease.c
 *		The primary's lease, on both sides (I9).
 *
 * A voter that grants says: until this runs out I report for no newer epoch.
 * The primary counts from before it asked, the voter from when it was asked,
 * so the primary's idea of the end is never the later one.  Commit safety does
 * not depend on any of this; strict reads do.
 *
 * A lease delays the failover after its holder's death, so the primary asks for one only
 * while somebody reads strictly.  Otherwise it asks the same question without that promise:
 * as long as a majority says that it follows, the primary is not fenced.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/election/election.h"
#include "core/election/lease_record.h"

/* A lease is kept alive for so many times its length after the last strict read. */
#define KEEP_LEASES		4

static QdbLeaseBook book;

/* No lease that an earlier process granted is valid, so this one need not wait for any. */
static bool inherits_none = false;

uint64
qdb_lease_request(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	if (grant == NULL || !qdb_grant_is_ours(grant) || qdb_co.handing_over ||
		qdb_co.state->seat_released || qdb_shared->seat.releasing_epoch == grant->epoch ||
		qdb_shared->seat.epoch != grant->epoch)
		return 0;
	return grant->epoch;
}

bool
qdb_lease_is_wanted(void)
{
	int64		read_us = (int64) pg_atomic_read_u64(&qdb_shared->strict_reads.wanted_us);
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	return read_us != 0 && grant != NULL &&
		qdb_now_us() - read_us < KEEP_LEASES * grant->lease_ms * INT64CONST(1000);
}

bool
qdb_lease_grant(QdbPeer *peer, uint64 epoch, bool binding)
{
	QdbBoot		asker = {peer->member, peer->incarnation, peer->boot};

	if (!qdb_lease_may_grant(qdb_co.state, qdb_co.self.member, &asker, epoch,
							 qdb_shared->promise.epoch, qdb_shared->promise.making))
		return false;
	if (binding)
		qdb_lease_note(&book, qdb_current_grant(qdb_co.state), qdb_now_us());
	return true;
}

/*
 * For how long an answer counts.  A promise lasts as long as the grant says.  Nobody waits for the
 * end of a mere "I follow", so there a longer lease_duration helps at once.
 */
static int64
counted_us(const QdbGrant *grant, bool binding)
{
	QdbGrant	counted = *grant;

	if (!binding)
		counted.lease_ms = Max(grant->lease_ms, qdb_co.state->settings.lease_ms);
	return qdb_lease_counted_us(&counted);
}

void
qdb_lease_take(QdbPeer *peer, uint64 epoch, int64 sent_us, bool binding)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	/*
	 * The echo is bytes from outside: a time that has not been cannot be
	 * ours.
	 */
	if (grant == NULL || grant->epoch != epoch || !qdb_grant_is_ours(grant) ||
		sent_us <= qdb_co.started_us || sent_us > qdb_now_us())
		return;
	if (peer->lease_epoch != epoch)
		peer->followed_until_us = peer->lease_until_us = 0;
	peer->lease_epoch = epoch;
	peer->followed_until_us = Max(peer->followed_until_us, sent_us + counted_us(grant, false));
	if (binding)
		peer->lease_until_us = Max(peer->lease_until_us, sent_us + counted_us(grant, true));
}

/* Until when a majority follows; binding: has promised to. */
static int64
count_majority(const QdbGrant *grant, bool binding)
{
	QdbLeaseGrant grants[QDB_MAX_MEMBERS + 1];
	size_t		n = 0;

	grants[n].member = qdb_co.self.member;
	grants[n++].until_us = qdb_now_us() + counted_us(grant, binding);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);

		if (peer->member == 0 || peer->lease_epoch != grant->epoch)
			continue;
		grants[n].member = peer->member;
		grants[n++].until_us = binding ? peer->lease_until_us : peer->followed_until_us;
	}
	return qdb_lease_until(qdb_co.state, grants, n);
}

/*
 * A fence for want of a lease is one for want of a majority, so the journal
 * learns of it only when it is over.
 */
static void
tell_fence(bool fenced, bool was_fenced)
{
	static int64 since_us = 0;	/* 0: no such fence */
	char		text[QDB_REASON_SIZE];

	if (fenced && !was_fenced && !qdb_co.handing_over)
	{
		since_us = qdb_now_us();
		ereport(LOG, (errmsg("[failover] primary is fenced: cannot reach a majority of voters, rejecting writes and strict reads")));
	}
	else if (!fenced && was_fenced && since_us != 0)
	{
		snprintf(text, sizeof(text), "the primary could not reach a majority of voters and rejected "
				 "writes and strict reads for " INT64_FORMAT " ms",
				 (qdb_now_us() - since_us) / 1000);
		since_us = 0;
		ereport(LOG, (errmsg("[failover] a majority of voters is reachable again, accepting writes")));
		qdb_note_event("fence", qdb_co.self.name, text);
	}
}

void
qdb_lease_turn(void)
{
	uint64		epoch = qdb_lease_request();
	const QdbGrant *grant = epoch != 0 ? qdb_grant_of_epoch(qdb_co.state, epoch) : NULL;
	int64		followed = grant != NULL ? count_majority(grant, false) : 0;
	int64		lease = grant != NULL ? count_majority(grant, true) : 0;
	bool		had_lease = (int64) pg_atomic_read_u64(&qdb_shared->seat.lease_until) > qdb_now_us();
	bool		fenced;
	bool		was_fenced;

	fenced = qdb_co.handing_over || (qdb_shared->seat.epoch != 0 && followed <= qdb_now_us());
	SpinLockAcquire(&qdb_shared->mutex);
	was_fenced = qdb_shared->seat.fenced;
	qdb_shared->seat.fenced = fenced;
	qdb_shared->seat.handing_over = qdb_co.handing_over;
	SpinLockRelease(&qdb_shared->mutex);
	pg_atomic_write_u64(&qdb_shared->seat.followed_until, (uint64) Max(followed, 0));
	pg_atomic_write_u64(&qdb_shared->seat.lease_until, (uint64) Max(lease, 0));
	if (!had_lease && lease > qdb_now_us())
		ConditionVariableBroadcast(&qdb_shared->strict_reads.done);
	if (qdb_shared->seat.open_epoch != 0)
		tell_fence(fenced, was_fenced);
}

static const QdbLeaseBook *
own_book(void)
{
	book.started_us = inherits_none ? PG_INT64_MIN / 2 : qdb_co.started_us;
	return &book;
}

bool
qdb_granted_leases_are_over(void)
{
	return qdb_leases_are_over(qdb_co.state, own_book(), qdb_shared->promise.epoch, qdb_now_us());
}

void
qdb_inherit_no_lease(void)
{
	inherits_none = true;
}

bool
qdb_lease_blocks_report(void)
{
	const QdbState *state = qdb_co.state;
	QdbPeer    *peer;
	QdbBoot		goodbye = {0};

	if (state->ngrants > 0)
	{
		peer = qdb_mesh_peer(state->grants[state->ngrants - 1].holder);
		if (peer != NULL && peer->goodbye_boot != 0)
			goodbye = (QdbBoot)
		{
			peer->member, peer->incarnation, peer->goodbye_boot
		};
	}
	return qdb_lease_blocks(state, qdb_co.self.member, own_book(), qdb_co.released_epoch,
							&goodbye, qdb_now_us());
}
