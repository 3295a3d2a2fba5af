/*-------------------------------------------------------------------------
 *
 * witness.h
 *		When a witness may begin anew, and whom it can help.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_WITNESS_H
#define QDB_CORE_WITNESS_H

#include "core/state.h"

/* What a member last said of itself. */
typedef struct QdbFollower
{
	uint64_t	member;
	bool		streams;
	uint64_t	promised;		/* epoch */
	uint64_t	wal_end;
} QdbFollower;

/*
 * A member with tables that lacks WAL before begin, in the history of the epoch that this holder
 * has opened; 0: none, and a witness whose WAL begins there may acknowledge.
 */
extern uint64_t qdb_lacks_begin(const QdbState *state, const QdbFollower *followers, size_t n,
								uint64_t holder, uint64_t epoch, uint64_t begin);

/*
 * True if a witness that keeps WAL from kept_from on cannot continue a log that ends at wal_end.
 * A position of 0 is unknown, and the answer is false then.
 */
extern bool qdb_is_beyond_help(uint64_t wal_end, uint64_t kept_from, uint32_t segment_size);

#endif							/* QDB_CORE_WITNESS_H */
