/*-------------------------------------------------------------------------
 *
 * loss.c
 *		Where the cluster's history may lack commits that it had acknowledged.
 *
 *-------------------------------------------------------------------------
 */
#include "core/state/loss.h"

/* A primary that never served clients has not decided the history, so the next one counts in its place. */
uint64_t
qdb_last_loss(const QdbState *state)
{
	if (state->forced_epoch == 0 || state->ngrants == 0 || state->grants[0].epoch > state->forced_epoch)
		return 0;
	for (uint32_t i = 0; i < state->ngrants; i++)
	{
		const QdbGrant *grant = &state->grants[i];

		if (grant->epoch >= state->forced_epoch && (grant->opened || i == state->ngrants - 1))
			return grant->fork;
	}
	return 0;
}
