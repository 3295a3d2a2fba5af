/*-------------------------------------------------------------------------
 *
 * nap.c
 *		Wait while a note of the router is being handled.
 *
 * A cancel request during a TURN note is meant for the request that follows, so it is kept.  No request follows a
 * STAND_IN note, and recall.c handles the signal then.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

static bool should_keep = false;
static bool is_keeping = false;

void
qdb_begin_naps(bool keeps_cancel)
{
	should_keep = keeps_cancel;
}

void
qdb_nap_between_requests(void)
{
	if (should_keep && !is_keeping)
		qdb_begin_keeping_cancel();
	is_keeping = should_keep;
	qdb_wait_at_most(1);
}

bool
qdb_end_naps(void)
{
	if (!is_keeping)
		return false;
	qdb_end_keeping_cancel();
	is_keeping = false;
	return true;
}
