/*-------------------------------------------------------------------------
 *
 * region_relay.h
 *		Choose the member that streams from the primary for a standby region.
 *
 * Each member of the region decides for itself, from the heartbeats of the
 * others.  The choice only affects network traffic.  Members that disagree for
 * a moment cannot form a cycle, because a node relays WAL only while it streams
 * from the primary, and never to a voter (core/wal/upstream.h).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_WAL_REGION_RELAY_H
#define QDB_CORE_WAL_REGION_RELAY_H

#include "core/state/state.h"

/* A node lags if it lacks WAL that another had one to two periods ago. */
#define QDB_RELAY_PERIOD_US			INT64_C(3000000)
#define QDB_RELAY_TRIAL_PERIODS		4
#define QDB_RELAY_PAUSE_PERIODS		40	/* between trials, while the lag lasts */

/* A member of this node's region that stores tables, or this node itself. */
typedef struct QdbRelayNode
{
	uint64_t	member;
	bool		following;		/* reachable and in this epoch; it may be
								 * between two connections */
	bool		direct;			/* connected to the primary's stream */
	bool		manual;			/* uses quantadb.upstream */
	bool		pinned;			/* has to stream from the primary: a voter, a
								 * learner, or another node's
								 * quantadb.upstream */
	bool		claims;			/* has chosen itself */
	uint64_t	wal_end;
} QdbRelayNode;

typedef struct QdbRelayView
{
	int64_t		now_us;
	int64_t		beat_us;		/* heartbeat interval */
	uint64_t	epoch;
	uint64_t	self;
	uint64_t	primary_end;	/* 0 if unknown */
	int			nnodes;
	QdbRelayNode nodes[QDB_MAX_MEMBERS];
} QdbRelayView;

typedef struct QdbRelayMark
{
	uint64_t	primary_end;
	uint64_t	relay_end;		/* the most WAL that a possible relay had */
} QdbRelayMark;

/* Initially zeroed. */
typedef struct QdbRelayChoice
{
	uint64_t	epoch;
	uint64_t	relay;			/* may be this node; 0 if none */
	int64_t		began_us;		/* first choice in this epoch */
	int64_t		marked_us;
	QdbRelayMark newer;
	QdbRelayMark older;
	int64_t		trial_until_us;
	int64_t		next_trial_us;
} QdbRelayChoice;

/*
 * Updates choice->relay.  Returns the member that this node should stream from,
 * or 0 for the primary.
 */
extern uint64_t qdb_relay_choose(QdbRelayChoice *choice, const QdbRelayView *view);

#endif							/* QDB_CORE_WAL_REGION_RELAY_H */
