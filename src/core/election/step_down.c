/*-------------------------------------------------------------------------
 *
 * step_down.c
 *		Decide whether a primary that cannot do its work steps down.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/step_down.h"

#include <stdio.h>

#include "core/election/health.h"
#include "core/election/steps.h"

/* In multiples of quantadb.stall_timeout. */
#define FIRST_DELAY		3
#define MAX_DOUBLINGS	6
#define SERIES_GAP		(2 * FIRST_DELAY << MAX_DOUBLINGS)

/* Would this voter acknowledge the commits of another primary? */
static bool
would_acknowledge(const QdbPeerView *peer, const QdbPeerFitness *fitness, QdbTrouble trouble, uint64_t quorum)
{
	if (trouble == QDB_TROUBLE_COMMITS)
		return fitness->awaits_wal || (peer->streaming && peer->wal_end > quorum);
	return peer->streaming || fitness->awaits_wal || (trouble == QDB_TROUBLE_PACKET_LOSS && !peer->sidelined);
}

bool
qdb_others_do_better(const QdbState *state, const QdbLeaderView *view, const QdbPeerFitness *fitness,
					 QdbTrouble trouble, uint64_t flush, uint64_t quorum)
{
	QdbLeaderView better = *view;
	bool		is_network = trouble == QDB_TROUBLE_COMMITS || trouble == QDB_TROUBLE_PACKET_LOSS;
	bool		is_awaited = false;

	/* Nothing at all works on such a primary, so any successor will do. */
	if (trouble == QDB_TROUBLE_WAL || trouble == QDB_TROUBLE_POSTMASTER)
		return qdb_health_gives_up(state, view, quorum >= flush);

	for (size_t i = 0; i < view->npeers && i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerView *peer = &view->peers[i];

		better.peers[i].connected = peer->connected && would_acknowledge(peer, &fitness[i], trouble, quorum);
		better.peers[i].able = peer->able && !qdb_has_reservation(peer) && !fitness[i].failing &&
			(!is_network || fitness[i].well_connected);
		is_awaited |= peer->connected && fitness[i].awaits_wal && qdb_counts_as_voter(state, peer->member);
	}
	return (is_awaited || trouble != QDB_TROUBLE_COMMITS) && qdb_health_gives_up(state, &better, quorum >= flush);
}

/* The series has the time of another clock.  An error there can only end the series, or prolong it once. */
uint32_t
qdb_count_step_downs(const QdbState *state, QdbTrouble trouble, int64_t unix_us, int64_t stall_us)
{
	const QdbSeries *series = &state->facts.step_downs[trouble];

	return series->last_us < unix_us - SERIES_GAP * stall_us ? 0 : series->count;
}

int64_t
qdb_step_down_delay_us(uint32_t count, int64_t stall_us)
{
	return count == 0 ? 0 : FIRST_DELAY * stall_us << (count <= MAX_DOUBLINGS ? count - 1 : MAX_DOUBLINGS);
}

uint32_t
qdb_number_step_down(uint32_t count, int64_t tenure_us, int64_t stall_us)
{
	return tenure_us > SERIES_GAP * stall_us ? 1 : count + 1;
}

void
qdb_describe_step_down(char text[QDB_REASON_SIZE], const char *why, uint32_t number)
{
	if (number == 1)
		snprintf(text, QDB_REASON_SIZE, "%s", why);
	else
		snprintf(text, QDB_REASON_SIZE, "%.200s; consecutive step-downs: %u", why, (unsigned) number);
}
