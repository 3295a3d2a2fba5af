/*-------------------------------------------------------------------------
 *
 * readiness.h
 *		Would a planned switchover be short, and would the old primary return quickly?
 *
 * A function that returns false writes the reason into "why", of QDB_REASON_SIZE bytes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_READINESS_H
#define QDB_CORE_READINESS_H

#include "core/election/estimate.h"

/* The state of a switchover before writes stop. */
typedef struct QdbPreparation
{
	uint64_t	target;
	uint64_t	mark;			/* the end of a record from when it was requested */
	bool		late;			/* it must now begin or be refused */
	uint64_t	redo;			/* of the primary's last completed checkpoint */
	uint64_t	asked_at;		/* the end of WAL when a checkpoint was requested; 0: none was */
	int64_t		asked_ago_us;
	bool		retried;		/* the checkpoint of a switchover that was just refused has completed */
} QdbPreparation;

typedef enum QdbReadiness
{
	QDB_READY,
	QDB_NOT_READY,
	QDB_NEEDS_CHECKPOINT,		/* the caller must request one */
	QDB_AWAITS_CHECKPOINT
} QdbReadiness;

/* Is a target with these positions close to the primary's end of WAL?  flush is 0 if it does not stream. */
extern bool qdb_target_is_near(uint64_t flush, uint64_t applied, uint64_t end, char *why);

/* Would the target finish its replay, and a majority confirm it, in a short time? */
extern bool qdb_switchover_is_short(const QdbSuccessors *view, uint64_t target, char *why);

/* Writes "why" unless the result is QDB_READY. */
extern QdbReadiness qdb_judge_readiness(const QdbSuccessors *view, const QdbPreparation *preparation, char *why);

#endif							/* QDB_CORE_READINESS_H */
