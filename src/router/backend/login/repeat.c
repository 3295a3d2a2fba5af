/*-------------------------------------------------------------------------
 *
 * repeat.c
 *		Log in further clients with the same startup packet, without a new process.
 *
 * A backend that has served no request is still what a new login would produce, unless it is outdated (share/fitness.c)
 * or the defaults of roles and databases have changed.  So PostgreSQL only has to authenticate the next client, with
 * the rules that the postmaster had loaded and the current catalogs.  That client then gets the messages of the first
 * login.  A failure ends the process as usual.  The router never brings such a client to a backend that has served a
 * session.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/pg_db_role_setting.h"
#include "common/hashfn.h"
#include "libpq/auth.h"
#include "libpq/crypt.h"
#include "libpq/pqformat.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "storage/sinval.h"
#include "tcop/dest.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/snapmgr.h"

#include "base/router/pool.h"
#include "server/client.h"

/* The messages between AuthenticationOk and the first ReadyForQuery. */
static StringInfoData greeting;
static bool is_recording = false;
static bool is_repeatable = false;
static bool is_examined = false;

/* A change of pg_db_role_setting counts as an invalidation, but has no callback. */
static uint64 known_invalidations;
static uint64 known_defaults;

void
qdb_begin_greeting(void)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	initStringInfo(&greeting);
	MemoryContextSwitchTo(context);
	known_invalidations = SharedInvalidMessageCounter;
	is_recording = is_repeatable = true;
}

/* A warning need not be true for the next client. */
void
qdb_record_greeting(char type, const char *body, size_t length)
{
	/* A client that is slow to answer must not hold up VACUUM or an index build. */
	if (qdb_login_repeats)
		InvalidateCatalogSnapshot();
	if (!is_recording)
		return;
	if (type == QDB_MSG_PARAMETER_STATUS || type == QDB_MSG_BACKEND_KEY_DATA)
		qdb_append_message(&greeting, type, body, length);
	is_repeatable &= type != QDB_MSG_NOTICE;
	is_recording = type != QDB_MSG_READY_FOR_QUERY;
}

/* Each change adds or removes a row version. */
static uint64
hash_role_defaults(void)
{
	Relation	catalog = table_open(DbRoleSettingRelationId, AccessShareLock);
	SysScanDesc scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	uint64		hash = 0;
	HeapTuple	row;

	while (HeapTupleIsValid(row = systable_getnext(scan)))
		hash += hash_bytes_extended((const uint8 *) &row->t_self, sizeof(row->t_self),
									HeapTupleHeaderGetRawXmin(row->t_data));
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return hash;
}

static bool
may_queue_warning(const Port *port)
{
	const char *detail;
	const char *verifier;

	if (!qdb_warns_of_passwords() || port->hba->auth_method == uaTrust || port->hba->auth_method == uaCert)
		return false;
	return qdb_password_expires() || (verifier = get_role_password(port->user_name, &detail)) == NULL ||
		get_password_type(verifier) == PASSWORD_TYPE_MD5;
}

/* The other methods keep state, or ask another service.  A waiting backend would count toward a connection limit. */
static bool
can_repeat(void)
{
	UserAuth	method = MyProcPort->hba->auth_method;
	MemoryContext context = CurrentMemoryContext;

	if (is_examined)
		return is_repeatable;
	is_examined = true;
	is_repeatable = is_repeatable && !qdb_has_login_triggers() && !qdb_has_connection_limits() &&
		(method == uaTrust || method == uaSCRAM || method == uaMD5 || method == uaPassword || method == uaCert);
	if (!is_repeatable)
		return false;
	StartTransactionCommand();
	qdb_lift_transaction_timeout();
	known_defaults = hash_role_defaults();
	AcceptInvalidationMessages();
	is_repeatable = known_invalidations == SharedInvalidMessageCounter && !may_queue_warning(MyProcPort);
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	return is_repeatable;
}

static bool
has_same_defaults(void)
{
	uint64		invalidations = SharedInvalidMessageCounter;

	if (invalidations != known_invalidations && hash_role_defaults() != known_defaults)
		return false;
	known_invalidations = invalidations;
	return true;
}

static void
log_login(const Port *port)
{
	const char *wanted = GetConfigOption("log_connections", false, false);

	if (wanted[0] != '\0' && strcmp(wanted, "off") != 0)
		ereport(LOG_SERVER_ONLY,
				(errmsg("connection authorized: user=%s database=%s host=%s port=%s", port->user_name,
						port->database_name, port->remote_host, port->remote_port)));
}

/* The router ends the link after authentication_timeout. */
static void
authenticate(Port *port)
{
	const char *identity = qdb_client_identity(port);
	HbaLine    *rule = port->hba;
	const char *found;

	qdb_set_client_identity(port, NULL, rule->auth_method);
	qdb_override_ssl_in_use(port);
	qdb_login_repeats = ClientAuthInProgress = true;
	ClientAuthentication(port);
	qdb_login_repeats = ClientAuthInProgress = false;
	if ((found = qdb_client_identity(port)) != NULL)
		pfree(unconstify(char *, found));
	qdb_set_client_identity(port, identity, rule->auth_method);
	port->hba = rule;
	port->remote_hostname = NULL;
}

static void
send_greeting(void)
{
	for (greeting.cursor = 0; greeting.cursor < greeting.len;)
	{
		char		type = pq_getmsgbyte(&greeting);
		int			length = pq_getmsgint(&greeting, 4) - 4;

		pq_putmessage(type, pq_getmsgbytes(&greeting, length), length);
	}
	qdb_report_settings_again();
	qdb_adopt_pins(false, false);
	ReadyForQuery(DestRemote);
}

/*
 * Until the client is authenticated, it must not keep a database from being dropped.  If its role changes meanwhile,
 * all backends are outdated, and the one that is started for its first request refuses it.
 */
static void
repeat_login(const QdbSwitch *change)
{
	MemoryContext context = CurrentMemoryContext;

	StartTransactionCommand();
	qdb_lift_transaction_timeout();
	if (!is_repeatable || !has_same_defaults() || qdb_is_outdated() || !qdb_rule_is_like_own(false) ||
		!qdb_serves_route())
		qdb_refuse_switch();
	qdb_begin_lease(change);
	qdb_phase = QDB_PHASE_LOGIN;
	authenticate(MyProcPort);
	CommitTransactionCommand();
	MemoryContextSwitchTo(context);
	qdb_become_occupied();
	log_login(MyProcPort);
	send_greeting();
}

const QdbLoginSteps qdb_login_steps = {.can_repeat = can_repeat,.repeat = repeat_login};
