/*-------------------------------------------------------------------------
 *
 * effects.h
 *		What the coordinator makes the other folders do to this server.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_EFFECTS_H
#define QDB_BASE_EFFECTS_H

#include "postgres.h"

#include "access/xlogdefs.h"

#include "core/plan.h"
#include "core/state.h"
#include "base/identity.h"

/*
 * The seam: what the coordinator (cluster) makes the other folders do.
 * quantadb.c fills it, so that no folder includes another.
 */
typedef struct QdbEndOfWal
{
	uint64		epoch;			/* that owns the last counted byte */
	TimeLineID	timeline;
	XLogRecPtr	end;

	/*
	 * The last record that startup could read, also one that counts for
	 * nobody.
	 */
	TimeLineID	last_timeline;
	XLogRecPtr	last;
	/* What startup has replayed; beyond end there is something to rewind. */
	XLogRecPtr	replayed;
	TimeLineID	replayed_timeline;
} QdbEndOfWal;

#define QDB_NEEDS_REWIND		"needs a rewind"

typedef struct QdbEffects
{
	/*
	 * Scans this node's WAL to its true end and fsyncs it (I6).  Only in
	 * recovery, with the receiver parked.  False with *why (QDB_REASON_SIZE
	 * bytes) when there is no answer, e.g. not consistent yet.
	 */
	bool		(*end_of_wal) (const QdbState *state, QdbEndOfWal *end, char *why);

	/* Asks a walreceiver to end; true once none holds a connection (I2). */
	bool		(*park_receiver) (void);

	/*
	 * Starts a promotion onto the grant's timeline: placeholders, promote
	 * file, signal.  Returns at once; poll promotion_done.
	 */
	bool		(*promote) (const QdbState *state, const QdbGrant *grant, char *why);

	/*
	 * 1: writable for PostgreSQL, on the grant's timeline, standby.signal in
	 * place again; 0 not yet; -1 failed, why.
	 */
	int			(*promotion_done) (const QdbGrant *grant, char *why);

	/*
	 * A promotion was begun in this life of the server and is not over.
	 * Nothing takes it back but a crash cycle.
	 */
	bool		(*promoting) (void);

	/* Makes this server a standby again: never returns when it works. */
	void		(*demote) (const char *reason);

	/*
	 * Is this node's WAL a prefix of what the grant's holder has?  1 yes; 0
	 * after an unreplayed tail was trimmed; -1 not now, why says what stands
	 * in the way; it begins with QDB_NEEDS_REWIND where nothing but a rewind
	 * helps.
	 */
	int			(*match_history) (const QdbState *state, const QdbEndOfWal *end, char *why);

	/*
	 * True when standby.signal and friends are in place for the next boot,
	 * durably.
	 */
	bool		(*secure_boot) (void);

	/*
	 * Asks all sessions to end, but those that wait for a promotion; returns
	 * at once.
	 */
	void		(*dismiss_sessions) (void);

	/* Is a client connected, or does a commit wait for a quorum? */
	bool		(*sessions_left) (void);

	/* Ends queries that hold up replay on this standby. */
	void		(*end_blocking_queries) (void);

	/*
	 * Are this server's settings what its own WAL demands?  If not, why:
	 * replay pauses there, and a restart of recovery would end the server.
	 */
	bool		(*limits_demanded) (char *why);

	/*
	 * Once a second in the streamer: sees to the users' slots.  Raises
	 * errors.
	 */
	void		(*slots_turn) (int64 now);

	/*
	 * The coordinator asks before WAL ends for a handover.  True: WAL has the
	 * users' slots as they were at since_us.  It does not wait.
	 */
	bool		(*slots_logged) (int64 since_us);

	/*
	 * From where on the slots in such a list (slots/list.h) need WAL; 0: none
	 * does.
	 */
	XLogRecPtr	(*slots_need) (const char *path);

	/*
	 * This node has left that cluster for one of its own: the users' slots go
	 * with it.  With NULL it leaves for no cluster, and they are only saved.
	 */
	void		(*slots_keep) (const char *old_cluster_id);

	/*
	 * While drain is set, routed sessions begin no transactions.  True: none
	 * of them is in one.
	 */
	bool		(*drain_routed) (bool drain);

	/*
	 * Segments before needed that neither replay nor a slot keeps; raises
	 * errors.
	 */
	void		(*remove_old_wal) (XLogRecPtr needed, bool for_members);

	/* Backend: joins a witness beside this server's databases; raises errors. */
	void		(*host_witness) (const char *request, int segment_size);
} QdbEffects;

extern QdbEffects qdb_effects;

/* Placed by the plan of a rewind: what the journal shall say after the boot. */
#define QDB_REWIND_DONE			QDB_STAGE_DIR "/rewind.done"

/* Placed by a trim: what the journal shall say. */
#define QDB_TRIM_DONE			QDB_DIR "/trim.done"

/* WAL files that were taken out of pg_wal in a hurry; QDB_RESYNC_CLEAN removes them. */
#define QDB_DISCARDED_DIR		QDB_DIR "/discarded"

/* Placed by the plan of a clone: says, after the boot, that one was applied. */
#define QDB_CLONE_DONE			QDB_STAGE_DIR "/clone.done"

/*
 * On the primary this slot holds the catalog rows that the oldest copy of a user's logical slot needs
 * (slots/log.c).  The other members have a copy of it, too.
 */
#define QDB_CATALOG_SLOT		"quantadb_slots"

/*
 * The users' slots as this node knows them.  In a folder that base backups, clones and rewinds
 * copy whole, so that a node that gets its data anew gets the slots, too.
 */
#define QDB_SLOT_LIST			"pg_logical/quantadb.slots"

#endif							/* QDB_BASE_EFFECTS_H */
