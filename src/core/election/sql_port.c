/*-------------------------------------------------------------------------
 *
 * sql_port.c
 *		Decide whether clients can connect to this node, and what to do if not.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/sql_port.h"

#include "core/election/health.h"
#include "core/config/restart.h"

#define MIN_FAILURES		3
#define STAGGER_US			INT64_C(2000000)	/* between standbys */
#define PRIMARY_WAIT_US		INT64_C(30000000)	/* for a standby to take over */

QdbPortReport
qdb_port_report(const QdbPortAttempts *attempts, int naddresses)
{
	if (attempts->failures >= MIN_FAILURES && attempts->failures >= naddresses)
		return attempts->ever_reached ? QDB_PORT_LOST : QDB_PORT_NEVER_REACHED;
	return attempts->reached ? QDB_PORT_REACHED : QDB_PORT_UNKNOWN;
}

static bool
is_reported(const QdbPortSigns *signs, QdbPortReport report)
{
	for (size_t i = 0; i < signs->nreports; i++)
		if (signs->reports[i] == report)
			return true;
	return false;
}

/* A member that does not know might reach the port.  That prevents a verdict, but does not end one. */
static bool
nobody_reaches(const QdbPortWatch *watch, const QdbPortSigns *signs)
{
	return signs->patience_us > 0 && !is_reported(signs, QDB_PORT_REACHED) &&
		(is_reported(signs, QDB_PORT_LOST) || is_reported(signs, QDB_PORT_NEVER_REACHED)) &&
		(watch->verdict != QDB_PORT_FINE || !is_reported(signs, QDB_PORT_UNKNOWN));
}

QdbPortVerdict
qdb_judge_port(QdbPortWatch *watch, const QdbPortSigns *signs)
{
	bool		unreached = nobody_reaches(watch, signs);
	bool		lost = unreached && is_reported(signs, QDB_PORT_LOST);

	if (!lost || !signs->reaches_another)
		watch->lost_since_us = 0;
	else if (watch->lost_since_us == 0)
		watch->lost_since_us = signs->now_us;

	/* If no member listens at its address, all clients are meant to be local. */
	if ((signs->closed && signs->reaches_another) || ((signs->closed || unreached) && signs->restart_opens))
		watch->verdict = QDB_PORT_UNREACHABLE;
	else if (watch->lost_since_us != 0 && signs->now_us - watch->lost_since_us >= signs->patience_us)
		watch->verdict = QDB_PORT_UNREACHABLE;
	else if (lost || (unreached && signs->reaches_another))
		watch->verdict = QDB_PORT_DOUBTFUL;
	else
		watch->verdict = QDB_PORT_FINE;
	return watch->verdict;
}

/* Is there a primary, and no operation that a restart or a switchover could disturb? */
static bool
is_calm(const QdbState *state)
{
	const QdbGrant *grant = qdb_current_grant(state);

	return grant != NULL && grant->opened && !state->seat_released && state->settings.auto_failover &&
		!state->change_open && state->move.target == 0 && !state->swap.active &&
		state->upgrade.phase == QDB_UPGRADE_IDLE;
}

bool
qdb_port_moves_primary(const QdbState *state, const QdbLeaderView *view, const bool *reached, bool quorum_has_all)
{
	QdbLeaderView better = *view;

	for (size_t i = 0; i < view->npeers && i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerView *peer = &view->peers[i];

		better.peers[i].able = peer->able && !qdb_has_reservation(peer) && peer->streaming && reached[i];
	}
	return is_calm(state) && qdb_health_gives_up(state, &better, quorum_has_all);
}

/* Do commits go on without this node?  Also true if the cluster can never spare a voter. */
static bool
can_be_spared(const QdbState *state, const QdbLeaderView *view)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	for (size_t i = 0; i < view->npeers && i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerView *peer = &view->peers[i];

		if (peer->member != view->self && peer->connected && !peer->gone &&
			(peer->streaming || peer->member == qdb_current_grant(state)->holder))
			ids[n++] = peer->member;
	}
	return qdb_is_majority(state, ids, n) || qdb_count_voters(state) < 3;
}

bool
qdb_port_needs_restart(const QdbState *state, const QdbLeaderView *view, QdbPortVerdict verdict, int64_t waited_us)
{
	const QdbPeerView *self = qdb_peer_in(view, view->self);

	if (self == NULL || !is_calm(state) || state->operations.restart.active || qdb_restarting_member(state) != NULL)
		return false;
	if (qdb_current_grant(state)->holder == view->self)
		return verdict == QDB_PORT_UNREACHABLE && waited_us >= (state->nmembers == 1 ? STAGGER_US : PRIMARY_WAIT_US);

	/* After a power failure, all standbys can come to this point at once. */
	return self->streaming && waited_us >= (self - view->peers + 1) * STAGGER_US && can_be_spared(state, view);
}
