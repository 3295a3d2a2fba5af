/*-------------------------------------------------------------------------
 *
 * lease.c
 *		Serve one session after another.
 *
 * At the end of a request that leaves nothing but what the router stores, the backend reports a vacancy.  It keeps that
 * session's state until the next switch, which replaces only what differs.
 *
 * A switch never fails for its session.  If anything is wrong, the backend sends LEAVE and exits, and the session moves
 * to a new backend, which reports the error if there is one.  So a vacant backend sends nothing else.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/share/share.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "storage/ipc.h"
#include "storage/proc.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/memutils.h"

#include "base/router/pool.h"
#include "server/client.h"
#include "server/session/input.h"
#include "server/session/prepared.h"

static const QdbLoginSteps *login_steps = NULL; /* NULL unless the backend is shared */
static bool has_served = false;
static pid_t client_pid;
static int64 began_us = 0;
static bool is_copying = false;
static bool retires;

/* The router's PARTING note is true unless one of these has changed. */
static bool router_has_note = false;
static uint64 settings_version;

/* ---- the end of a lease ---- */

static bool
offer_state(void)
{
	QdbNote		note;

	if (router_has_note && settings_version == qdb_settings_version && !qdb_values_may_have_changed())
		return true;
	MemoryContextSwitchTo(MessageContext);
	note = qdb_make_parting_note();
	if (!note.parting.stays)
		qdb_put_note_aside(&note, false);
	return !note.parting.stays;
}

/* The status of a ReadyForQuery is "idle" in a transaction that an extended query has begun, too. */
bool
qdb_offer_backend(void)
{
	QdbNote		note;

	if (login_steps == NULL || IsTransactionOrTransactionBlock() || qdb_has_pins() || !qdb_is_clean() ||
		qdb_unread_input() || !offer_state())
		return false;
	MemoryContextSwitchTo(MessageContext);
	note.kind = QDB_NOTE_VACANCY;
	note.vacancy.profile = qdb_profile();
	note.vacancy.work_us = Min(qdb_now_us() - began_us, PG_UINT32_MAX);
	note.vacancy.idle_timeout_ms = IdleSessionTimeout;
	note.vacancy.retires = retires = qdb_publish_client_pid(0) || qdb_is_outdated();
	note.vacancy.can_log_in = !has_served && login_steps->can_repeat();
	qdb_put_note_aside(&note, false);
	return true;
}

void
qdb_vacate(void)
{
	qdb_become_vacant();
	if (!retires)
		qdb_finish_answer();
}

/* ---- a vacant backend ---- */

void
qdb_refuse_switch(void)
{
	qdb_end_input();
	qdb_put_note_aside(&(QdbNote) {.kind = QDB_NOTE_LEAVE}, true);
	qdb_discard_output();
	proc_exit(0);
}

/* A client that violates the protocol can make the router forward a request after the end of the lease. */
void
qdb_check_occupied(void)
{
	if (qdb_is_vacant)
		qdb_refuse_switch();
}

/* This can run in quickdie(), which must not allocate memory. */
static void
leave_instead(void)
{
	static const char leave[] = {QDB_NOTE_LEAVE, false, false};

	qdb_end_input();
	(void) qdb_server_methods->putmessage(QDB_NOTE, leave, sizeof(leave));
	qdb_discard_output();
}

/* After a COPY has failed, the client's Sync for it may still get a ReadyForQuery of its own. */
bool
qdb_lease_admits(char type, QdbBytes body)
{
	if (!qdb_is_vacant)
	{
		qdb_is_tainted |= is_copying && type == QDB_MSG_ERROR;
		is_copying = type == QDB_MSG_COPY_IN_RESPONSE || (is_copying && type != QDB_MSG_READY_FOR_QUERY);
		return true;
	}
	if (type == QDB_MSG_CLOSE_COMPLETE)
		return true;
	if ((type == QDB_MSG_ERROR && qdb_error_is_fatal(body)) ||
		(type == QDB_MSG_NOTICE && strcmp(qdb_error_field(body, 'R'), "quickdie") == 0))
		leave_instead();
	else if (type != QDB_MSG_NOTICE && type != QDB_MSG_PARAMETER_STATUS)
		qdb_refuse_switch();
	return false;
}

/* ---- the switch ---- */

void
qdb_begin_lease(const QdbSwitch *change)
{
	QdbNote		note;

	client_pid = (pid_t) change->client_pid;
	(void) qdb_publish_client_pid(client_pid);
	qdb_is_vacant = false;
	qdb_switch_supply(change);
	qdb_begin_receipts(change->lease);
	qdb_begin_answer(change);
	note.kind = QDB_NOTE_LEASE;
	note.lease = change->lease;
	qdb_put_note_aside(&note, false);
}

/* This is the value that RESET returns to. */
static void
adopt_application_name(QdbBytes given)
{
	static char *current = NULL;
	const char *name = (const char *) given.data;

	if (given.length == 0 || (current != NULL && strcmp(current, name) == 0))
		return;
	SetConfigOption("application_name", name, PGC_BACKEND, PGC_S_CLIENT);
	if (current != NULL)
		pfree(current);
	current = MemoryContextStrdup(TopMemoryContext, name);
}

static bool
has_history_of(const QdbSwitch *change)
{
	return !change->has_moved || (qdb_has_history(&change->committed) && qdb_has_history(&change->seen));
}

static void
adopt_session(const QdbSwitch *change)
{
	QdbPlanEffect effect;

	adopt_application_name(change->application_name);
	qdb_adopt_values(change->sequences, change->last_sequence, change->epoch == qdb_route_hello->epoch);
	settings_version = qdb_settings_version;
	effect = qdb_adopt_settings(change->settings);
	ReportChangedGUCOptions();
	qdb_forget_private_plans(effect);
	qdb_adopt_pins(true, change->resend);
	qdb_adopt_seen(change->seen);
	qdb_adopt_commit(change->committed.lsn);
	qdb_watch_lost_values();
	for (QdbReasonKind kind = 0; kind < QDB_NUM_REASONS; kind++)
		qdb_publish_reason(kind, NULL);
}

/* Errors are FATAL here, so invalidations need no transaction to clean up after one. */
static void
take_switch(QdbBytes body)
{
	QdbNote		note;
	const QdbSwitch *change = &note.change;

	qdb_end_input();
	if (!qdb_is_vacant || !qdb_note_decode(body.data, body.length, &note) || note.kind != QDB_NOTE_SWITCH)
		ereport(FATAL, (errcode(ERRCODE_PROTOCOL_VIOLATION), errmsg("invalid control message from router")));
	if (change->kind == QDB_SWITCH_BACK)
	{
		qdb_become_occupied();
		(void) qdb_publish_client_pid(client_pid);
		qdb_is_vacant = false;
		login_steps = NULL;
		return;
	}
	began_us = qdb_now_us();
	qdb_in_router_work = true;
	AcceptInvalidationMessages();
	if (qdb_is_outdated() || (change->kind == QDB_SWITCH_LOGIN && has_served))
		qdb_refuse_switch();
	qdb_switch_address(change);
	router_has_note = change->kind == QDB_SWITCH_SESSION;
	if (change->kind == QDB_SWITCH_LOGIN)
		login_steps->repeat(change);
	else
	{
		qdb_become_occupied();
		if (!qdb_address_is_admitted() || !has_history_of(change))
			qdb_refuse_switch();
		has_served = true;
		adopt_session(change);
		qdb_begin_lease(change);
	}
	qdb_in_router_work = false;
}

/* Called before WELCOME.  Only a login trigger can have left anything, and that would not be the next session's. */
void
qdb_accept_sharing(const QdbLoginSteps *steps)
{
	if (!qdb_router_shares)
		return;
	if (login_steps == NULL)
	{
		if (qdb_has_pins() || !qdb_is_clean() || qdb_has_prepared_statements())
			return;
		login_steps = steps;
		client_pid = (pid_t) qdb_route_hello->client_pid;
		has_served = qdb_route_hello->resumes;
		qdb_expect_turns(take_switch);
		qdb_watch_answers();
	}
	qdb_put_note(NULL, &(QdbNote) {.kind = QDB_NOTE_SHARING});
}
