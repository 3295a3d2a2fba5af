/*-------------------------------------------------------------------------
 *
 * judge.h
 *		Decide from facts which problems a node and a cluster have.
 *
 * Each member judges what only it can know, and reports the result to the others (cluster/problem_report.c).  A member
 * that is asked adds what follows from the replicated state and the heartbeats (base/status.c).  That part
 * also covers members that are unreachable, or too old to report.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_PROBLEMS_JUDGE_H
#define QDB_CORE_PROBLEMS_JUDGE_H

#include "core/problems/list.h"
#include "core/region/region_status.h"

/* A standby that is further behind than this, in receiving or in replaying WAL, is a problem. */
#define QDB_LAG_BYTES			(INT64_C(256) << 20)

/* ---- node.c ---- */

/* What a node knows of itself.  A text is NULL or empty if there is nothing to say. */
typedef struct QdbNodeFacts
{
	uint64_t	member;
	const char *name;
	bool		primary;

	const char *failure;		/* why clients cannot work here */
	const char *sickness;
	const char *damage;			/* that is not repaired */
	bool		damage_found;	/* since the last look */
	const char *unfit;			/* any other fault that counts in an election */
	int64_t		stalled_us;		/* longest delay of the coordinator since the last look */
	const char *stuck_workers;
	const char *router_fault;	/* such as "is not listening" */
	const char *links_down;
	const char *refused_workers;

	int			connections;
	int			connection_limit;	/* without the reserved slots */

	const char *lost_slots;
	const char *retaining_slots;

	uint32_t	archive_attempts;	/* begun since the last success */

	/* On a standby. */
	int64_t		flush_lag_us;
	int64_t		replay_lag_bytes;
	int64_t		replay_lag_us;
	int64_t		apply_delay_us; /* recovery_min_apply_delay */

	/* On the primary. */
	const char *refusal;		/* why it refuses all writes, although it has the role */
	int64_t		xids_left;
	int64_t		multixacts_left;
	int64_t		unarchived_segments;
	uint64_t	commits;		/* since the last look */
	uint64_t	slow_commits;	/* those that took over a second */
} QdbNodeFacts;

extern void qdb_judge_node(const QdbNodeFacts *facts, QdbProblemList *list);

typedef struct QdbCertificateFacts
{
	const char *what;			/* such as "the certificate in ssl_cert_file" */
	int64_t		end_s;			/* Unix time */
	int64_t		lifetime_s;
} QdbCertificateFacts;

extern void qdb_judge_certificates(const QdbNodeFacts *facts, const QdbCertificateFacts *certificates, int n,
								   int64_t unix_us, QdbProblemList *list);

/* "disk" is a word such as "data" or "WAL".  free_bytes is negative if it is unknown. */
extern void qdb_judge_disk(const QdbNodeFacts *facts, const char *disk, int64_t free_bytes, int64_t used_bytes,
						   QdbProblemList *list);
extern void qdb_judge_volume(const QdbNodeFacts *facts, const char *disk, uint64_t inodes, uint64_t free_inodes,
							 int64_t read_us, QdbProblemList *list);

/* ---- peers.c ---- */

/* What a node has observed of another member. */
typedef struct QdbPeerWatch
{
	uint64_t	member;			/* 0: unused */
	int64_t		reached_us;
	uint64_t	working_boot;	/* in which it was last seen working; 0: never */
	bool		interrupted;	/* since then */

	/* Its time of day minus ours, in the heartbeats of the current window and of the last. */
	int64_t		window_us;
	int			samples;
	int64_t		highest_offset;
	int64_t		lowest_offset;
	bool		has_last_offset;
	int64_t		last_offset;

	int64_t		stepped_us;		/* when that difference last changed; 0: never */
	int64_t		delay_us;		/* of its heartbeats, not yet reported */
} QdbPeerWatch;

typedef struct QdbPeerFacts
{
	const char *name;
	bool		connected;
	bool		working;		/* as the primary, a streaming standby or a router */
	uint64_t	boot;
	QdbPeerWatch *watch;
} QdbPeerFacts;

/* Call this for each heartbeat that has the sender's time of day. */
extern void qdb_watch_clock(QdbPeerWatch *watch, int64_t offset_us, int64_t now_us);

/* This also updates the watches. */
extern void qdb_judge_peers(const QdbNodeFacts *self, const QdbPeerFacts *peers, int npeers, int64_t now_us,
							QdbProblemList *list);

/* ---- cluster.c ---- */

/* What the node that is asked knows of a member, or of itself. */
typedef struct QdbMemberFacts
{
	const QdbMember *member;
	bool		primary;
	bool		connected;
	bool		failing;
	bool		stuck;			/* in the state replica, but stores no WAL */
	const char *state;			/* as in quantadb_nodes */
	const char *why_not;
	bool		resynchronizing;
	int64_t		lag_bytes;
	const char *drain_remaining;	/* what a drain still waits for; NULL or empty if nothing */
	const QdbProblemReport *report; /* NULL if there is no current one */
} QdbMemberFacts;

typedef struct QdbClusterFacts
{
	const QdbState *state;
	uint64_t	self;
	const char *name;			/* of that member */
	int64_t		unix_us;
	bool		coordinator_beats;
	bool		majority;
	int			can_lose;
	uint64_t	webhook_backlog;
	int			nmembers;
	QdbMemberFacts members[QDB_MAX_MEMBERS];
	int			nregions;
	QdbRegionStatus regions[QDB_MAX_MEMBERS];
} QdbClusterFacts;

/* Counts the unplanned elections of the last hour, up to QDB_MAX_FAILOVERS. */
extern int	qdb_count_recent_failovers(const QdbState *state, int64_t unix_us);

extern void qdb_judge_cluster(const QdbClusterFacts *facts, QdbProblemList *list);

#endif							/* QDB_CORE_PROBLEMS_JUDGE_H */
