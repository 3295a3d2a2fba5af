/*-------------------------------------------------------------------------
 *
 * slots.h
 *		Positions that replication slots and subscriptions may speak of.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_SLOTS_H
#define QDB_CORE_SLOTS_H

#include <stdbool.h>
#include <stdint.h>

/* Where a slot is; of a physical one only restart. */
typedef struct QdbSlotPosition
{
	uint64_t	restart;		/* WAL is needed from here on */
	uint64_t	confirmed;		/* the consumer has all commits before it */
	uint32_t	catalog_xmin;	/* catalog rows that this transaction sees are
								 * needed; 0 none */
} QdbSlotPosition;

/* The older of two transaction ids, as PostgreSQL compares them; 0 is none. */
extern uint32_t qdb_older_xid(uint32_t a, uint32_t b);

/*
 * Shall the other members hear of this move?  Not where the consumer has only followed what they were
 * told with: then a quiet cluster would write for ever.  written: where the last record begins that
 * says more.
 */
extern bool qdb_slot_moved(const QdbSlotPosition *told, const QdbSlotPosition *now, uint64_t written);

/* Does the slot need older WAL or catalog rows than before, or has it stopped reserving WAL? */
extern bool qdb_slot_went_back(const QdbSlotPosition *told, const QdbSlotPosition *now);

/*
 * Does a backward move show that the slot was dropped and created again?  For a physical slot it
 * does only if the slot reserves no WAL anymore: a consumer that reconnects starts at the beginning
 * of a segment and takes the slot back with it.
 */
extern bool qdb_slot_was_recreated(const QdbSlotPosition *before, const QdbSlotPosition *now);

/*
 * A copy after the primary has told its position.  It never goes back: what this node knows to be confirmed
 * (it was the primary itself) stays so.
 */
extern QdbSlotPosition qdb_slot_follow(const QdbSlotPosition *own, const QdbSlotPosition *told);

/*
 * What a subscription may report as flushed.  The apply worker knows what this node's disk
 * has, and a failover may take that back: each position of the publisher waits until a quorum has
 * the WAL that this node had written when the position was first heard of.
 */
#define QDB_REPORTS		64

typedef struct QdbReports
{
	struct
	{
		uint64_t	remote;		/* of the publisher's WAL */
		uint64_t	local;		/* end of ours at that moment */
	}			waiting[QDB_REPORTS];	/* oldest first */
	uint32_t	nwaiting;
	uint64_t	allowed;		/* of the publisher's WAL */
} QdbReports;

/* The worker says remote, at this end of own WAL and this quorum LSN.  Returns what may be reported. */
extern uint64_t qdb_report_flush(QdbReports *reports, uint64_t remote, uint64_t local, uint64_t quorum);

/* What a change of the primary would mean for a slot, as the node knows that has it. */
typedef struct QdbSlotOutlook
{
	bool		replica;		/* the node is none that is left, but one that
								 * may take the seat */
	bool		told;			/* the primary has told the others of the slot */
	bool		lost;			/* WAL or rows that it needs have gone */
	bool		undecodable;	/* the node would write WAL that it cannot
								 * read */
} QdbSlotOutlook;

/*
 * The cluster's slots that would be lost if this member became the primary, as text: each member
 * knows its own and tells the others.
 */
#define QDB_SLOTS_LOST_SIZE		256

typedef struct QdbSlotsLost
{
	bool		known;
	char		names[QDB_SLOTS_LOST_SIZE]; /* "a, b and 3 more"; "" none */
} QdbSlotsLost;

extern void qdb_name_lost_slots(QdbSlotsLost *lost, const char *const *names, int n);

/* A phrase for users. */
extern const char *qdb_slot_outlook(const QdbSlotOutlook *outlook);

#endif							/* QDB_CORE_SLOTS_H */
