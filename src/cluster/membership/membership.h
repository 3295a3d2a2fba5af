/*-------------------------------------------------------------------------
 *
 * membership.h
 *		Creating a cluster; adding, changing and removing members.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_MEMBERSHIP_H
#define QDB_CLUSTER_MEMBERSHIP_H

#include "cluster/internal.h"

/* ---- leave.c ---- */
extern void qdb_start_leave(int slot);
extern void qdb_leave_tick(void);

/* ---- init.c ---- */
extern void qdb_start_init(int slot, const QdbRequest *request);

/* Room for QDB_CLUSTER_ID_SIZE bytes; false: no random numbers. */
extern bool qdb_make_cluster_id(char *cluster_id);

/* ---- directory.c ---- */
/* An empty folder for a new member's Raft.  False with why. */
extern bool qdb_make_folder(char *why, size_t why_size);
extern void qdb_drop_folder(const char *path);

/* ---- join.c ---- */
extern void qdb_start_join(int slot, const QdbRequest *request);
extern void qdb_join_turn(void);
extern QdbChannel *qdb_join_channel(void);

/* A join is under way, its crash cycle included. */
extern bool qdb_join_pending(void);

/* The other side: a stranger's JOIN frame. */
extern void qdb_receive_join(QdbStranger *stranger, const QdbFrame *frame);
extern void qdb_stranger_turn(QdbStranger *stranger);

/* ---- token.c ---- */
extern void qdb_start_token(int slot, const QdbRequest *request);

/* False: no join token. */
extern bool qdb_parse_token(const char *text, QdbTokenText *token);

/* ---- joiner.c ---- */

/* This member has let it in: it is to be heard soon. */
extern void qdb_expect_joiner(uint64 member);
extern void qdb_joiners_tick(void);

/* ---- members.c ---- */
extern void qdb_start_wish(int slot, const QdbRequest *request);
extern void qdb_wishes_turn(void);
extern void qdb_end_wishes(void);

/* ---- removed.c ---- */
/* The others have removed this member; who says so was believed. */
extern void qdb_learn_removal(void);
extern void qdb_forget_removal(void);
extern bool qdb_removal_learned(void);

/* True: this node takes no part any more, nothing of this turn is left to do. */
extern bool qdb_removal_turn(void);

/* Instead of a member's turn: stays a standby that follows nobody. */
extern void qdb_removed_turn(void);

/* ---- recover.c ---- */
extern void qdb_start_recover(int slot, const QdbRequest *request);
extern bool qdb_recover_turn(void);
extern void qdb_finish_recovery(void);
extern void qdb_finish_exchange(void);

#endif							/* QDB_CLUSTER_MEMBERSHIP_H */
