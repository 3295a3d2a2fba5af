/*-------------------------------------------------------------------------
 *
 * read_lease.h
 *		Decide for how long a replica may reuse the primary's answer to a strict read.
 *
 * With a read lease, the primary keeps its quorum LSN at the position of the answer until the replica has acknowledged
 * later WAL, or the lease has expired.  docs/internals/protocol.md has the argument for I14.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ELECTION_READ_LEASE_H
#define QDB_CORE_ELECTION_READ_LEASE_H

#include "core/election/quorum.h"

/* All releases must agree on this, because a new primary waits for the leases of its predecessor. */
#define QDB_READ_LEASE_US		INT64_C(10000)
#define QDB_READ_LEASE_LEVEL	7

/* ---- on the primary ---- */

typedef struct QdbReadLease
{
	uint64_t	member;
	int64_t		until_us;		/* 0 once it has ended */
	int64_t		paid_us;		/* when the member will have made up for the delays that it has caused */
} QdbReadLease;

/* All leases are for the current quorum LSN. */
typedef struct QdbReadLeases
{
	int64_t		held_since_us;	/* the quorum LSN could have advanced then; 0 if it is not being held */
	uint32_t	n;
	QdbReadLease granted[QDB_MAX_MEMBERS];
} QdbReadLeases;

/* The member has acknowledged exactly the quorum LSN.  Returns false if it gets no lease. */
extern bool qdb_grant_read_lease(QdbReadLeases *leases, uint64_t member, int64_t now_us);

/*
 * Called when the quorum LSN could advance from "quorum".  Returns 0 if it may, and it must then do so before the
 * next grant.  Otherwise returns when it may at the latest.
 */
extern int64_t qdb_end_read_leases(QdbReadLeases *leases, uint64_t quorum, const QdbAck *acks, size_t n,
								   int64_t now_us);

/* "elected_us" is when this node learned of its election. */
extern bool qdb_former_read_leases_are_over(int64_t elected_us, int64_t now_us);

/* ---- on a replica ---- */

/* A lease that no read is likely to use would only delay commits. */
extern bool qdb_read_lease_is_useful(int64_t since_last_question_us, int64_t round_trip_us);

/* "asked_us" is when the question was sent, or 0 if the answer, which is "quorum", came without a lease. */
extern bool qdb_read_lease_is_valid(int64_t asked_us, uint64_t quorum, uint64_t acknowledged, int64_t now_us);

#endif							/* QDB_CORE_ELECTION_READ_LEASE_H */
