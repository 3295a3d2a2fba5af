/*-------------------------------------------------------------------------
 *
 * replace.h
 *		Decide whether a joining server may replace the member of its name.
 *
 * MEMBER_REPLACE removes the old member and adds the server under a new ID, so
 * the state machine alone keeps it safe (I13, I16).  The rules here prevent a
 * member that is only restarting from being replaced.  They depend on a clock,
 * and therefore the Raft leader checks them before it appends the command.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ELECTION_REPLACE_H
#define QDB_CORE_ELECTION_REPLACE_H

#include "core/election/failover.h"

/* How long the Raft leader must not have heard a member whose place is given to another server. */
#define QDB_ABSENT_US		(10 * 1000 * 1000)

/* Do both have the same host and ports?  The SQL port is ignored, because a member may advertise 0. */
extern bool qdb_same_address(const QdbMember *a, const QdbMember *b);

/*
 * The checks of MEMBER_REPLACE that concern the old member, for a join token of
 * this role.  Changes nothing; implemented in state_members.c.
 */
extern QdbResult qdb_check_replaceable(const QdbState *state, const QdbMember *old, uint8_t token_role);

/*
 * Would the Raft leader with this view append the command?  In addition to the
 * results of the state machine, returns QDB_DUPLICATE_NAME if the old member
 * has not been absent for long enough, and QDB_NO_MAJORITY if the other
 * reachable voters are not a majority.
 */
extern QdbResult qdb_judge_replacement(const QdbState *state, const QdbLeaderView *view, const QdbCommand *command);

/* Are the connected voters other than this member (0: none) a majority? */
extern bool qdb_has_majority_without(const QdbState *state, const QdbLeaderView *view, uint64_t member);

/*
 * If this member gains or loses its vote, will every majority of the voters
 * include one that has the key of the built-in CA?  A majority without the key
 * could not admit members.  Also true if waiting would not help, because no
 * reachable member has the key.
 */
extern bool qdb_keeps_ca_key(const QdbState *state, const QdbLeaderView *view, const QdbMember *changing);

/* Can this refusal end without an operator? */
extern bool qdb_replacement_may_follow(QdbResult result);

/* Write the message for a refusal into why, which has QDB_REASON_SIZE bytes. */
extern void qdb_explain_replacement(const QdbState *state, const QdbMember *old, QdbResult result, char *why);

#endif							/* QDB_CORE_ELECTION_REPLACE_H */
