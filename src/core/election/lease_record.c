/*-------------------------------------------------------------------------
 *
 * lease_record.c
 *		When a coordinator need not wait for the leases of its predecessors (I9).
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/lease_record.h"
#include "core/rules.h"

/*
 * A primary's own lease needs no wait, because it ends with the boot.  A release or a goodbye is not taken
 * as proof, because it says nothing about the leases of an earlier holder.
 */
bool
qdb_leases_are_over(const QdbState *state, const QdbLeaseBook *book, uint64_t promised, int64_t now_us)
{
	const QdbBoot no_goodbye = {0};

	/* After a restart the state can be an old snapshot, which lacks the length of the latest lease. */
	if (state->ngrants == 0 || state->grants[state->ngrants - 1].epoch < promised)
		return false;
	return !qdb_lease_blocks(state, 0, book, 0, &no_goodbye, now_us);
}

/* A copy of the data directory has the record too, and counts its own boots from 1. */
bool
qdb_lease_record_is_current(const QdbLeaseRecord *record, const QdbBoot *self)
{
	return record->writer.member == self->member && record->writer.incarnation == self->incarnation &&
		!QDB_KEEPS(QDB_RULE_RECORD_NEXT_BOOT, record->writer.boot + 1 != self->boot);
}

bool
qdb_may_skip_lease_wait(const QdbLeaseRecord *record, const QdbBoot *self)
{
	return qdb_lease_record_is_current(record, self) && !QDB_KEEPS(QDB_RULE_LEASES_OVER, !record->leases_over);
}
