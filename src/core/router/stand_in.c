/*-------------------------------------------------------------------------
 *
 * stand_in.c
 *		Decide when the primary must hear of a transaction on a replica.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/stand_in.h"

#include <string.h>

static bool
is_same_block(const QdbReading *a, const QdbReading *b)
{
	return a->start == b->start && a->access == b->access && a->relations.length == b->relations.length &&
		(a->relations.length == 0 || memcmp(a->relations.data, b->relations.data, a->relations.length) == 0);
}

/* A block that has failed holds no locks, so it counts as ended. */
QdbReadingChange
qdb_compare_readings(char old_status, const QdbReading *old, char status, const QdbReading *reading)
{
	QdbReadingChange change = {.status = status,.has_relations = reading->relations.length > 0};

	change.changes_block = (old_status == 'T') != (status == 'T') || (status == 'T' && !is_same_block(old, reading));
	return change;
}

/*
 * A command that has recalled the session may ask for its lock as soon as the client has the response.  So the
 * stand-in must have taken new locks by then, and must have released those that have ended.
 */
bool
qdb_needs_check(const QdbStandInState *state, QdbReadingChange change)
{
	if (state->checks == QDB_CHECKS_NONE)
		return false;
	if (change.status == 'T')
		return change.changes_block || !state->has_block;
	return state->checks == QDB_CHECKS_ALL && (change.has_relations || state->has_block || state->has_request);
}

/* A block that has lost its replica has no other backend that would report it, or enforce its timeout. */
bool
qdb_stand_in_lags(const QdbStandInState *state, char status, bool has_replica, bool is_running)
{
	if (state->has_request && !is_running)
		return true;
	if (status == 'T' && !has_replica && !state->is_alone)
		return true;
	return state->is_outdated || (state->has_block && status != 'T');
}
