/*-------------------------------------------------------------------------
 *
 * operations.h
 *		Admit operations on all members, and answer requests for them.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_OPERATIONS_H
#define QDB_CLUSTER_OPERATIONS_H

#include "cluster/internal.h"
#include "core/state/overlap.h"

/* ---- admission.c ---- */

/* On the Raft leader; see qdb_admit_command(). */
extern QdbResult qdb_admit_proposal(const QdbCommand *command);

/* Refuses the request, and returns true, if this member's state shows a conflict. */
extern bool qdb_refuse_overlap(int slot, QdbOperation operation);

/* Records the operation, begins it if it is a reclone, and answers the request. */
extern void qdb_begin_operation(int slot, QdbOperation operation, uint64 membership);
extern void qdb_admission_tick(void);

/* ---- requests.c ---- */
extern void qdb_answer_proposal_request(int slot, bool known, QdbResult result);

#endif							/* QDB_CLUSTER_OPERATIONS_H */
