/*-------------------------------------------------------------------------
 *
 * winner.c
 *		Choose the winner of an open election, and explain the choice.
 *
 *-------------------------------------------------------------------------
 */
#include "core/election/scene.h"

#include <string.h>

#include "core/election/estimate.h"
#include "core/election/progress.h"
#include "core/rules.h"
#include "core/sleep/history.h"

#define WAIT_FOR_REPORTS_US		100000
#define WAIT_FOR_WANTED_MS		1000
#define WAIT_FOR_SLEEPER_MS		5000

/*
 * The member won the previous election, but never accepted writes.  A restart excuses that only once, because a winner
 * that is promoted and then reaches no quorum always restarts.
 */
static bool
failed_to_open(const Scene *scene, const QdbReport *report)
{
	const QdbState *state = scene->state;
	const QdbGrant *last = state->ngrants > 0 ? &state->grants[state->ngrants - 1] : NULL;
	const QdbGrant *before = state->ngrants > 1 ? &state->grants[state->ngrants - 2] : NULL;

	if (last == NULL || last->opened || state->seat_released || last->holder != report->member)
		return false;
	return last->boot == report->boot ||
		QDB_KEEPS(QDB_RULE_TWICE_UNOPENED, before != NULL && !before->opened && before->holder == report->member);
}

static bool
is_drained(const Scene *scene, uint64_t id)
{
	const QdbMember *member = qdb_member_by_id(scene->state, id);

	return member != NULL && member->drained_us != 0;
}

/* May it take the seat now?  In the boot that reported, or it must report again. */
static bool
is_fit(const Scene *scene, uint64_t member)
{
	const QdbPeerView *peer = qdb_peer_in(scene->view, member);
	const QdbReport *report = qdb_report_of(scene->state, member);

	return peer != NULL && report != NULL && peer->able && is_connected(scene, member) &&
		peer->boot == report->boot && !peer->wal_damaged &&
		!(scene->best_only && (failed_to_open(scene, report) || qdb_has_reservation(peer))) &&
		!(scene->best_only && scene->spares_drained && is_drained(scene, member)) &&
		(QDB_KEEPS(QDB_RULE_DRAINED_LAST, true) || !is_drained(scene, member));
}

/* Otherwise, a drained node is better than one that has a fault or is far behind. */
static bool
has_undrained_choice(const Scene *scene)
{
	for (uint32_t i = 0; i < scene->state->nreports; i++)
	{
		const QdbReport *report = &scene->state->reports[i];
		const QdbPeerView *peer = qdb_peer_in(scene->view, report->member);

		if (qdb_may_hold_seat(scene->state, report->member) && !is_drained(scene, report->member) &&
			is_fit(scene, report->member) && qdb_can_spare_drained(peer->replayed, report->end_lsn))
			return true;
	}
	return false;
}

/* A fit voter that has replayed more; NULL if there is none. */
static const QdbReport *
find_faster(const Scene *scene, const QdbReport *report)
{
	for (uint32_t i = 0; i < scene->state->nreports; i++)
	{
		const QdbReport *rival = &scene->state->reports[i];

		if (qdb_may_hold_seat(scene->state, rival->member) && is_fit(scene, rival->member) &&
			qdb_is_outpaced(scene->state, scene->view, report, rival))
			return rival;
	}
	return NULL;
}

static bool
is_eligible(uint64_t member, void *arg)
{
	const Scene *scene = arg;

	return is_fit(scene, member) &&
		!(scene->best_only && find_faster(scene, qdb_report_of(scene->state, member)) != NULL);
}

static bool
may_win(uint64_t member, void *arg)
{
	const Scene *scene = arg;
	const QdbReport *report = qdb_report_of(scene->state, member);

	return is_eligible(member, arg) &&
		(qdb_is_forced(scene->state, member) ||
		 (!qdb_lacks_known_commit(scene->state, scene->view, report) &&
		  !qdb_depends_on_lost_floor(scene->state, scene->view, report)));
}

/* A new leader can have a voter's report from the log before it has a heartbeat (I30). */
static bool
is_heartbeat_due(const Scene *scene)
{
	for (uint32_t i = 0; i < scene->state->nreports; i++)
	{
		const QdbPeerView *peer = qdb_peer_in(scene->view, scene->state->reports[i].member);

		if (peer != NULL && peer->connected && peer->untold)
			return true;
	}
	return false;
}

static void add_reason(QdbAction *action, const char *format,...) __attribute__((format(printf, 2, 3)));

static void
add_reason(QdbAction *action, const char *format,...)
{
	size_t		used = strlen(action->reason);
	va_list		args;

	va_start(args, format);
	vsnprintf(action->reason + used, sizeof(action->reason) - used, format, args);
	va_end(args);
}

/* What async may have lost, in numbers: the holder went on after it was last heard. */
static void
tell_async_loss(const Scene *scene, QdbAction *action)
{
	uint64_t	lag = lag_behind_holder(scene, action->grant.fork);

	if (!qdb_is_async(scene->state) || scene->state->seat_released ||
		(scene->holder != NULL && scene->holder->member == action->member))
		return;
	if (lag == UINT64_MAX)
		add_reason(action, "; durability is async and the former primary was never reached, so the loss is unknown");
	else
		add_reason(action, "; durability is async: %llu bytes of WAL on %s may be lost, plus its writes of the last %lld ms",
				   (unsigned long long) lag, name_of(scene, scene->holder->member),
				   (long long) ((scene->view->now_us - scene->holder->heard_us) / 1000));
}

/* "n2 was chosen: ...", and who has as much but cannot; the rest is said by the state. */
static void
explain_seat(const Scene *scene, QdbAction *action)
{
	const QdbState *state = scene->state;
	char		loss[QDB_REASON_SIZE];

	set_reason(action, "%s was chosen: ", name_of(scene, action->member));
	qdb_tell_loss(state, &action->grant, loss, sizeof(loss));
	if (qdb_is_forced(state, action->member))
		add_reason(action, "forced promotion; %s", loss[0] != '\0' ? loss : "no WAL is discarded");
	else
		add_reason(action, "%s, up to %X/%X", state->move.target == action->member ?
				   "it is the switchover target and has all WAL" :
				   "it has the most WAL of a majority",
				   (unsigned) (action->grant.fork >> 32), (unsigned) action->grant.fork);
	tell_async_loss(scene, action);
	for (uint32_t i = 0; i < state->nreports; i++)
	{
		const QdbPeerView *peer = qdb_peer_in(scene->view, state->reports[i].member);

		if (peer != NULL && peer->why_not != NULL && peer->why_not[0] != '\0' &&
			(!peer->able || qdb_has_reservation(peer)))
			add_reason(action, peer->member == action->member ? "; warning for %s: %s" : "; %s is not eligible: %s",
					   name_of(scene, peer->member), peer->why_not);
	}
}

/* Can it hand its WAL over: here, in the boot that reported? */
static bool
can_donate(const Scene *scene, const QdbReport *report)
{
	const QdbPeerView *peer = qdb_peer_in(scene->view, report->member);

	return peer != NULL && is_connected(scene, report->member) && peer->boot == report->boot;
}

/*
 * Who has the most WAL cannot take the seat: the best of those that can, and whose log
 * is a prefix of it, shall have that WAL.  False: that does not help (any more).
 */
static bool
donate(const Scene *scene, QdbAction *action)
{
	const QdbState *state = scene->state;
	const QdbReport *donor = qdb_greatest_report(state, scene->view);
	const QdbReport *taker = NULL;

	if (donor == NULL || !can_donate(scene, donor) ||
		has_passed(scene, scene->view->epoch_seen_us, state->settings.open_ms / 2))
		return false;
	for (uint32_t i = 0; i < state->nreports; i++)
	{
		const QdbReport *r = &state->reports[i];

		if (r->member != donor->member && qdb_may_hold_seat(state, r->member) &&
			is_eligible(r->member, (void *) scene) && qdb_report_is_prefix(state, r, donor) &&
			(taker == NULL || qdb_report_compare(r, taker) > 0))
			taker = r;
	}
	if (taker == NULL || qdb_report_compare(taker, donor) == 0)
		return false;
	if (state->donation.epoch == state->epoch && state->donation.donor == donor->member &&
		state->donation.taker == taker->member)
		return true;			/* under way: it reports again */
	action->kind = QDB_ACT_DONATE;
	action->member = taker->member;
	action->donor = donor->member;
	action->epoch = state->epoch;
	set_reason(action, "%s fetches missing WAL from %s, which %s",
			   name_of(scene, taker->member), name_of(scene, donor->member),
			   is_drained(scene, donor->member) ? "is drained" :
			   qdb_may_hold_seat(state, donor->member) && is_fit(scene, donor->member) ?
			   "is behind in replay" : "cannot become the primary");
	return true;
}

static bool
majority_has_reported(const QdbState *state)
{
	uint64_t	ids[QDB_MAX_MEMBERS] = {0};

	for (uint32_t i = 0; i < state->nreports; i++)
		ids[i] = state->reports[i].member;
	return qdb_is_majority(state, ids, state->nreports);
}

/* A heartbeat says either that the member can become primary, or why it cannot. */
static bool
eligibility_is_unknown(const Scene *scene, uint64_t member)
{
	const QdbPeerView *peer = qdb_peer_in(scene->view, member);

	return peer != NULL && !peer->able && (peer->why_not == NULL || peer->why_not[0] == '\0');
}

/*
 * The member that was asked for gets a moment to report, if it may take the seat; so
 * short a moment that the epoch has time left for another one.  A leader that has just
 * restarted, as the old primary of two voters does, also waits for its first heartbeat.
 */
static bool
waits_for_wanted(const Scene *scene)
{
	uint64_t	wanted = scene->state->move.target;
	uint32_t	half_ms = scene->state->settings.open_ms / 2;

	return wanted != 0 && qdb_may_hold_seat(scene->state, wanted) && is_connected(scene, wanted) &&
		(qdb_report_of(scene->state, wanted) == NULL || eligibility_is_unknown(scene, wanted)) &&
		!has_passed(scene, scene->view->epoch_seen_us, half_ms < WAIT_FOR_WANTED_MS ? half_ms : WAIT_FOR_WANTED_MS);
}

/*
 * After a sleep, the last primary gets time to report and to become eligible, in case it has only just started.
 * Its first message starts the election, and can arrive before the leader's own connection to it is up.
 */
static bool
waits_for_sleeper(const Scene *scene)
{
	const QdbPeerView *holder = scene->holder;
	uint32_t	half_ms = scene->state->settings.open_ms / 2;
	uint32_t	limit_ms = half_ms < WAIT_FOR_SLEEPER_MS ? half_ms : WAIT_FOR_SLEEPER_MS;

	return holder != NULL && qdb_may_hold_seat(scene->state, holder->member) &&
		(is_connected(scene, holder->member) || holder->heard_us != 0) && !holder->gone &&
		!is_fit(scene, holder->member) && !has_passed(scene, scene->view->epoch_seen_us, limit_ms) &&
		qdb_slept_in(scene->state, scene->state->epoch - 1);
}

static bool
is_last_holder(const Scene *scene, uint64_t member)
{
	return scene->holder != NULL && scene->holder->member == member;
}

/*
 * Under async the last holder leads Raft again and has not read its own WAL to the end yet:
 * nobody knows what another primary would lose.
 */
static bool
may_still_have_more(const Scene *scene, uint64_t winner)
{
	return is_last_holder(scene, scene->view->self) && winner != scene->view->self &&
		loses_too_much(scene, UINT64_MAX) && qdb_report_of(scene->state, scene->view->self) == NULL;
}

/*
 * Who failed to open its last seat, is behind in replay or is drained, stands back: another takes its WAL, or has
 * as much.  Where nobody can, it gets its next chance.
 */
bool
qdb_rule_seat(Scene *scene, QdbAction *action)
{
	const QdbState *state = scene->state;
	const QdbLeaderView *view = scene->view;
	const QdbReport *greatest = qdb_greatest_report(state, view);
	char		why[QDB_REASON_SIZE];
	bool		found;

	if (scene->grant != NULL || waits_for_wanted(scene) || waits_for_sleeper(scene) || is_heartbeat_due(scene))
		return false;
	scene->best_only = true;
	scene->spares_drained = QDB_KEEPS(QDB_RULE_SPARE_DRAINED, has_undrained_choice(scene));
	found = qdb_choose_seat(state, may_win, scene, &action->grant, why, sizeof(why));
	if (greatest != NULL && (!found || (!qdb_is_forced(state, action->grant.holder) &&
										qdb_report_compare(qdb_report_of(state, action->grant.holder), greatest) < 0)))
	{
		if (majority_has_reported(state) && donate(scene, action))
			return true;

		/* Under async, the WAL that could not be fetched can have acknowledged commits. */
		if (qdb_is_async(state) && is_drained(scene, greatest->member))
			found = false;
	}
	scene->best_only = false;
	if (!found && !qdb_choose_seat(state, may_win, scene, &action->grant, why, sizeof(why)))
		return majority_has_reported(state) && donate(scene, action);

	if (may_still_have_more(scene, action->grant.holder))
	{
		memset(&action->grant, 0, sizeof(action->grant));
		return false;
	}
	if (!is_last_holder(scene, action->grant.holder) &&
		loses_too_much(scene, lag_behind_holder(scene, action->grant.fork)))
	{
		action->held_back = lag_behind_holder(scene, action->grant.fork);
		memset(&action->grant, 0, sizeof(action->grant));
		return false;
	}

	/* A report more may name a node with more WAL: worth a moment. */
	if (is_report_due(scene) && view->reports_seen_us != 0 &&
		view->now_us - view->reports_seen_us < WAIT_FOR_REPORTS_US)
		return true;
	action->kind = QDB_ACT_SEAT;
	action->member = action->grant.holder;
	action->epoch = action->grant.epoch;
	explain_seat(scene, action);
	return true;
}
