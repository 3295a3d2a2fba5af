/*-------------------------------------------------------------------------
 *
 * step_down.c
 *		Step down for a trouble, if the others can do better and the back-off allows (core/election/step_down.h).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"

#include "cluster/election/symptoms.h"

typedef struct Tenure
{
	uint64		epoch;
	int64		since_us;
	uint32		step_downs[QDB_NTROUBLES];	/* of the predecessors */
	bool		logged[QDB_NTROUBLES];
} Tenure;

static Tenure tenure;

/* The counts are those of the beginning, because a series ends as time passes. */
bool
qdb_watch_tenure(void)
{
	uint64		epoch = qdb_shared->seat.open_epoch;

	if (epoch == 0 || epoch != qdb_co.state->epoch || RecoveryInProgress())
		return false;
	if (tenure.epoch == epoch)
		return true;
	memset(&tenure, 0, sizeof(tenure));
	tenure.epoch = epoch;
	tenure.since_us = qdb_co.now_us;
	for (int trouble = 0; trouble < QDB_NTROUBLES; trouble++)
		tenure.step_downs[trouble] = qdb_count_step_downs(qdb_co.state, trouble, qdb_unix_us(),
														  qdb_stall_timeout_ms * INT64CONST(1000));
	return true;
}

static bool
others_do_better(QdbTrouble trouble)
{
	QdbPeerFitness fitness[QDB_MAX_MEMBERS] = {0};
	QdbLeaderView view;

	qdb_build_view(&view);
	for (size_t i = 0; i < view.npeers; i++)
	{
		const QdbPeer *peer = qdb_mesh_peer(view.peers[i].member);

		if (peer == NULL)
			continue;
		fitness[i].failing = peer->failing;
		fitness[i].awaits_wal = (peer->fitness & QDB_FITNESS_AWAITS_WAL) != 0;
		fitness[i].well_connected = (peer->fitness & QDB_FITNESS_WELL_CONNECTED) != 0;
	}
	return qdb_others_do_better(qdb_co.state, &view, fitness, trouble, GetFlushRecPtr(NULL),
								pg_atomic_read_u64(&qdb_shared->quorum.lsn));
}

void
qdb_consider_step_down(QdbTrouble trouble, const char *why, bool hangs)
{
	int64		stall_us = qdb_stall_timeout_ms * INT64CONST(1000);
	int64		tenure_us = qdb_co.now_us - tenure.since_us;
	int64		left_us = qdb_step_down_delay_us(tenure.step_downs[trouble], stall_us) - tenure_us;
	char		text[QDB_REASON_SIZE];

	if (qdb_co.handing_over || !others_do_better(trouble))
		return;
	if (left_us <= 0)
	{
		uint32		number = qdb_number_step_down(tenure.step_downs[trouble], tenure_us, stall_us);

		qdb_describe_step_down(text, why, number);
		qdb_give_seat_up_for(trouble, number, text, hangs);
	}
	else if (!tenure.logged[trouble])
	{
		tenure.logged[trouble] = true;
		snprintf(text, sizeof(text), "staying primary for another %lld s, because the last step-down did not help: %.160s",
				 (long long) ((left_us + 999999) / 1000000), why);
		ereport(LOG, (errmsg("[failover] %s", text)));
		qdb_note_event("backoff", qdb_co.self.name, text);
	}
}
