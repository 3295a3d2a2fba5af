/*-------------------------------------------------------------------------
 *
 * standing.c
 *		Decide when sessions with the route auto pass a replica over because it is slow.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/standing.h"

/* One read counts for no more than this, so that it does not exceed QDB_SLOW_US by itself. */
#define COUNTED_US		INT64_C(200000)
#define AVERAGED_READS	8

/* A replica that replays in bursts is fast for a moment after each one. */
#define RECOVERY_READS	16
#define RECOVERY_US		INT64_C(1000000)

bool
qdb_is_paused(const QdbStanding *standing, int64_t now_us)
{
	return now_us < standing->paused_until_us;
}

bool
qdb_is_paused_for_long(const QdbStanding *standing, int64_t now_us)
{
	return qdb_is_paused(standing, now_us) && standing->pause_us >= QDB_LONG_PAUSE_US;
}

/* The reads that were in progress at the beginning of a pause have met the same delay. */
void
qdb_note_stall(QdbStanding *standing, int64_t now_us)
{
	int64_t		pause_us = standing->pause_us == 0 ? QDB_FIRST_PAUSE_US : 2 * standing->pause_us;

	if (qdb_is_paused(standing, now_us))
		return;
	standing->pause_us = pause_us < QDB_MAX_PAUSE_US ? pause_us : QDB_MAX_PAUSE_US;
	standing->paused_until_us = now_us + standing->pause_us;
	standing->wait_us = QDB_SLOW_US;
	standing->nfast = 0;
}

void
qdb_note_wait(QdbStanding *standing, int64_t wait_us, int64_t detour_us, int64_t now_us)
{
	int64_t		excess_us = wait_us > detour_us ? wait_us - detour_us : 0;

	if (qdb_is_paused(standing, now_us))
		return;
	standing->wait_us += ((excess_us < COUNTED_US ? excess_us : COUNTED_US) - standing->wait_us) / AVERAGED_READS;
	if (standing->wait_us > QDB_SLOW_US)
		qdb_note_stall(standing, now_us);
	else if (standing->nfast < RECOVERY_READS)
		standing->nfast += excess_us <= QDB_SLOW_US;
	else if (now_us - standing->paused_until_us >= RECOVERY_US)
		standing->pause_us = 0;
}

/* A current replica is level with the last heartbeat or the one before it, so long intervals extend the limit. */
bool
qdb_is_too_stale(int64_t lag_us, int64_t heartbeat_us)
{
	return lag_us < 0 || (lag_us > QDB_STALE_US && lag_us > 3 * heartbeat_us);
}
