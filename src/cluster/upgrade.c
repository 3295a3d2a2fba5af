/*-------------------------------------------------------------------------
 *
 * upgrade.c
 *		Abort a major upgrade that takes too long.
 *
 * Every member keeps the time, so writes resume even if the program that runs
 * the upgrade, or the primary's machine, is gone.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/internal.h"
#include "core/upgrade.h"

#define REPEAT_US	INT64CONST(500000)

void
qdb_abort_upgrade(const char *why)
{
	QdbCommand	command = {.type = QDB_CMD_UPGRADE_ABORT,.number = qdb_co.state->upgrade.number};

	strlcpy(command.text, why, sizeof(command.text));
	(void) qdb_propose(&command, NULL, 0, 0);
}

void
qdb_upgrade_tick(void)
{
	static uint64 number = 0;
	static int64 paused_us;
	static int64 next_us = 0;
	const QdbState *state = qdb_co.state;
	const char *why;

	/* No server was the primary of that epoch, so none has a lease. */
	qdb_co.released_epoch = Max(qdb_co.released_epoch, state->upgrade.decided_epoch);
	if (!qdb_upgrade_pauses(state))
		return;
	if (number != state->upgrade.number)
	{
		number = state->upgrade.number;
		paused_us = qdb_co.now_us;
	}
	why = qdb_upgrade_overdue(state, (qdb_co.now_us - paused_us) / 1000);
	if (why == NULL || qdb_co.now_us < next_us)
		return;
	next_us = qdb_co.now_us + REPEAT_US;
	qdb_abort_upgrade(why);
}
