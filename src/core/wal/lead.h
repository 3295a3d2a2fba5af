/*-------------------------------------------------------------------------
 *
 * lead.h
 *		How far the primary's WAL may get ahead of the voters that receive it.
 *
 * quantadb.wal_retention_limit protects the disk from an absent member.  It must not take WAL from the voters on which
 * commits depend, so the primary keeps theirs regardless, and bounds its size by making writers wait.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_LEAD_H
#define QDB_CORE_LEAD_H

#include "core/election/quorum.h"

#define QDB_NO_BOUND			UINT64_MAX

/* A voter advances if it lacks less than this much WAL, or has flushed this much within this time. */
#define QDB_ADVANCE_BYTES		(UINT64_C(16) << 20)
#define QDB_ADVANCE_US			INT64_C(10000000)

/* A process without an xid is slowed once its transaction has written this much WAL. */
#define QDB_BULK_BYTES			(UINT64_C(16) << 20)

typedef struct QdbLeadView
{
	const QdbState *state;
	uint64_t	self;
	uint64_t	end;			/* the insert position */
	uint64_t	quorum;			/* 0 at the start of an epoch */
	uint64_t	released;		/* commits are acknowledged up to here; 0 if none was */
	uint64_t	limit;			/* quantadb.wal_retention_limit, in bytes */
	uint64_t	slot_limit;		/* PostgreSQL's limit for all slots, in bytes; 0 if none */
	uint64_t	volume_bytes;	/* of the WAL's file system; 0 if unknown */
	uint64_t	free_bytes;
	int64_t		now_us;
	QdbAck		streams[QDB_MAX_MEMBERS];	/* with their flush positions */
	size_t		nstreams;
} QdbLeadView;

typedef struct QdbLeadMember
{
	uint64_t	member;			/* 0: unused */
	uint64_t	mark;			/* its flush position when it last advanced */
	int64_t		mark_us;
	uint64_t	slack;			/* the lead that writers may have over it */
} QdbLeadMember;

/* All zeros is the initial state.  The first four fields are the result, and each can be QDB_NO_BOUND. */
typedef struct QdbLead
{
	uint64_t	needed;			/* WAL from here on is exempt from the limit */
	uint64_t	allowed;		/* a writer waits if its WAL ends after this */
	uint64_t	bulk_allowed;	/* the same without an xid; no less */
	uint64_t	watched;		/* from here on, writers may soon have to wait */

	uint64_t	majority;		/* last position of a majority of streams */
	QdbLeadMember members[QDB_MAX_MEMBERS];
} QdbLead;

extern void qdb_bound_lead(QdbLead *lead, const QdbLeadView *view);

#endif							/* QDB_CORE_LEAD_H */
