/*-------------------------------------------------------------------------
 *
 * voter_plan.h
 *		Decide how the members follow quantadb.voters.
 *
 * Each node has its own copy of the list and reports its digest in heartbeats.
 * The Raft leader acts only on a list that is in force, one step at a time.
 * Nothing is remembered between steps, so a new leader continues the work.
 *
 * A member is listed if an entry has its host and HTTP port.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_BOOTSTRAP_VOTER_PLAN_H
#define QDB_CORE_BOOTSTRAP_VOTER_PLAN_H

#include "core/election/failover.h"
#include "core/bootstrap/voter_list.h"

typedef struct QdbListStep
{
	QdbCommand	command;		/* to propose, unless its type is QDB_CMD_NONE */
	uint64_t	leader;			/* transfer the Raft leadership to this
								 * member; 0: do not */
} QdbListStep;

/* The switchovers that a leader has started since the membership last changed. */
typedef struct QdbSwitchoverPace
{
	uint64_t	membership;
	int64_t		interval_us;	/* 0: none yet */
	int64_t		next_us;
} QdbSwitchoverPace;

/*
 * A list is in force if a majority of the voters is connected and reports it,
 * at least one member is listed, and no region swap has suspended it.  The
 * functions below expect such a list.
 */
extern bool qdb_list_in_force(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list);

/* Must this learner not become a voter? */
extern bool qdb_list_denies_vote(const QdbState *state, const QdbVoters *list, const QdbMember *learner);

/* The next step toward the listed voters.  Returns false if there is none now. */
extern bool qdb_follow_list(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list,
							QdbListStep *step);

/* May a step that is a switchover be taken now?  If so, it is counted in *pace. */
extern bool qdb_pace_switchover(QdbSwitchoverPace *pace, const QdbState *state, int64_t now_us);

/*
 * Of the unlisted replicas and router members that have been silent for at
 * least absent_us, return the one that was heard the longest ago, or NULL.
 */
extern const QdbMember *qdb_longest_absent(const QdbState *state, const QdbLeaderView *view, const QdbVoters *list,
										   int64_t absent_us);

/*
 * Would the list undo a request to give this role to the member?  If so, fills
 * why and hint, which have QDB_REASON_SIZE bytes.
 */
extern bool qdb_role_contradicts_list(const QdbVoters *list, const QdbMember *member, int role,
									  char *why, char *hint);

#endif							/* QDB_CORE_BOOTSTRAP_VOTER_PLAN_H */
