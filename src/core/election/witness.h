/*-------------------------------------------------------------------------
 *
 * witness.h
 *		When a witness may restart its WAL at a later position, and which voters it can help.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ELECTION_WITNESS_H
#define QDB_CORE_ELECTION_WITNESS_H

#include "core/state/state.h"

/* A member's state, from its last heartbeat. */
typedef struct QdbFollower
{
	uint64_t	member;
	bool		streams;
	uint64_t	promised;		/* epoch */
	uint64_t	wal_end;
} QdbFollower;

/*
 * Returns a data node that lacks WAL before begin in the history of this primary's epoch.  If it
 * returns 0, a witness whose WAL starts at begin may acknowledge.
 */
extern uint64_t qdb_find_member_behind(const QdbState *state, const QdbFollower *followers, size_t n,
									   uint64_t holder, uint64_t epoch, uint64_t begin);

/*
 * True if a witness that keeps WAL from kept_from on cannot continue a log that ends at wal_end.
 * A position of 0 is unknown, and the answer is false then.
 */
extern bool qdb_is_before_kept_wal(uint64_t wal_end, uint64_t kept_from, uint32_t segment_size);

#endif							/* QDB_CORE_ELECTION_WITNESS_H */
