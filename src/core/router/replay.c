/*-------------------------------------------------------------------------
 *
 * replay.c
 *		Decide whether an open transaction may continue on another primary.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/replay.h"

/* Old grants are forgotten, so that of the former epoch must still be there. */
bool
qdb_epochs_adjoin(const QdbState *state, uint64_t former, uint64_t current)
{
	bool		found = false;

	for (uint32_t i = 0; i < state->ngrants; i++)
	{
		const QdbGrant *grant = &state->grants[i];

		found |= grant->epoch == former;
		if (grant->epoch > former && grant->epoch < current && grant->opened)
			return false;
	}
	return found && former <= current;
}

bool
qdb_overtakes(QdbReplayKind passed, QdbReplayKind transaction)
{
	return passed != QDB_REPLAY_NONE && passed <= transaction;
}
