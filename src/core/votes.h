/*-------------------------------------------------------------------------
 *
 * votes.h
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
#ifndef QDB_CORE_VOTES_H
#define QDB_CORE_VOTES_H

#include "core/failover.h"
#include "core/voters.h"

typedef struct QdbListStep
{
	QdbCommand	command;		/* to propose, unless its type is QDB_CMD_NONE */
	uint64_t	leader;			/* transfer the Raft leadership to this
								 * member; 0: do not */
} QdbListStep;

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

#endif							/* QDB_CORE_VOTES_H */
