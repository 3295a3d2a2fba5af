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

/* ---- reads.c ---- */
extern void qdb_reads_turn(void);
extern void qdb_receive_read_request(QdbPeer *peer, const QdbFrame *frame);
extern void qdb_receive_read_answer(QdbPeer *peer, const QdbFrame *frame);

/* ---- upstream.c ---- */
extern bool qdb_wants_upstream(void);
extern const QdbMember *qdb_stream_source(const QdbGrant *grant, const QdbMember *holder);
extern void qdb_leave_other_source(void);

/* ---- retention.c ---- */
extern void qdb_retention_turn(void);

/* Where this node's last complete checkpoint begins; 0 unknown. */
extern XLogRecPtr qdb_own_redo(void);

/* ---- clone.c ---- */
/* Join by a clone: self is stored as pending, Raft opened, the worker started. */
extern bool qdb_begin_joining(char *why, size_t why_size);

/* At the start of the coordinator: goes on with what a restart interrupted. */
extern void qdb_resume_joining(void);

/* A turn of a node that joins; and of a member, for its clone. */
extern void qdb_joining_turn(void);
extern void qdb_clone_turn(void);

/* The resync worker, one at a time, for one task. */
extern void qdb_start_resync(QdbResyncTask task);
extern bool qdb_resync_running(void);
extern bool qdb_resync_may_start(void);
extern bool qdb_clone_wanted(void);

/* ---- ladder.c ---- */
/* This node has replayed past the fork; or it can follow after all. */
extern void qdb_want_rewind(const char *reason);
extern void qdb_forget_rewind(void);

/* Puts into the journal what a trim has thrown away, if there is news. */
extern void qdb_note_trim(void);
extern void qdb_ladder_turn(void);

/* This member's data cannot follow the primary's. */
extern void qdb_want_clone(const char *reason);

/* Under the mutex: a clone is being committed, nothing is promised or followed (I11). */
#define qdb_clone_holds()	(qdb_shared->clone.phase == QDB_CLONE_STAGED)

#endif							/* QDB_CLUSTER_REPLICAS_H */
