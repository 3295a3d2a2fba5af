/*-------------------------------------------------------------------------
 *
 * standby_wait.c
 *		When commits wait for a standby that has no vote.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/standby_wait.h"

/*
 * A new voter completes an adoption, or shows that a dissolution was given
 * up.  It counts from the moment that its change opens (I13), so there is no
 * gap between the wait and the quorum.
 */
QdbStandbyWaitStep
qdb_standby_wait_step(const QdbState *state, uint32_t *fewest_voters)
{
	uint32_t	voters = qdb_count_voters(state);

	if (state->settings.async || voters > *fewest_voters)
		return QDB_STANDBY_WAIT_END;
	*fewest_voters = voters;
	return voters == 1 ? QDB_STANDBY_WAIT_HOLD : QDB_STANDBY_WAIT_IDLE;
}
