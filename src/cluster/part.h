/*-------------------------------------------------------------------------
 *
 * part.h
 *		A feature's part in the coordinator (base/feature.h).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_PART_H
#define QDB_CLUSTER_PART_H

#include "base/feature.h"
#include "cluster/internal.h"

typedef enum QdbHandoverStatus
{
	QDB_HANDOVER_READY,
	QDB_HANDOVER_BUSY,			/* the feature limits how long */
	QDB_HANDOVER_FAILED
} QdbHandoverStatus;

/* Each member can be NULL.  None may block, except before_shutdown. */
typedef struct QdbCoordinatorPart
{
	/* When the coordinator of a member starts. */
	void		(*before_raft_opens) (void);
	void		(*after_raft_opens) (void);

	/* In each turn of a member, in this order; see take_turn(). */
	void		(*after_requests) (void);	/* also while joining; Raft may be
											 * closed */
	void		(*before_election) (void);	/* for what affects eligibility */
	void		(*after_election) (void);	/* the Raft leader has decided */
	void		(*tick) (void); /* for anything else, such as a scheduled job */

	/* Last in each turn, also on other servers.  Returns the most milliseconds until the next call. */
	int			(*poll) (void);

	/* The routers have the current state.  "relinked": its links or tokens changed.  "refresh": once a second. */
	void		(*after_router_state) (bool relinked, bool refresh);

	void		(*reloaded) (bool files_are_valid);

	/* In a Raft callback: the command was applied, or was in effect already.  A snapshot skips commands. */
	void		(*applied) (const QdbCommand *command);

	/*
	 * A planned handover (election/handover.c).  The first is called in each turn until it is ready, while writes go
	 * on; the target of a major upgrade is 0.  The second is asked once WAL is frozen, and false repeats the first,
	 * at first with the fence still up.
	 */
	QdbHandoverStatus (*prepare_handover) (uint64 target, char why[QDB_REASON_SIZE]);
	bool		(*handover_holds) (void);
	void		(*handover_canceled) (void);

	/* Unless a handover is final or for sickness.  It waits by way of qdb_shutdown_turn().  hands_over: one follows. */
	void		(*before_shutdown) (bool hands_over);

	/* For each proposal of the command that ends any handover.  "end" is that of WAL if handover_holds, else 0. */
	void		(*before_release) (QdbCommand *command, XLogRecPtr end);

	/* On the elected node.  The promotion waits until the first returns true, and the gate until the second does. */
	bool		(*before_promotion) (const QdbGrant *grant);
	bool		(*after_promotion) (void);

	/* This node takes no further part in its cluster, so pending requests must be answered. */
	void		(*end_requests) (void);

	/* Asked after the fence of any handover, for a feature that has a last record to write.  It limits the delay. */
	bool		(*delays_freeze) (void);

	/* Why this node must not become primary now, or "". */
	const char *(*why_not_primary) (void);

	/* Must this learner not get a vote now?  Must a user's request for this role be refused? */
	bool		(*denies_vote) (const QdbMember *learner);
	bool		(*denies_role) (const QdbMember *member, int role, char *why, char *hint);

	/* Work of this feature for which the server must keep running, or "". */
	const char *(*why_not_idle) (void);

	/* Is this server's shutdown part of one of the whole cluster?  The primary then stops last. */
	bool		(*cluster_is_stopping) (void);

	/* Handlers for the mailbox, for the frames of members, and for the notices of a successor cluster. */
	void		(*requests[QDB_NREQUEST_KINDS]) (int slot, const QdbRequest *request);
	void		(*frames[QDB_FRAME_STREAM_HELLO]) (QdbPeer *peer, const QdbFrame *frame);
	void		(*notice) (QdbStranger *stranger, const QdbFrame *frame);
} QdbCoordinatorPart;

/* router_state.c.  base/router/shmem.h says how routers are numbered. */
extern void qdb_start_router(int number);

/* Loops over the parts that have that member. */
#define qdb_foreach_part(part, member) \
	qdb_foreach_feature(feature) \
		for (const QdbCoordinatorPart *part = feature->coordinator; part != NULL && part->member != NULL; part = NULL)

#define qdb_call_parts(member, ...) \
	do { \
		qdb_foreach_part(part, member) \
			part->member(__VA_ARGS__); \
	} while (0)

/* The first reason that a feature has, or "". */
static inline const char *
qdb_why_features_object(void)
{
	const char *why = "";

	qdb_foreach_part(part, why_not_primary)
	{
		if (why[0] == '\0')
			why = part->why_not_primary();
	}
	return why;
}

#endif							/* QDB_CLUSTER_PART_H */
