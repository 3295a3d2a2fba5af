/*-------------------------------------------------------------------------
 *
 * donation.c
 *		Handing WAL from a voter that cannot hold the seat to one that can.
 *
 * While an epoch is open, both under its promise: the donor's streamer serves its WAL up to
 * its report, and nothing else; the taker follows it as it would a primary, up to that
 * very position, parks its receiver, scans and reports again.  That the taker's log is a
 * prefix was checked from both reports when the DONATE was applied (I3).  No ack
 * counts for anything: nobody holds a seat.  Any step but answering the open epoch
 * ends it on either side.
 *
 * Process: coordinator.  Writes the donate fields of QdbShared.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "replication/walreceiver.h"

#include "cluster/election/election.h"
#include "core/election/quorum.h"
#include "core/rules.h"

#define MATCH_US			(500 * 1000)

static QdbDonation taken;		/* its WAL has come, or was given up */
static int64 next_match_us = 0;

static void
set_donor(uint64 epoch, const QdbReport *report, uint64 taker)
{
	bool		changed;

	SpinLockAcquire(&qdb_shared->mutex);
	changed = qdb_shared->donation.epoch != epoch || qdb_shared->donation.taker != taker;
	qdb_shared->donation.epoch = epoch;
	qdb_shared->donation.taker = taker;
	if (report != NULL)
	{
		qdb_shared->donation.timeline = report->last_timeline;
		qdb_shared->donation.end = report->end_lsn;
	}
	SpinLockRelease(&qdb_shared->mutex);
	if (changed)
		qdb_wake_streamer();
}

/*
 * The donor: after its report, whose end it still has.  A timeline without its epoch record would not count for the
 * recipient, which would need a clone after replaying it.
 */
void
qdb_give_donation(const QdbState *state, const QdbEndOfWal *end)
{
	const QdbDonation *donation = &state->donation;
	const QdbReport *report = qdb_report_of(state, qdb_co.self.member);

	if (donation->epoch != state->epoch || donation->donor != qdb_co.self.member || report == NULL ||
		report->boot != qdb_co.self.boot || report->end_lsn != end->end || report->last_timeline != end->timeline ||
		QDB_KEEPS(QDB_RULE_NO_BARE_DONATION, end->bare))
		set_donor(0, NULL, 0);
	else
		set_donor(state->epoch, report, donation->taker);
}

static bool
has_reached(const QdbState *state, const QdbReport *report)
{
	TimeLineID	timeline;
	XLogRecPtr	flushed = GetWalRcvFlushRecPtr(NULL, &timeline);

	return qdb_shared->receiver.epoch == state->epoch &&
		timeline == report->last_timeline && flushed >= report->end_lsn;
}

/*
 * A report leaves out an incomplete record, and the start of a timeline without its epoch record.  If the
 * donor's history does not continue them, replay would wait for ever for the rest.  What is removed
 * here lies beyond this node's report, because that is a prefix of the donor's (I10).
 */
static bool
match_donor(const QdbState *state, const QdbReport *own, const QdbReport *report)
{
	const QdbGrant *grant = qdb_grant_of_timeline(state, report->last_timeline);
	const QdbEndOfWal *end;
	char		why[QDB_REASON_SIZE];
	int			match;

	if (grant == NULL)
		return true;			/* both are on the same forgotten timeline */
	qdb_drop_donor();
	if (qdb_co.now_us < next_match_us)
		return false;

	/* An earlier donor may have added WAL, which must be reported first. */
	end = qdb_own_end_of_wal();
	if (end == NULL || end->timeline != own->last_timeline || end->end != own->end_lsn ||
		!qdb_report_is_prefix(state, own, report))
		return false;
	match = qdb_effects.match_history(state, grant, end, why);
	if (match >= 0)
		return true;
	ereport(LOG, (errmsg("[failover] could not fetch missing WAL: %s", why)));
	next_match_us = qdb_now_us() + MATCH_US;
	if (match == QDB_NEEDS_REWIND)
		taken = state->donation;
	return false;
}

bool
qdb_take_donation(const QdbState *state)
{
	const QdbDonation *donation = &state->donation;
	const QdbReport *own = qdb_report_of(state, qdb_co.self.member);
	const QdbReport *report = qdb_report_of(state, donation->donor);
	const QdbMember *donor = qdb_member_by_id(state, donation->donor);

	if (donation->epoch != state->epoch || donation->taker != qdb_co.self.member ||
		own == NULL || own->boot != qdb_co.self.boot || report == NULL || donor == NULL ||
		qdb_report_compare(own, report) >= 0 || memcmp(&taken, donation, sizeof(taken)) == 0)
	{
		qdb_drop_donor();
		return false;
	}
	if (!qdb_shared->target.donor || qdb_shared->target.member != donor->id ||
		qdb_shared->target.epoch != state->epoch)
	{
		if (!match_donor(state, own, report))
			return false;
		qdb_set_target(donor, state->epoch, true);
	}
	if (!has_reached(state, report))
		return true;
	taken = *donation;
	ereport(LOG, (errmsg("[failover] received missing WAL up to %X/%X from node \"%s\"",
						 LSN_FORMAT_ARGS((XLogRecPtr) report->end_lsn), donor->name)));
	qdb_drop_donor();
	qdb_skip_scan_delay();		/* nobody can write before the next report */
	return false;
}

void
qdb_end_donation(void)
{
	set_donor(0, NULL, 0);
	qdb_drop_donor();
}
