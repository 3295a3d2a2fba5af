/*-------------------------------------------------------------------------
 *
 * recall.c
 *		Let a session's backend on the primary speak to its router between requests.
 *
 * The backend tells the router which responses of replicas it must check.  It also passes on what reaches only its own
 * process: a recall, pg_cancel_backend() and a reload.  proxy/split/stand_in.c is the other end.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/split/split.h"

#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "server/interrupts.h"
#include "server/signals.h"
#include "tcop/tcopprot.h"

#include "base/router/pool.h"

static QdbChecks checks = QDB_CHECKS_ALL;	/* as the router knows it */
static bool rest_can_wait = false;	/* likewise */
static volatile sig_atomic_t rests = false;
static volatile sig_atomic_t has_reloaded = false;
static volatile int64 canceled_us = 0;
static bool has_passed_cancel = false;
static struct sigaction next_cancel;
static struct sigaction next_reload;

static void
tell_router(QdbRecallEvent event, QdbCommitEnd position)
{
	QdbNote		note = {.kind = QDB_NOTE_RECALL,.recall = {.event = event,.checks = checks,.position = position}};

	note.recall.rest_can_wait = rest_can_wait;
	qdb_put_note_aside(&note, event != QDB_RECALL_RULE);
}

/* Both times are late by a wake-up of this process, so a signal at the very start of a request can go either way. */
static bool
is_canceled(void)
{
	return qdb_request_runs_since() != 0 && canceled_us >= qdb_request_runs_since();
}

/* A request here needs no answer, because the session has nothing on a replica until that request ends. */
void
qdb_pass_on_signals(void)
{
	static const QdbCommitEnd nowhere = {0};

	if (!qdb_router_follows || qdb_phase != QDB_PHASE_SERVING)
		return;

	/* The session may be reading on a replica already.  This can also follow qdb_report_checks() in a request's end. */
	if (rest_can_wait && has_reloaded && !rests && debug_query_string == NULL)
	{
		rest_can_wait = false;
		tell_router(QDB_RECALL_RULE, nowhere);
		(void) pq_flush();
	}
	if (qdb_in_router_work)
		return;
	if (!rests && debug_query_string != NULL)
		qdb_end_exposure();
	if (qdb_is_recalled() && checks != QDB_CHECKS_ALL)
	{
		checks = QDB_CHECKS_ALL;
		tell_router(QDB_RECALL_ASK, nowhere);
	}
	if (rests && is_canceled() && !has_passed_cancel)
		tell_router(QDB_RECALL_CANCELED, nowhere);
	has_passed_cancel = is_canceled();
	if (rests && has_reloaded)
	{
		has_reloaded = false;
		tell_router(QDB_RECALL_RELOADED, nowhere);
	}
}

/* Returns true if the router has to be told. */
static bool
choose_checks(void)
{
	QdbChecks	old = checks;

	qdb_expose_session();
	checks = qdb_is_draining() ? QDB_CHECKS_ALL : qdb_announced_checks();
	if (checks == QDB_CHECKS_ALL)
		qdb_end_exposure();
	return checks != old;
}

/* Called at the end of a request on the primary, before its position is determined.  A block here stays here. */
void
qdb_report_checks(char status, bool needs_rest)
{
	bool		could_wait = rest_can_wait;

	if (!qdb_router_follows)
		return;
	has_reloaded = has_reloaded && ConfigReloadPending;
	if (status != 'I')
	{
		qdb_end_exposure();
		return;
	}
	rest_can_wait = !needs_rest && !has_reloaded;
	if (choose_checks() || rest_can_wait != could_wait)
		tell_router(QDB_RECALL_RULE, (QdbCommitEnd) {0});
}

void
qdb_take_stand_in_note(const QdbStandIn *stand_in, QdbCommitEnd (*get_position) (void))
{
	if (stand_in->purpose != QDB_STAND_IN_CHECK)
		qdb_stand_in(stand_in);
	else if (!qdb_admit_response(stand_in))
		tell_router(QDB_RECALL_REFUSED, (QdbCommitEnd) {0});
	else
	{
		(void) choose_checks();
		tell_router(QDB_RECALL_PASSED, get_position());
	}
	if (stand_in->is_unrepeatable)
		qdb_forbid_stand_in_replay();
	if (stand_in->purpose == QDB_STAND_IN_ANSWER)
	{
		qdb_end_exposure();
		if (qdb_is_draining())
			qdb_wake_coordinator();
	}
}

/* ---- signals ---- */

static void
on_cancel(int signal_number, siginfo_t *info, void *context)
{
	int			saved_errno = errno;

	/* The router may be keeping the REST note.  is_canceled() ignores a time before the request. */
	canceled_us = qdb_now_us();
	if (rests)
		qdb_interrupt_self();
	else
		qdb_pass_signal(&next_cancel, signal_number, info, context);
	errno = saved_errno;
}

static void
on_reload(int signal_number, siginfo_t *info, void *context)
{
	int			saved_errno = errno;

	has_reloaded = true;
	qdb_interrupt_self();
	qdb_pass_signal(&next_reload, signal_number, info, context);
	errno = saved_errno;
}

/* Called before WELCOME. */
void
qdb_accept_recalls(void)
{
	qdb_router_follows = qdb_router_follows && qdb_handle_interrupts(qdb_pass_on_signals);
	if (!qdb_router_follows)
		return;
	qdb_wrap_signal(SIGHUP, on_reload, &next_reload);
	tell_router(QDB_RECALL_RULE, (QdbCommitEnd) {0});
}

/* cancel.c puts the server's own handler back after each of its uses. */
void
qdb_begin_rest(bool has_lost_handler)
{
	if (qdb_router_follows && has_lost_handler)
		qdb_wrap_signal(SIGINT, on_cancel, &next_cancel);
	rests = qdb_router_follows;
}

/* The request that was running on the replica, if any, is the one that comes next. */
void
qdb_end_rest(void)
{
	rests = false;
	if (is_canceled())
		qdb_keep_cancel();
}
