/*-------------------------------------------------------------------------
 *
 * callers.h
 *		The greatest epoch of each cluster that has used two-phase commit here through a link (I19).
 *
 * An entry is never dropped to make room, because its caller's deposed primary could then roll back
 * the prepared transactions of its successor.  Only an administrator removes one.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_LINK_CALLERS_H
#define QDB_CORE_LINK_CALLERS_H

#include <stdint.h>

#define QDB_MAX_CALLERS			256
#define QDB_CALLER_ID_SIZE		37	/* QDB_CLUSTER_ID_SIZE */

typedef struct QdbCallerEpoch
{
	char		cluster_id[QDB_CALLER_ID_SIZE];
	uint64_t	epoch;
	int64_t		recorded_us;	/* Unix time at the proposer */
} QdbCallerEpoch;

typedef struct QdbCallers
{
	uint32_t	count;
	QdbCallerEpoch entries[QDB_MAX_CALLERS];
} QdbCallers;

typedef enum QdbCallerVerdict
{
	QDB_CALLER_CURRENT,
	QDB_CALLER_UNRECORDED,		/* record its epoch, and ask again */
	QDB_CALLER_DEPOSED,
	QDB_CALLER_NOT_PRIMARY
} QdbCallerVerdict;

/* Returns 0 for an unknown cluster. */
extern uint64_t qdb_recorded_caller_epoch(const QdbCallers *callers, const char *cluster_id);

/* May a session of this epoch prepare or roll back?  Its epoch is 0 if it does not come from a primary. */
extern QdbCallerVerdict qdb_judge_caller(uint64_t recorded, uint64_t epoch);

struct QdbWalker;
extern void qdb_walk_callers(struct QdbWalker *w, QdbCallers *callers);

#endif							/* QDB_CORE_LINK_CALLERS_H */
