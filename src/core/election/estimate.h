/*-------------------------------------------------------------------------
 *
 * estimate.h
 *		How long writes would be unavailable if the primary were lost now.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ESTIMATE_H
#define QDB_CORE_ESTIMATE_H

#include "core/election/quorum.h"
#include "core/wal/pace.h"
#include "core/wal/slots.h"

/* One member as this node sees it. */
typedef struct QdbRehearsalNode
{
	uint64_t	member;
	bool		connected;
	const char *why_not;		/* why it cannot be primary; "" it can */
	uint64_t	wal_end;		/* 0 unknown */
	int64_t		lag_us;			/* of what it shows; -1 unknown */
	const QdbSlotsLost *slots_lost; /* as it says itself */
	bool		streaming;
	QdbPace		pace;
	bool		awaited;		/* it has no vote, but every commit waits for it */
} QdbRehearsalNode;

/* A node's view of the cluster. */
typedef struct QdbSuccessors
{
	const QdbState *state;
	const QdbRehearsalNode *nodes;
	size_t		n;
	uint64_t	primary;		/* 0 if there is none */
} QdbSuccessors;

typedef struct QdbEstimate
{
	uint64_t	successor;		/* 0: there is no estimate, and the numbers are -1 */
	int64_t		failover_us;
	int64_t		backlog_bytes;
	QdbPace		pace;			/* of the successor */
} QdbEstimate;

extern QdbSuccessors qdb_view_successors(const QdbState *state, const QdbRehearsalNode *nodes, size_t n);

/* NULL if the view has no such member. */
extern const QdbRehearsalNode *qdb_node_in(const QdbSuccessors *view, uint64_t member);

/* Would this node vote, without the primary? */
extern bool qdb_survives(const QdbSuccessors *view, const QdbRehearsalNode *node);
extern bool qdb_majority_survives(const QdbSuccessors *view);

/* Could it then be elected? */
extern bool qdb_can_succeed(const QdbSuccessors *view, const QdbRehearsalNode *node);

/* Is a node near enough to the end of its WAL to be elected in place of a drained one?  "replayed" is 0 if unknown. */
extern bool qdb_can_spare_drained(uint64_t replayed, uint64_t end);

/* Is it a successor that an election would not pass over because of a drain? */
extern bool qdb_is_contender(const QdbSuccessors *view, const QdbRehearsalNode *node);

/* The position up to which the winner of an election would have to replay. */
extern uint64_t qdb_surviving_end(const QdbSuccessors *view);

/* The time in which a silent primary is given up. */
extern int64_t qdb_detection_us(const QdbState *state);

/* The time that replay needs to reach that position; -1 if the pace is unknown. */
extern int64_t qdb_replay_time_us(const QdbPace *pace, uint64_t end);

extern QdbEstimate qdb_estimate_failover(const QdbSuccessors *view);

#endif							/* QDB_CORE_ESTIMATE_H */
