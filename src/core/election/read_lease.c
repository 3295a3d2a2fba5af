/*-------------------------------------------------------------------------
 *
 * read_lease.c
 *		Decide for how long a replica may reuse the primary's answer to a strict read.
 *
 * A lease makes commits wait for a member that the quorum does not need.  So each member pays for the delays that it
 * causes, with time in which it gets no lease.  Delays of up to 1 ms then take at most a tenth of the time, and those
 * of 10 ms a hundredth.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/read_lease.h"

#include "core/rules.h"

#define SHORT_DELAY_US		1000
#define SHORT_DELAY_PRICE	10
#define CREDIT_US			20000

/* The replica counts less than the primary, because two clocks do not run alike. */
#define COUNTED_US			(QDB_READ_LEASE_US * 9 / 10)

static int64_t
later(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

static QdbReadLease *
find_lease(QdbReadLeases *leases, uint64_t member)
{
	for (uint32_t i = 0; i < leases->n; i++)
	{
		if (leases->granted[i].member == member)
			return &leases->granted[i];
	}
	if (leases->n == QDB_MAX_MEMBERS)
		return NULL;
	leases->granted[leases->n] = (QdbReadLease) {.member = member};
	return &leases->granted[leases->n++];
}

/* A member that acknowledges nothing could otherwise keep the quorum LSN in place by renewing its lease. */
bool
qdb_grant_read_lease(QdbReadLeases *leases, uint64_t member, int64_t now_us)
{
	QdbReadLease *lease = leases->held_since_us == 0 ? find_lease(leases, member) : NULL;

	if (lease == NULL || lease->paid_us > now_us + CREDIT_US)
		return false;
	lease->until_us = now_us + QDB_READ_LEASE_US;
	return true;
}

static bool
has_acknowledged_more(uint64_t member, uint64_t quorum, const QdbAck *acks, size_t n)
{
	for (size_t i = 0; i < n; i++)
	{
		if (acks[i].member == member)
			return acks[i].lsn > quorum;
	}
	return false;
}

static void
end_lease(QdbReadLease *lease, int64_t held_since_us, int64_t now_us)
{
	int64_t		delay_us = later((lease->until_us < now_us ? lease->until_us : now_us) - held_since_us, 0);

	lease->paid_us = later(lease->paid_us, now_us) +
		delay_us * SHORT_DELAY_PRICE * later(delay_us, SHORT_DELAY_US) / SHORT_DELAY_US;
	lease->until_us = 0;
}

int64_t
qdb_end_read_leases(QdbReadLeases *leases, uint64_t quorum, const QdbAck *acks, size_t n, int64_t now_us)
{
	int64_t		held_since_us = leases->held_since_us != 0 ? leases->held_since_us : now_us;
	int64_t		until_us = 0;

	for (uint32_t i = leases->n; i-- > 0;)
	{
		QdbReadLease *lease = &leases->granted[i];

		if (QDB_KEEPS(QDB_RULE_READ_LEASE,
					  lease->until_us > now_us && !has_acknowledged_more(lease->member, quorum, acks, n)))
			until_us = later(until_us, lease->until_us);
		else if (lease->until_us != 0)
			end_lease(lease, held_since_us, now_us);
		else if (lease->paid_us <= now_us)
			*lease = leases->granted[--leases->n];
	}
	leases->held_since_us = until_us != 0 ? held_since_us : 0;
	return until_us;
}

/* The previous primary has given its last answer before the election (I9). */
bool
qdb_former_read_leases_are_over(int64_t elected_us, int64_t now_us)
{
	return now_us - elected_us >= QDB_READ_LEASE_US;
}

bool
qdb_read_lease_is_useful(int64_t since_last_question_us, int64_t round_trip_us)
{
	return since_last_question_us < 2 * QDB_READ_LEASE_US && round_trip_us < QDB_READ_LEASE_US / 2;
}

bool
qdb_read_lease_is_valid(int64_t asked_us, uint64_t quorum, uint64_t acknowledged, int64_t now_us)
{
	return asked_us != 0 && now_us - asked_us < COUNTED_US &&
		!QDB_KEEPS(QDB_RULE_READ_LEASE_ACK, acknowledged > quorum);
}
