/*-------------------------------------------------------------------------
 *
 * witness.h
 *		When a witness may restart its WAL at a later position, and which voters it can help.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ELECTION_WITNESS_H
#define QDB_CORE_ELECTION_WITNESS_H

#include "core/election/quorum.h"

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

extern bool qdb_has_voting_witness(const QdbState *state);

/* How much of the primary's WAL a member is known to have.  All zeros: unknown. */
typedef struct QdbStoredWal
{
	uint64_t	epoch;			/* that it last followed */
	uint64_t	end;
} QdbStoredWal;

/* grant is the current one.  It is NULL during an election, and then no member follows. */
extern void qdb_note_stored(QdbStoredWal *stored, const QdbGrant *grant, bool follows, uint64_t wal_end);

/*
 * In the next two, voters are the other voters that have tables, with the ends of their QdbStoredWal.
 *
 * Returns where a witness keeps WAL from, if its retention limit alone would make that "from".
 */
extern uint64_t qdb_witness_keeps_from(const QdbState *state, const QdbAck *voters, size_t n, uint64_t from,
									   uint32_t segment_size);

/* Returns the position up to which a witness can release commits, and the voter that is the reason. */
extern QdbAck qdb_witness_limit(const QdbAck *voters, size_t n, uint64_t copied, uint64_t kept_from,
								uint64_t retention, uint32_t segment_size);

/* The quorum LSN if no witness had acknowledged more than limit. */
extern uint64_t qdb_quorum_within_limit(const QdbState *state, const QdbAck *acks, size_t n, uint64_t limit);

#endif							/* QDB_CORE_ELECTION_WITNESS_H */
