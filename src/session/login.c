/*-------------------------------------------------------------------------
 *
 * login.c
 *		Admit new sessions, and keep them read-only until their node accepts writes.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/htup_details.h"
#include "catalog/pg_authid.h"
#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "utils/guc.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"

#include "session/hooks.h"
#include "base/bootstrap.h"
#include "base/datadir/datadir.h"
#include "base/feature.h"
#include "base/router/pool.h"
#include "base/status.h"
#include "server/hooks.h"
#include "server/walsender.h"

static ClientAuthentication_hook_type prev_client_authentication = NULL;

/* In this transaction the session got its own read-only default back, or chose one. */
static bool settled = false;

/* No statement of this transaction has come yet. */
static bool at_begin = true;

/* The current transaction is that of a client's login. */
static bool logs_in = false;

/*
 * A session that began on a node that was not writable gets its own default back before
 * its first statement once the node is: nothing else can have made the transaction
 * read-only by then.  What aborts undoes it, and the next transaction does it again.
 * The gate is checked again, since the statement may have waited for the end of a fence.
 */
void
qdb_lift_read_only(void)
{
	bool		first = at_begin;

	at_begin = false;
	if (!qdb_forced_read_only || !first || qdb_check_gate() != QDB_GATE_OPEN)
		return;

	/*
	 * PostgreSQL looks for no conflicts of a snapshot that was taken to read
	 * only.  The abort would take back what SET does.
	 */
	if (XactReadOnly && FirstSnapshotSet && IsolationIsSerializable())
	{
		DefaultXactReadOnly = false;
		ereport(ERROR,
				(errcode(ERRCODE_T_R_SERIALIZATION_FAILURE),
				 errmsg("this node became the primary after the session began"),
				 errhint("Retry the transaction.")));
	}
	SetConfigOption("default_transaction_read_only", NULL, PGC_USERSET, PGC_S_SESSION);
	XactReadOnly = DefaultXactReadOnly;
	settled = true;
}

/* Does the session decide for all its transactions whether they write? */
static bool
chooses_access(const VariableSetStmt *set)
{
	ListCell   *cell;

	if (set->is_local || set->name == NULL)
		return false;
	if (strcmp(set->name, "default_transaction_read_only") == 0)
		return true;
	if (strcmp(set->name, "SESSION CHARACTERISTICS") != 0)
		return false;
	foreach(cell, set->args)
		if (strcmp(lfirst_node(DefElem, cell)->defname, "transaction_read_only") == 0)
		return true;
	return false;
}

void
qdb_note_access_choice(Node *parsetree)
{
	if (qdb_forced_read_only && IsA(parsetree, VariableSetStmt) && chooses_access((VariableSetStmt *) parsetree))
		settled = true;
}

/* At the end of each transaction. */
void
qdb_settle_read_only(bool committed)
{
	if (settled && committed)
		qdb_forced_read_only = false;
	settled = false;
	at_begin = true;
}

/* Before each commit. */
void
qdb_note_login_commit(void)
{
	if (!logs_in)
		return;
	logs_in = false;
	qdb_watch_catalog();
}

static bool
is_superuser_name(const char *name)
{
	HeapTuple	tuple = SearchSysCache1(AUTHNAME, CStringGetDatum(name));
	bool		super = false;

	if (HeapTupleIsValid(tuple))
	{
		super = ((Form_pg_authid) GETSTRUCT(tuple))->rolsuper;
		ReleaseSysCache(tuple);
	}
	return super;
}

/*
 * New sessions.  A closed node refuses all but superusers, as a server that
 * starts up would: libpq then tries its next host.  A fenced one reports
 * itself read-only, so that target_session_attrs=read-write passes it by.
 * Source "session" wins over every configured value and leaves the reset value
 * alone, which qdb_lift_read_only() returns to.  The session has no user yet whose
 * setting it could be.
 */
static void
client_authentication(Port *port, int status)
{
	QdbGate		gate;

	if (prev_client_authentication)
		prev_client_authentication(port, status);
	if (status == STATUS_OK && qdb_shared != NULL && !am_walsender)
		qdb_wait_for_election();
	if (status == STATUS_OK && qdb_shared != NULL && qdb_shared->closing)
		ereport(FATAL,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("this node is restarting as a standby"),
				 errhint("%s", qdb_primary_hint())));
	if (status != STATUS_OK)
		return;
	logs_in = !qdb_login_repeats;
	qdb_call_features(after_login, port);
	if (am_walsender)
	{
		qdb_require_walsnd_entry();
		return;
	}
	if (qdb_is_bootstrapping() && !is_superuser_name(port->user_name))
		qdb_refuse_bootstrapping(FATAL);
	qdb_await_locales();
	gate = qdb_check_gate();
	if (gate == QDB_GATE_CLOSED && !is_superuser_name(port->user_name))
		ereport(FATAL,
				(errcode(ERRCODE_CANNOT_CONNECT_NOW),
				 errmsg("the new primary is not yet accepting queries"),
				 errhint("%s", qdb_primary_hint())));
	if (gate != QDB_GATE_INERT && gate != QDB_GATE_OPEN)
	{
		(void) set_config_option_ext("default_transaction_read_only", "on", PGC_USERSET, PGC_S_SESSION,
									 BOOTSTRAP_SUPERUSERID, GUC_ACTION_SET, true, 0, false);
		qdb_forced_read_only = true;
	}
}

void
qdb_watch_logins(void)
{
	qdb_wrap_login(QDB_LAYER_SESSION, client_authentication, &prev_client_authentication);
}
