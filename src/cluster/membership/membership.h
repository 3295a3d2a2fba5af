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

/* ---- copy.c ---- */
extern void qdb_copy_tick(void);

/* ---- leave.c ---- */
extern void qdb_start_leave(int slot, const QdbRequest *request);
extern void qdb_leave_tick(void);

/* ---- init.c ---- */
extern void qdb_start_init(int slot, const QdbRequest *request);

/* The buffer must hold QDB_CLUSTER_ID_SIZE bytes.  Returns false if the random source fails. */
extern bool qdb_make_cluster_id(char *cluster_id);

/* ---- directory.c ---- */
/* Create an empty Raft directory for a new member.  On failure, returns false and sets why. */
extern bool qdb_make_raft_directory(char *why, size_t why_size);
extern void qdb_remove_directory(const char *path);

/* ---- caller.c ---- */

/* May the server restart, after this process got the answer to its request at that time? */
extern bool qdb_caller_has_answer(int pid, int64 answered_us);

/* ---- join.c ---- */
extern void qdb_start_join(int slot, const QdbRequest *request);
extern void qdb_join_turn(void);
extern QdbChannel *qdb_join_channel(void);

/* Is a join in progress, including its final crash restart? */
extern bool qdb_join_pending(void);

/* The member's side: handle the JOIN frame of a server that is not yet a member. */
extern void qdb_receive_join(QdbStranger *stranger, const QdbFrame *frame);
extern void qdb_stranger_turn(QdbStranger *stranger);

/* ---- token.c ---- */
extern void qdb_start_token(int slot, const QdbRequest *request);

/* Returns false if the text is not a join token. */
extern bool qdb_parse_token(const char *text, QdbTokenText *token);

/* ---- joiner.c ---- */

/* Note that this node admitted the member, which must connect soon. */
extern void qdb_expect_joiner(uint64 member);
extern void qdb_joiners_tick(void);

/* ---- members.c ---- */
extern void qdb_start_wish(int slot, const QdbRequest *request);
extern void qdb_wishes_turn(void);
extern void qdb_end_wishes(void);

/* ---- screen.c ---- */
/* Until this time, a joining server is known to wait for a free member slot. */
extern int64 qdb_slot_wanted_us;

/* qdb_build_view(), and what decisions about votes need: Raft's voters, the lists and the CA key. */
extern void qdb_build_membership_view(QdbLeaderView *view);

/* On the Raft leader: QDB_OK, or why this command, if it adds a member, must not be appended now. */
extern QdbResult qdb_screen_join(const QdbCommand *command);

/* Must this learner not get a vote now, because of a feature or the CA's key? */
extern bool qdb_vote_is_denied(const QdbMember *learner);

/* Is this node connected to a majority of the voters? */
extern bool qdb_majority_is_reachable(void);

/* One text without a hint, because it is also sent to joining servers. */
#define QDB_NO_MAJORITY_FOR_JOIN \
	"timed out waiting for the Raft leader because a majority of voters is not reachable; start them, " \
	"or if their data is lost, run quantadb_recover() on the surviving node with the most WAL"

/* ---- removed.c ---- */
/* Note that this member was removed.  The caller has verified the source of that information. */
extern void qdb_learn_removal(void);
extern void qdb_forget_removal(void);
extern bool qdb_removal_learned(void);

/* The same if the cluster was superseded.  Writes stop at once.  Returns false if that is not durable. */
extern bool qdb_learn_succession(const QdbSuperseded *notice, const char *issuer);

/* Returns true if this node has stopped taking part, and the rest of the tick must be skipped. */
extern bool qdb_removal_turn(void);

/* The tick of a removed node, which remains a standby without a primary. */
extern void qdb_removed_turn(void);

/* ---- recover.c ---- */
extern void qdb_start_recover(int slot, const QdbRequest *request);
extern bool qdb_recover_turn(void);
extern void qdb_finish_recovery(void);
extern void qdb_finish_exchange(void);

#define QDB_MAX_SKIPPED_TIMELINES	64

/* NULL if no other member has reported its WAL. */
extern const QdbPeer *qdb_most_advanced_peer(void);

/* The state with all of this node's Raft log applied, or NULL if that does not list this node. */
extern QdbState *qdb_foreseen_state(void);
extern bool qdb_reaches_majority(const QdbState *state);

/* succession is NULL unless a region recovers.  If Raft is closed afterwards, call qdb_restart_recovered(). */
struct QdbSuccession;
extern bool qdb_become_cluster(QdbState *state, QdbRecovery *recovery, const struct QdbSuccession *succession,
							   char *why, size_t why_size);
extern void qdb_restart_recovered(void);

#endif							/* QDB_CLUSTER_MEMBERSHIP_H */
