/*-------------------------------------------------------------------------
 *
 * lease_record.h
 *		When a coordinator need not wait for the leases of its predecessors (I9).
 *
 * A coordinator that exits can record that every lease of its node is over.  The record stays true until
 * the next coordinator grants one.  So each coordinator must remove it durably before its first turn.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_LEASE_RECORD_H
#define QDB_CORE_LEASE_RECORD_H

#include "core/election/steps.h"

typedef struct QdbLeaseRecord
{
	QdbBoot		writer;
	bool		leases_over;
} QdbLeaseRecord;

/* Have all leases expired that this process or an earlier one may have granted?  promised is the node's promise. */
extern bool qdb_leases_are_over(const QdbState *state, const QdbLeaseBook *book, uint64_t promised, int64_t now_us);

/* Did this node write the record in its previous boot? */
extern bool qdb_lease_record_is_current(const QdbLeaseRecord *record, const QdbBoot *self);

/* May the coordinator that has removed the record skip the wait? */
extern bool qdb_may_skip_lease_wait(const QdbLeaseRecord *record, const QdbBoot *self);

#endif							/* QDB_CORE_LEASE_RECORD_H */
