/*-------------------------------------------------------------------------
 *
 * replicas.h
 *		Keeping replicas current: upstream choice, WAL retention, rewinds, clones and strict reads.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_REPLICAS_H
#define QDB_CLUSTER_REPLICAS_H

#include "cluster/internal.h"
#include "core/wal/lead.h"
#include "core/wal/retain.h"

/* ---- reads.c ---- */
extern void qdb_reads_turn(void);
extern bool qdb_has_new_reads(void);
extern void qdb_ask_for_reads(void);
extern void qdb_receive_read_request(QdbPeer *peer, const QdbFrame *frame);
extern void qdb_receive_read_answer(QdbPeer *peer, const QdbFrame *frame);

/* ---- upstream.c ---- */
extern bool qdb_wants_upstream(void);
extern const QdbMember *qdb_stream_source(const QdbGrant *grant, const QdbMember *holder);
extern void qdb_leave_other_source(void);
extern uint64 qdb_chosen_upstream(void);

/* ---- flush_lag.c ---- */
extern XLogRecPtr qdb_primary_wal_end(void);
extern int64 qdb_measure_peer_lag(QdbPeer *peer);
extern int64 qdb_measure_own_lag(void);
extern bool qdb_watch_peer_progress(QdbPeer *peer); /* true if it is stuck */
extern bool qdb_watch_own_progress(void);

/* ---- copies.c ---- */
extern void qdb_copies_turn(void);
extern bool qdb_peer_follows(const QdbPeer *peer, const QdbGrant *grant);

/* Do commits of this primary wait for a learner? */
extern bool qdb_awaits_learner(void);

/* Why commits cannot complete although they have a quorum, and the ways out; NULL if they can. */
extern const char *qdb_why_commits_lack_copy(void);

/* On a witness: moves the position from which it keeps WAL back to what the voters lack. */
extern XLogRecPtr qdb_keep_for_voters(XLogRecPtr from);

/* ---- lead.c ---- */
extern const QdbLead *qdb_current_lead(void);
extern QdbWalRoom qdb_wal_room(void);

/* ---- retention.c ---- */
extern void qdb_retention_turn(void);

/* Where this node's last complete checkpoint begins; 0 unknown. */
extern XLogRecPtr qdb_own_redo(void);

/* ---- clone.c ---- */
/* Start joining by a clone: store the pending identity and open Raft. */
extern bool qdb_begin_joining(char *why, size_t why_size);

/* At coordinator startup, resume a join that was interrupted by a restart. */
extern void qdb_resume_joining(void);

/* Advance the clone of a joining node, and of an existing member. */
extern void qdb_joining_turn(void);
extern void qdb_clone_turn(void);

/* Stop streaming and replace the data, as a user has requested. */
extern void qdb_start_reclone(int slot);

/* Answers the request, and returns true, if a clone is running or cannot begin. */
extern bool qdb_dismiss_reclone(int slot);

/* The resync worker.  Only one runs at a time, and it performs a single task. */
extern void qdb_start_resync(QdbResyncTask task);
extern bool qdb_resync_running(void);
extern bool qdb_resync_may_start(void);
extern bool qdb_clone_wanted(void);

/* ---- ladder.c ---- */
/* Request a rewind because replay has passed the timeline switch point, or withdraw the request. */
extern void qdb_want_rewind(const char *reason);
extern void qdb_forget_rewind(void);

/* Record in the journal any WAL that a trim has discarded since the last call. */
extern void qdb_note_trim(void);
extern void qdb_ladder_turn(void);

/* Request a clone because this member's data cannot follow the primary. */
extern void qdb_want_clone(const char *reason);

/*
 * True while a clone is being committed, when the node must neither promise an
 * epoch nor stream (I11).  The caller must hold the mutex.
 */
#define qdb_clone_holds()	(qdb_shared->clone.phase == QDB_CLONE_STAGED)

#endif							/* QDB_CLUSTER_REPLICAS_H */
