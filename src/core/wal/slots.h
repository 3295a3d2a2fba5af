/*-------------------------------------------------------------------------
 *
 * slots.h
 *		Rules for the positions of replication slots and subscriptions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_WAL_SLOTS_H
#define QDB_CORE_WAL_SLOTS_H

#include <stdbool.h>
#include <stdint.h>

/* The position of a slot.  A physical slot uses only "restart". */
typedef struct QdbSlotPosition
{
	uint64_t	restart;		/* oldest WAL that is needed */
	uint64_t	confirmed;		/* the consumer has all commits before it */
	uint32_t	catalog_xmin;	/* oldest catalog rows that are needed, or 0 */
} QdbSlotPosition;

/* The older of two transaction IDs, allowing for wraparound.  0 stands for none. */
extern uint32_t qdb_older_xid(uint32_t a, uint32_t b);

/*
 * Does this move need to be published?  Not if the consumer has only advanced over the slot
 * lists themselves, or an idle cluster would write lists forever.  "written" is the start of
 * the last important WAL record.
 */
extern bool qdb_slot_moved(const QdbSlotPosition *published, const QdbSlotPosition *now, uint64_t written);

/* Does the slot need older WAL or catalog rows than before, or has it stopped reserving WAL? */
extern bool qdb_slot_went_back(const QdbSlotPosition *published, const QdbSlotPosition *now);

/*
 * Does a backward move show that the slot was dropped and created again?  For a physical slot it
 * does only if the slot reserves no WAL anymore: a consumer that reconnects starts at the beginning
 * of a segment and takes the slot back with it.
 */
extern bool qdb_slot_was_recreated(const QdbSlotPosition *before, const QdbSlotPosition *now);

/*
 * The position of a copy after the primary has published its own.  The result never precedes
 * "own": a former primary may know of confirmations that the new one lacks.
 */
extern QdbSlotPosition qdb_slot_follow(const QdbSlotPosition *own, const QdbSlotPosition *published);

/*
 * Tracks what a subscription may report as flushed.  The apply worker knows only what this node
 * has flushed, which a failover can discard.  So each position of the publisher waits until a
 * quorum has the WAL that this node had written when the worker first reported that position.
 */
#define QDB_REPORTS		64

typedef struct QdbReports
{
	struct
	{
		uint64_t	remote;		/* position in the publisher's WAL */
		uint64_t	local;		/* end of the local WAL at that time */
	}			waiting[QDB_REPORTS];	/* oldest first */
	uint32_t	nwaiting;
	uint64_t	allowed;		/* position in the publisher's WAL */
} QdbReports;

/*
 * The worker reports "remote", with the given local flush and quorum positions.  Returns what
 * may be sent.
 */
extern uint64_t qdb_report_flush(QdbReports *reports, uint64_t remote, uint64_t local, uint64_t quorum);

/* What one node knows about the effect of a failover on one of its slots. */
typedef struct QdbSlotOutlook
{
	bool		replica;		/* this node is a replica */
	bool		published;		/* the slot is in the primary's list */
	bool		lost;			/* the slot is invalidated */
	bool		undecodable;	/* this node's wal_level is too low for the
								 * slot */
} QdbSlotOutlook;

/*
 * The slots that would be lost if this member became the primary, as text.  Each member
 * computes its own value and sends it to the others.
 */
#define QDB_SLOTS_LOST_SIZE		256

typedef struct QdbSlotsLost
{
	bool		known;
	char		names[QDB_SLOTS_LOST_SIZE]; /* "a, b and 3 more", or "" if
											 * none */
} QdbSlotsLost;

extern void qdb_name_lost_slots(QdbSlotsLost *lost, const char *const *names, int n);

/* The value of quantadb_slots.after_failover. */
extern const char *qdb_slot_outlook(const QdbSlotOutlook *outlook);

#endif							/* QDB_CORE_WAL_SLOTS_H */
