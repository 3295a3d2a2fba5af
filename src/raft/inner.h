/*-------------------------------------------------------------------------
 *
 * inner.h
 *		A Raft node from the inside, for node.c, loss.c, receive.c and
 *		reconcile.c only; node.h is the interface.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RAFT_INNER_H
#define QDB_RAFT_INNER_H

#include "raft/io.h"

struct QdbRaft
{
	struct raft raft;
	struct raft_fsm fsm;
	QdbRaftIo	io;
	QdbRaftCallbacks callbacks;
	QdbState   *state;
	unsigned	election_ms;
	raft_time	next_tick;
	int			depth;			/* > 0: inside libraft or a callback */
	struct Proposal *first;		/* proposed inside a callback */
	struct Proposal **last;
	uint8_t    *snapshot;		/* buffer for an encoded state */

	struct raft_transfer transfer;
	bool		transferring;
	struct raft_change change;
	struct raft_barrier barrier;
	bool		changing;		/* a barrier or a change is under way */
	uint64_t	barrier_term;	/* a barrier of this term is done, 0 none */

	unsigned	heartbeat_ms;
	uint64_t	announced;		/* commit index that all followers were told */
	uint64_t	announced_term;

	raft_time	heard_ms;		/* when a leader last sent something; 0 never */
	uint64_t	shrunk;			/* follower whose log is shorter than it
								 * acknowledged; 0 none */
	raft_time	shrunk_ms;		/* since when */
	uint64_t	dead;			/* leader known dead, 0 none */
	int			rank;
	int			jumps;
	raft_time	next_jump;
};

/*
 * Completes all writes and calls back what libraft has finished.  Before libraft
 * gets a message nothing may be left over: it relies on that.
 */
extern void qdb_raft_drain(QdbRaft *r);

/* The server in the newest configuration, committed or not, or NULL. */
extern const struct raft_server *qdb_raft_server(const QdbRaft *r, uint64_t id);

/* Appends an empty entry.  The caller has raised depth, and no barrier or change is under way. */
extern void qdb_raft_append_barrier(QdbRaft *r);

/* ---- loss.c ---- */

/* Applies the log to a state, from this index on.  False: an entry cannot be decoded. */
extern bool qdb_raft_apply_log(QdbRaftStorage *s, uint64_t index, QdbState *state);

/* Records a loss if the log does not reach this epoch.  False if that could not be done. */
extern bool qdb_raft_check_promise(QdbRaftStorage *s, uint64_t promised);
extern bool qdb_raft_may_stand(const QdbRaftStorage *s);

/* Could the lost state make an answer to this message wrong? */
extern bool qdb_raft_must_ignore(const QdbRaftStorage *s, const struct raft_message *m);

/* The leader tells a follower how much it had acknowledged.  False: the bytes are another message. */
extern void qdb_raft_send_reminder(QdbRaft *r, uint64_t member, uint64_t match);
extern bool qdb_raft_receive_reminder(QdbRaft *r, const uint8_t *data, uint32_t len);

#endif							/* QDB_RAFT_INNER_H */
