/*-------------------------------------------------------------------------
 *
 * failover.h
 *		What the Raft leader does next: one table from what it sees to one
 *		action.  Every action may be repeated until it has taken effect.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_FAILOVER_H
#define QDB_CORE_FAILOVER_H

#include "core/election/quorum.h"
#include "core/wal/mark.h"

/* What a peer's last heartbeat said, and when; times monotonic us. */
typedef struct QdbPeerView
{
	uint64_t	member;
	bool		connected;		/* a channel is up, or it is this node */
	bool		gone;			/* its port refuses: the process is dead */
	int64_t		heard_us;		/* last frame from it; 0 never */
	int64_t		primary_heard_us;	/* when *it* last heard the primary, in
									 * our clock; 0 never */
	bool		able;			/* may hold a seat; with a why_not: only where
								 * no other can */
	const char *why_not;		/* may be NULL */
	uint64_t	boot;
	uint64_t	quorum_epoch;	/* epoch whose gate it says is open */
	uint64_t	closed_membership;	/* holder only: number it has switched to,
									 * quorum LSN not behind */
	bool		caught_up;		/* it stores WAL, and is near the primary's
								 * flush position */
	uint64_t	wal_end;		/* as its last heartbeat said, of the last
								 * holder the most that it said; 0 unknown */
	int64_t		rewound_us;		/* last progress of its rewind or clone in
								 * this epoch (resync.h); 0 never */
	uint64_t	kept_from;		/* start of the oldest WAL segment that it
								 * keeps; 0 unknown */

	bool		streaming;		/* it receives WAL of the current primary */
	bool		sidelined;		/* it cannot stream before a rewind, a clone or a repair */
	bool		wal_damaged;	/* it cannot read the WAL that it reports (I29) */
	bool		lost_floor;		/* it may have acknowledged more than it reports (I29) */
	bool		unheard;		/* the boot that reported has not said whether that is so */
	bool		untold;			/* it has not said yet which commit it knows of */

	/* Only for replace.h, voter_plan.h and region_swap.h. */
	int64_t		silent_us;		/* how long this leader has listened for it in
								 * vain */
	uint64_t	voters_digest;	/* of its quantadb.voters */
	bool		lacks_ca_key;
	bool		raft_voter;		/* it votes in Raft's configuration */

	/* As in QdbReplayWatch (progress.h). */
	uint64_t	replayed;
	int64_t		advanced_us;

	int64_t		fenced_us;		/* since when it says that no majority follows
								 * it as the primary; 0: it does not */
} QdbPeerView;

typedef struct QdbLeaderView
{
	int64_t		now_us;			/* monotonic */
	int64_t		leader_since_us;	/* when this node became Raft leader */
	uint64_t	self;
	int64_t		epoch_seen_us;	/* when the current epoch was opened or
								 * seated, in our clock */
	int64_t		move_seen_us;	/* when the MOVE was applied, in our clock:
								 * its own time is of another one */
	int64_t		unix_us;		/* now, to compare with times in the state */
	uint32_t	patience_ms;	/* silence of the holder that means its loss */
	size_t		npeers;			/* one entry per member, self included */
	QdbPeerView peers[QDB_MAX_MEMBERS];
	int64_t		reports_seen_us;	/* when this node first saw reports of a
									 * majority for the open epoch; 0 unknown:
									 * then nobody waits for further reports */
	int64_t		change_seen_us; /* when this node first saw the membership number */
	QdbWalMark	known_commit;	/* the last that any member has heard of (I30) */
} QdbLeaderView;

typedef enum QdbActionKind
{
	QDB_ACT_NONE = 0,
	QDB_ACT_OPEN_EPOCH,			/* propose OPEN_EPOCH, reason */
	QDB_ACT_SEAT,				/* propose SEAT, grant, reason */
	QDB_ACT_TRANSFER,			/* move Raft leadership to member */
	QDB_ACT_PROMOTE_LEARNER,	/* propose MEMBER_ROLE voter for member */
	QDB_ACT_WITHDRAW_VOTE,		/* propose WITHDRAW_VOTE for member */
	QDB_ACT_CLOSE_CHANGE,		/* propose MEMBERSHIP_CLOSE */
	QDB_ACT_DONATE,				/* propose DONATE from donor to member */
	QDB_ACT_GIVE_UP_MOVE		/* propose MOVE to nobody, reason */
} QdbActionKind;

typedef struct QdbAction
{
	QdbActionKind kind;
	uint64_t	member;
	uint64_t	donor;
	uint64_t	epoch;
	bool		suspicion;		/* OPEN_EPOCH: silence is all there is */
	uint64_t	held_back;		/* async: a failover would lose so many bytes,
								 * too many; 0 no */
	bool		no_candidate;	/* an election is open, and no running voter
								 * can become the primary */
	bool		waiting;		/* the elected node is late, but keeps its
								 * grant because there is progress */
	QdbGrant	grant;
	char		reason[QDB_REASON_SIZE];
} QdbAction;

/* NULL if the view has no such member. */
static inline const QdbPeerView *
qdb_peer_in(const QdbLeaderView *view, uint64_t member)
{
	for (size_t i = 0; i < view->npeers && i < QDB_MAX_MEMBERS; i++)
		if (view->peers[i].member == member)
			return &view->peers[i];
	return NULL;
}

static inline bool
qdb_is_connected_in(const QdbLeaderView *view, uint64_t member)
{
	const QdbPeerView *peer = qdb_peer_in(view, member);

	return member == view->self || (peer != NULL && peer->connected);
}

/* It could be primary, but not serve all databases as they are served now. */
static inline bool
qdb_has_reservation(const QdbPeerView *peer)
{
	return peer->able && peer->why_not != NULL && peer->why_not[0] != '\0';
}

extern QdbAction qdb_failover_decide(const QdbState *state, const QdbLeaderView *view);

/* Has a primary that is fenced since then had the time to reconnect to the voters? */
extern bool qdb_fence_has_lasted(const QdbState *state, int64_t fenced_us, int64_t now_us);

/* ---- candidate.c ---- */

/* The report with the most readable WAL in the open election; NULL if there is none. */
extern const QdbReport *qdb_greatest_report(const QdbState *state, const QdbLeaderView *view);

/* Does the reported WAL end before a commit that some member has heard of (I30)? */
extern bool qdb_lacks_known_commit(const QdbState *state, const QdbLeaderView *view, const QdbReport *report);

/* Could a commit be missing from the reported WAL, because a voter that is needed has lost its floor (I29)? */
extern bool qdb_depends_on_lost_floor(const QdbState *state, const QdbLeaderView *view, const QdbReport *report);

/*
 * True if no voter can win the open election.  Once all running voters have reported, another
 * election would end the same way and only push the cause out of the journal.
 */
extern bool qdb_has_no_candidate(const QdbState *state, const QdbLeaderView *view);

/* Why no voter can become the primary, node by node. */
extern void qdb_explain_no_candidate(const QdbState *state, const QdbLeaderView *view, char *text, size_t size);

/* ---- failure_detector.c ---- */

/*
 * Update the longest recent gap when a frame arrives after silence_us.  Older
 * gaps decay over a few minutes.  longest_us is 0 for the first frame.
 */
extern int64_t qdb_longest_gap(int64_t longest_us, int64_t silence_us);

/* The gap that counts as a failure: between three fifths of failover_timeout and all of it. */
extern uint32_t qdb_failure_timeout_ms(int64_t longest_us, uint32_t failover_ms);

/* ---- move.c: a promotion that somebody asks for ---- */

/*
 * May it be tried now?  QDB_OK, or a refusal with why and a hint (both
 * QDB_REASON_SIZE bytes; "" where the result says it all).  Any node's view will do:
 * what only the state can refuse is refused again when the MOVE is applied.
 */
extern QdbResult qdb_judge_move(const QdbState *state, const QdbLeaderView *view, uint64_t target,
								bool force, char *why, char *hint);

/* What the forced seat of the current epoch gave up; "" nothing. */
extern void qdb_tell_loss(const QdbState *state, const QdbGrant *grant, char *text, size_t size);

#endif							/* QDB_CORE_FAILOVER_H */
