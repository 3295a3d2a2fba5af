/*-------------------------------------------------------------------------
 *
 * status.h
 *		What a node says about itself and its cluster, in one place.
 *
 * SQL functions, error hints and HTTP answers show the same facts; they all
 * take them from one QdbStatus.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_STATUS_H
#define QDB_BASE_STATUS_H

#include "base/base.h"
#include "core/region/region_status.h"
#include "core/election/rehearse.h"
#include "core/problems/list.h"

#define QDB_WITNESS_WHY		"it is a witness: it has the WAL and no tables"

typedef struct QdbNodeStatus
{
	const QdbMember *member;	/* points into QdbStatus.state */
	bool		self;
	bool		primary;		/* holds the current seat */
	bool		connected;
	bool		failing;		/* clients cannot work there */
	int64		seen_ago_us;	/* -1: never, or self */
	const char *role;
	char		state[16];
	XLogRecPtr	wal_end;		/* 0 unknown */
	int64		lag_bytes;		/* -1 unknown */
	int64		lag_us;			/* -1 unknown */
	int64		flush_lag_us;	/* age of the oldest WAL it lacks; -1 unknown */
	bool		stuck;			/* in the state replica, but stores no WAL */
	bool		lacks_raft_log; /* and waits for it to be restored */
	bool		eligible;
	char		why_not[QDB_REASON_SIZE];
	QdbProgress progress;
	const QdbMember *upstream;	/* that it streams from now; NULL: none, or
								 * unknown */
	int64		kept_bytes;		/* of WAL that this node keeps for it, self:
								 * for all; -1 unknown */
	QdbSlotsLost slots_lost;	/* if it became primary */
	QdbPace		pace;
} QdbNodeStatus;

/* A consistent enough picture: each part is copied under its own lock. */
typedef struct QdbStatus
{
	bool		member;
	bool		in_recovery;
	bool		may_write;
	bool		followed;		/* the open primary, by a majority */
	bool		fenced;
	bool		stuck;			/* in the state replica, but stores no WAL */
	bool		outdated;		/* the coordinator hangs, so no role or peer is shown as working */
	QdbSharedService service;
	uint64		self;			/* member id, 0 when no member */
	uint64		seat_epoch;
	uint64		open_epoch;
	TimeLineID	timeline;
	int			node_state;		/* QdbNodeState */
	int			raft_state;
	uint64		raft_term;
	uint64		raft_leader;
	uint64		raft_last_index;
	XLogRecPtr	quorum_lsn;
	XLogRecPtr	wal_end;
	QdbProgress progress;		/* of this node */
	uint64		upstream;		/* of this node; 0 none */
	char		why_not[QDB_REASON_SIZE];	/* of this node; empty: nothing */
	int64		lease_left_us;	/* 0: none */
	bool		majority;		/* live voters are a majority */
	int			can_lose;
	bool		xids_exhausted; /* on the primary */
	const QdbState *state;		/* never NULL; a private copy */
	const QdbMember *primary;	/* NULL: there is none */
	int			nnodes;
	QdbNodeStatus nodes[QDB_MAX_MEMBERS];
} QdbStatus;

/* palloc'd in the current context.  qdb_shared must be set; takes both locks. */
extern QdbStatus *qdb_collect_status(void);

/*
 * Brings up to date what this node knows of itself at once: gate, lease, recovery, role.  The
 * replicated state and the other nodes stay as they were collected.  Takes no lock that
 * the coordinator waits for.
 */
extern void qdb_refresh_own_status(QdbStatus *status);

/* Fills up to QDB_MAX_MEMBERS entries, which point into status, and returns their number. */
extern int	qdb_collect_regions(const QdbStatus *status, QdbRegionStatus *regions);

/* The problems of the whole cluster, palloc'd.  The list is empty on a server that is not a member. */
extern QdbProblemList *qdb_collect_problems(const QdbStatus *status);

/* What has not yet moved away from a drained member, or "". */
extern const char *qdb_drain_remaining(const QdbStatus *status, const QdbNodeStatus *node);

/* How long a failover would take now. */
extern QdbEstimate qdb_estimate_now(const QdbStatus *status);

/* What a failover to that member would cost; false: no such member. */
extern bool qdb_rehearse_now(const QdbStatus *status, const char *name, QdbRehearsal *rehearsal);

/* The coordinator turns; true where it does. */
extern bool qdb_coordinator_beats(const QdbStatus *status);

/* Is it the primary, or does it stream and acknowledge commits? */
extern bool qdb_node_is_working(const QdbNodeStatus *node);

/* What the coordinator has last published of another member, or zeros.  Takes state_lock. */
extern QdbPeerStatus qdb_peer_status(uint64 member);

/* The processor architecture, as uname -m prints it. */
extern const char *qdb_architecture(void);

extern const char *qdb_node_state_text(int node_state);
extern const char *qdb_raft_state_text(int raft_state);
extern const char *qdb_role_text(int role);
extern const char *qdb_member_role_text(const QdbMember *member);

/* False: no such role. */
extern bool qdb_parse_role(const char *text, int *role);

/* Where the primary is, as a sentence for hints; palloc'd. */
extern char *qdb_primary_hint(void);

#endif							/* QDB_BASE_STATUS_H */
