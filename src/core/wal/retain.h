/*-------------------------------------------------------------------------
 *
 * retain.h
 *		From where on WAL is kept for the other members.
 *
 * A member needs what follows its replay, and, should it have to be rewound or be the source
 * of a rewind, everything from its last checkpoint's redo point on: replay after a rewind
 * starts no later than there (I12).  One that has left the current epoch's history needs what
 * follows the fork.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_RETAIN_H
#define QDB_CORE_RETAIN_H

#include "core/state/state.h"

/* The slot that holds the WAL. */
#define QDB_MEMBERS_SLOT	"quantadb_members"

/*
 * What a member needs, after what it said of its redo point (0: nothing yet).  follows: it
 * streams or writes the WAL of the current epoch, which forked at fork (0: there is none).
 */
extern uint64_t qdb_retain_needs(uint64_t needs, uint64_t redo, bool follows, uint64_t fork);

/*
 * Where a member's WAL ends; 0 if that is not known.  After a start or a rewind, a member reports only how far it has
 * replayed.  "stored" is what it had when it last streamed.  In all three arguments, 0 means unknown.
 */
extern uint64_t qdb_known_wal_end(uint64_t reported, uint64_t replayed, uint64_t stored);

/*
 * What an absent member cannot return without.  Only a rewind begins at "needs".  A member that has promised the
 * current epoch, or whose WAL ends before its fork, just streams on.  wal_end is 0 if it is not known.
 */
extern uint64_t qdb_needs_to_return(uint64_t needs, uint64_t wal_end, bool has_promised, uint64_t fork);

/*
 * The first LSN to keep, for the needs of all members, this one too (0: not known; then
 * nothing is let go but for the limit) at this end of WAL.  The limit does not apply to WAL
 * from "needed" on (core/wal/lead.h).
 */
extern uint64_t qdb_retain_from(const uint64_t *needs, int n, uint64_t end, uint64_t limit, uint64_t needed);

/* The disk of a node's WAL.  Sizes are in bytes. */
typedef struct QdbWalRoom
{
	uint64_t	volume_bytes;	/* 0 if unknown */
	uint64_t	free_bytes;
	uint64_t	min_free_bytes; /* quantadb.min_free_space */
	uint64_t	max_wal_bytes;	/* max_wal_size */
	uint64_t	slot_limit;		/* PostgreSQL's limit for all slots; 0 if none */
} QdbWalRoom;

/*
 * Extends "from" back to the end of the archive (0: not known), because the next primary must archive the rest.  The
 * primary keeps that WAL until its disk is full, so a standby gives it up in time to take over.
 */
extern uint64_t qdb_retain_unarchived(uint64_t from, uint64_t archived, uint64_t end, const QdbWalRoom *room);

/* A standby without a slot can still follow from that many timelines before the current one. */
#define QDB_KEPT_TIMELINES	2

/*
 * May the last segment of an ended timeline be removed, although wal_keep_size covers it?  age is 1 for the parent of
 * the last checkpoint's timeline.  Nothing that is known reads WAL before "needed".  A timeline that is longer than a
 * segment is left to PostgreSQL, because such copies at most double what it keeps.
 */
extern bool qdb_last_segment_is_superseded(uint64_t begin, uint64_t end, int age, uint64_t needed,
										   uint64_t segment_size);

/*
 * May the history file of an ended timeline be replaced with a placeholder?  The other arguments are as above.  No
 * grant names such a timeline any more, so a clone has a placeholder for it too.
 */
extern bool qdb_history_file_is_superseded(uint64_t end, int age, uint64_t needed);

#endif							/* QDB_CORE_RETAIN_H */
