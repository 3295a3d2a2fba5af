/*-------------------------------------------------------------------------
 *
 * callbacks.h
 *		Operations on this server that the coordinator requests from other
 *		subsystems.
 *
 * quantadb.c fills in the table of callbacks, so that the subsystems do not
 * include each other's headers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_CALLBACKS_H
#define QDB_BASE_CALLBACKS_H

#include "postgres.h"

#include "access/xlogdefs.h"

#include "core/wal/plan.h"
#include "core/state/state.h"
#include "core/wal/mark.h"
#include "base/datadir/identity.h"

/* The end of this node's WAL. */
typedef struct QdbEndOfWal
{
	uint64		epoch;			/* epoch of the last valid byte */
	TimeLineID	timeline;
	XLogRecPtr	end;

	/* The timeline has no epoch record, and counts only because this node has begun it. */
	bool		bare;

	/*
	 * The last record that the startup process could read, even if it has
	 * diverged.
	 */
	TimeLineID	last_timeline;
	XLogRecPtr	last;
	/* The replay position.  If it is beyond end, a rewind is needed. */
	XLogRecPtr	replayed;
	TimeLineID	replayed_timeline;

	/* If WAL after end is damaged: how far this node may have acknowledged commits (I29).  Otherwise zero. */
	QdbWalMark	damaged_upto;

	/* If recovery was not consistent yet: the minimum recovery point.  Otherwise zero. */
	XLogRecPtr	consistent_at;

	/* Of a scan that has failed: replay must first reach a granted timeline. */
	bool		awaits_replay;
} QdbEndOfWal;

#define QDB_NEEDS_REWIND		(-2)
#define QDB_NOT_CONSISTENT		"recovery has not reached a consistent state yet"

typedef struct QdbEffects
{
	/*
	 * Scans this node's WAL to its actual end and fsyncs it (I6).  Call only
	 * in recovery, with the receiver parked.  Returns false with a reason in
	 * why (QDB_REASON_SIZE bytes) if the end cannot be determined, for
	 * example before consistency is reached.  why also describes damage.
	 */
	bool		(*end_of_wal) (const QdbState *state, QdbEndOfWal *end, char *why);

	/* The same before consistency.  Fails unless intact WAL contains the minimum recovery point (I33). */
	bool		(*early_end_of_wal) (const QdbState *state, QdbEndOfWal *end, char *why);

	/* For the only process that may write WAL: the end of the last valid record.  Raises errors. */
	QdbWalMark	(*readable_end) (const QdbState *state);

	/* Starts a receiver if replay does not.  Does not wait. */
	void		(*ahead_tick) (const QdbState *state);

	/*
	 * Asks the walreceiver to exit.  Returns true once none is connected
	 * (I2).
	 */
	bool		(*park_receiver) (void);

	/*
	 * Starts a promotion to the grant's timeline: writes the placeholder
	 * history files and the promote file, and signals the server.  Returns
	 * immediately; poll promotion_done.
	 */
	bool		(*promote) (const QdbState *state, const QdbGrant *grant, char *why);

	/*
	 * Returns 1 once recovery has ended on the grant's timeline and
	 * standby.signal is back in place, 0 while in progress, and -1 with a
	 * reason in why on failure.
	 */
	int			(*promotion_done) (const QdbGrant *grant, char *why);

	/* Is a promotion in progress?  Only a crash restart can cancel one. */
	bool		(*promoting) (void);

	/* Restarts this server as a standby.  Does not return on success. */
	void		(*demote) (const char *reason);

	/*
	 * Checks that this node's WAL is a prefix of the grant's.  Returns 1 if
	 * so, 0 after trimming an unreplayed tail, and otherwise a negative number
	 * with a reason in why: QDB_NEEDS_REWIND if only a rewind can help.
	 */
	int			(*match_history) (const QdbState *state, const QdbGrant *grant, const QdbEndOfWal *end, char *why);

	/*
	 * In the walreceiver: returns the first position of the requested segment
	 * that this node lacks (I28), given the end of its verified WAL.  Raises
	 * errors.
	 */
	XLogRecPtr	(*resume_position) (TimeLineID timeline, XLogRecPtr segment_start, QdbWalMark verified);

	/* Starts and supervises the checks and repairs of this node's WAL.  Does not wait. */
	void		(*wal_repair_tick) (const QdbState *state);

	/* Cancels them before a trim.  Returns true once none can write. */
	bool		(*stop_wal_repair) (void);

	/*
	 * Returns true if standby.signal and the related files are durably in
	 * place for the next start.
	 */
	bool		(*secure_boot) (void);

	/*
	 * Asks all sessions to end, except those waiting for a switchover.
	 * Returns immediately.
	 */
	void		(*dismiss_sessions) (void);

	/* Is any client connected, or any commit waiting for a quorum? */
	bool		(*sessions_left) (void);

	/* Cancels queries that block replay on this standby. */
	void		(*end_blocking_queries) (void);

	/*
	 * Returns false, with a reason, if this server's limits are lower than
	 * its own WAL requires.  Replay then pauses, and resuming it would shut
	 * the server down.
	 */
	bool		(*limits_demanded) (char *why);

	/*
	 * Maintains the user slots.  The streamer calls it once a second.  Can
	 * throw errors.
	 */
	void		(*slots_tick) (int64 now);

	/*
	 * Called by the coordinator before it stops WAL for a switchover. Returns
	 * true if WAL contains the state of the user slots as of since_us.  In a
	 * major upgrade, their consumers must also have finished.  Does not wait.
	 */
	bool		(*slots_logged) (int64 since_us);

	/*
	 * Returns the oldest WAL position needed by the slots in a list file
	 * (slots/list.h), or 0.
	 */
	XLogRecPtr	(*slots_need) (const char *path);

	/*
	 * Carries the user slots over to the new cluster that this node has
	 * formed.  With NULL, the node is leaving without a new cluster, and the
	 * slots are only saved.
	 */
	void		(*slots_keep) (const char *old_cluster_id);

	/* A copy has been promoted, and the consumers of its logical slots may be ahead of it. */
	void		(*slots_lose) (void);

	/* In a backend: drops the copies of the primary's slots, and makes no more. */
	void		(*drop_slot_copies) (void);

	/*
	 * Starts, advances or cancels the drain of routed sessions.  Returns true
	 * once a switchover need not wait for them any longer.
	 */
	bool		(*drain_routed) (bool drain);

	/*
	 * Carry LISTEN channels and advisory locks over a switchover.  A fenced
	 * primary calls prepare_carry until it returns true, and then either
	 * cancel_carry, or send_off_carried until it returns true.  The next
	 * primary calls expect_carried before its promotion.
	 */
	bool		(*prepare_carry) (void);
	void		(*cancel_carry) (void);
	bool		(*send_off_carried) (uint32 *ncarried);
	void		(*expect_carried) (const QdbState *state);
	void		(*carry_tick) (void);

	/* Terminates the sessions of other clusters whose link token is gone. */
	void		(*end_revoked_sessions) (const QdbState *state);

	/* Counts the sessions that a switchover would end, except the caller's. */
	int			(*count_unmovable_sessions) (void);

	/*
	 * Removes the segments before "needed" that neither replay nor a slot
	 * requires.  Can throw errors.
	 */
	void		(*remove_old_wal) (XLogRecPtr needed, bool for_members);

	/* Repairs history files, and can restart recovery.  Returns why only a clone can repair this node, or NULL. */
	const char *(*recovery_tick) (const QdbState *state);

	/* Has replay stopped because it cannot read the next record? */
	bool		(*recovery_awaits_wal) (void);

	/*
	 * Starts a witness alongside this server's databases.  Called in a
	 * backend; can throw errors.
	 */
	void		(*host_witness) (const char *request, int segment_size);

	/*
	 * On a copy of a member: find the end of its WAL, and promote it.  See
	 * api/membership.h.  Both can throw errors.
	 */
	void		(*end_of_copy) (TimeLineID *timeline, XLogRecPtr *end);
	void		(*end_recovery_of_copy) (void);
} QdbEffects;

extern QdbEffects qdb_effects;

/* Written when a rewind is applied.  Holds the journal entry to add after the restart. */
#define QDB_REWIND_DONE			QDB_STAGE_DIR "/rewind.done"

/* Written by a trim.  Holds the journal entry to add. */
#define QDB_TRIM_DONE			QDB_DIR "/trim.done"

/* WAL files moved out of pg_wal to save time.  QDB_RESYNC_CLEAN removes them. */
#define QDB_DISCARDED_DIR		QDB_DIR "/discarded"

/* Written when a clone is applied, so that the next start can tell. */
#define QDB_CLONE_DONE			QDB_STAGE_DIR "/clone.done"

/*
 * On the primary, this slot retains the catalog rows needed by the oldest copy
 * of any logical user slot (slots/log.c).  The other members have a copy of
 * it.
 */
#define QDB_CATALOG_SLOT		"quantadb_slots"

/*
 * This node's list of user slots.  It is in a directory that base backups,
 * clones and rewinds copy entirely, so a resynchronized node also gets the
 * slots.
 */
#define QDB_SLOT_LIST			"pg_logical/quantadb.slots"

#endif							/* QDB_BASE_CALLBACKS_H */
