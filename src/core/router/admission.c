/*-------------------------------------------------------------------------
 *
 * admission.c
 *		Decide how many links to a server may be started at a time, and for which sessions.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/admission.h"

/* A link needs four round trips, during which the server could start another backend every 2 ms. */
#define ROUND_TRIP_US_PER_START		500

/*
 * A primary waits for the awaited sessions only for a limited time, so they do all that they can before it
 * accepts writes.  Only the postmaster paces them.
 */
bool
qdb_may_start_link(const QdbStarts *starts, QdbNeed need)
{
	uint32_t	used = need == QDB_NEED_AWAITED ? starts->connecting : starts->starting;

	return used < QDB_MAX_STARTS && used < QDB_MIN_STARTS + starts->round_trip_us / ROUND_TRIP_US_PER_START;
}

int
qdb_compare_claims(const QdbClaim *a, const QdbClaim *b)
{
	if (a->need != b->need)
		return a->need > b->need ? 1 : -1;
	return (a->since_us < b->since_us) - (a->since_us > b->since_us);
}
