/*-------------------------------------------------------------------------
 *
 * dissolve.c
 *		Turn a cluster into a primary with ordinary standbys.
 *
 * quantadb_dissolve() makes the primary's commits wait for a former member
 * when no other voter is left (core/wal/standby_wait.h).  Each standby then calls
 * quantadb_leave() with a connection string, which it tries before it gives up
 * its vote.  The primary leaves last.  Every step is an ordinary membership
 * change, so a failure between two of them leaves a working cluster.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <libpq-fe.h>
#include <locale.h>
#include <wctype.h>

#include "access/xlog.h"
#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "storage/latch.h"
#include "utils/tuplestore.h"
#include "utils/wait_event.h"

#include "api/sql.h"
#include "base/former_slots.h"
#include "base/standby_wait.h"
#include "core/wal/standby_wait.h"
#include "server/wait_event.h"

#define ANSWER_US			(30 * INT64CONST(1000000))
#define REMOVE_TIMEOUT_MS	30000
#define SLOT_CHARACTERS		"abcdefghijklmnopqrstuvwxyz0123456789_"

PG_FUNCTION_INFO_V1(qdb_sql_dissolve);
PG_FUNCTION_INFO_V1(qdb_sql_leave_as_standby);

/* PostgreSQL would change any other character of an application_name. */
static char *
standby_name(const char *node)
{
	char	   *name = pstrdup(node);

	for (char *c = name; *c != '\0'; c++)
	{
		if ((unsigned char) *c < ' ' || (unsigned char) *c > '~')
			*c = '_';
	}
	return name;
}

/* Patroni drops a member's slot unless it has the name that Patroni derives from the member's. */
static char *
slot_name(const char *node)
{
	locale_t	unicode = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t) 0);
	char		name[NAMEDATALEN] = "";

	for (const unsigned char *p = (const unsigned char *) node; *p != '\0'; p += pg_utf_mblen(p))
	{
		unsigned int c = utf8_to_unicode(p);
		size_t		length = strlen(name);

		if (c < 128)
			c = pg_ascii_tolower(c);
		else if (unicode != (locale_t) 0)
			c = towlower_l(c, unicode);
		if (c == '-' || c == '.')
			c = '_';
		snprintf(name + length, sizeof(name) - length, c < 128 && strchr(SLOT_CHARACTERS, c) != NULL ? "%c" : "u%04u", c);
	}
	if (unicode != (locale_t) 0)
		freelocale(unicode);
	return pstrdup(name);
}

static void
append_option(StringInfo conninfo, const char *keyword, const char *value)
{
	const char *quote = value[0] == '\0' || strpbrk(value, " \t\n\r\f\v'\\") != NULL ? "'" : "";

	appendStringInfo(conninfo, "%s%s=%s", conninfo->len > 0 ? " " : "", keyword, quote);
	for (; *value != '\0'; value++)
	{
		if (*value == '\'' || *value == '\\')
			appendStringInfoChar(conninfo, '\\');
		appendStringInfoChar(conninfo, *value);
	}
	appendStringInfoString(conninfo, quote);
}

/* Returns the connection string or URI as keywords, with defaults for host and port if host is not NULL. */
static StringInfo
complete_conninfo(const char *given, const char *host)
{
	StringInfo	conninfo = makeStringInfo();
	char	   *error = NULL;
	PQconninfoOption *options = PQconninfoParse(given, &error);

	if (options == NULL)
	{
		char	   *message = pchomp(error != NULL ? error : "out of memory");

		PQfreemem(error);
		ereport(ERROR,
				(errcode(ERRCODE_SYNTAX_ERROR),
				 errmsg("invalid connection string: %s", message),
				 errhint("Write it as in \"primary_conninfo\", for example 'user=replicator'.")));
	}
	for (const PQconninfoOption *option = options; option->keyword != NULL; option++)
	{
		const char *value = option->val;

		if (value == NULL && host != NULL && strcmp(option->keyword, "host") == 0)
			value = host;
		if (value == NULL && host != NULL && strcmp(option->keyword, "port") == 0)
			value = psprintf("%d", PostPortNumber);
		if (value != NULL && strcmp(option->keyword, "application_name") != 0)
			append_option(conninfo, option->keyword, value);
	}
	PQconninfoFree(options);
	return conninfo;
}

/* ---- on the primary ---- */

static bool
is_data_standby(const QdbMember *member)
{
	return member->id != qdb_shared->identity.member && !member->witness && !member->router;
}

static bool
is_synchronous(const QdbState *state)
{
	return (qdb_count_voters(state) > 1 || qdb_depends_on_learner(state)) && !state->settings.async;
}

/* The standbys leave one by one, and the wait that takes over is for only one of them (I21). */
static void
require_one_standby(const QdbState *state)
{
	if (is_synchronous(state) && qdb_count_voters(state) > 3)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot dissolve a cluster whose commits wait for %u standbys", qdb_count_voters(state) / 2),
				 errdetail("While the standbys leave, and afterwards, commits would wait for only one."),
				 errhint("If that is acceptable, first reduce the voters to three with quantadb_set_role() or quantadb_remove().")));
}

/* Names are only added, so that a repeated call does not forget the standbys that have left. */
static QdbStandbyWait *
plan_wait(const QdbState *state)
{
	QdbStandbyWait *wait = qdb_copy_standby_wait();

	if (wait->names[0] == '\0' && !is_synchronous(state))
		return wait;
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		if (is_data_standby(&state->members[i]))
			qdb_list_standby(wait, standby_name(state->members[i].name));
	}
	wait->fewest_voters = qdb_count_voters(state);
	wait->dissolving = true;
	return wait;
}

static void
put_step(FunctionCallInfo fcinfo, const char *node, const char *statement)
{
	int64		earlier = tuplestore_tuple_count(((ReturnSetInfo *) fcinfo->resultinfo)->setResult);

	QDB_PUT_ROW(fcinfo, QDB_INT4(earlier + 1), QDB_STRING(node), QDB_LOCAL(statement));
}

static void
put_steps(FunctionCallInfo fcinfo, const QdbState *state, const char *conninfo)
{
	const char *self = qdb_shared->identity.name;

	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->witness || member->router)
			put_step(fcinfo, self, psprintf("SELECT quantadb_remove(%s);",
											quote_literal_cstr(TextDatumGetCString(qdb_text_datum(member->name)))));
	}
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (is_data_standby(member))
			put_step(fcinfo, member->name, psprintf("SELECT quantadb_leave(%s, %s);", quote_literal_cstr(conninfo),
													quote_literal_cstr(slot_name(member->name))));
	}
	put_step(fcinfo, self, "SELECT quantadb_leave();");
}

static void
require_alter_system(const char *function)
{
	if (!qdb_may_alter_system())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("%s must change settings, but \"allow_alter_system\" is off", function),
				 errhint("Turn on \"allow_alter_system\" on all members and reload the configuration.")));
}

Datum
qdb_sql_dissolve(PG_FUNCTION_ARGS)
{
	QdbStandbyWait *wait;
	QdbState   *state;
	bool		dry_run;

	qdb_require_arguments(fcinfo, 2);
	dry_run = PG_GETARG_BOOL(1);
	if (!dry_run)
		qdb_refuse_in_block("quantadb_dissolve()");
	qdb_check_leave();
	require_alter_system("dissolving a cluster");
	if (RecoveryInProgress() || !qdb_may_write())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot dissolve the cluster: this node is not the primary"),
				 errhint("%s", qdb_primary_hint())));
	InitMaterializedSRF(fcinfo, 0);
	state = qdb_copy_state();
	require_one_standby(state);
	wait = plan_wait(state);
	put_steps(fcinfo, state,
			  complete_conninfo(text_to_cstring(PG_GETARG_TEXT_PP(0)), qdb_advertise_host)->data);
	if (!dry_run)
	{
		qdb_record_dissolution();
		qdb_enable_former_slots();
	}
	if (!dry_run && !qdb_standby_wait_store(wait))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("could not write the list of synchronous standbys to disk"),
				 errhint("See the server log for details.")));
	if (wait->names[0] != '\0')
		ereport(NOTICE,
				(errmsg("commits keep waiting for one standby"),
				 errdetail("When this node leaves, it sets \"synchronous_standby_names\" to ANY 1 (%s).", wait->names)));
	else
		ereport(NOTICE, (errmsg("commits will not wait for any standby")));
	return (Datum) 0;
}

/* ---- on a standby ---- */

static void
await_answer(PGconn *primary, int64 deadline)
{
	while (PQconsumeInput(primary) && PQisBusy(primary))
	{
		if (qdb_now_us() > deadline)
			ereport(ERROR,
					(errcode(ERRCODE_CONNECTION_FAILURE),
					 errmsg("cannot leave the cluster: timed out waiting for the primary")));
		(void) WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_SOCKET_READABLE | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
								 PQsocket(primary), 1000, qdb_wait_event(QDB_WAIT_MEMBERSHIP));
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

/* Returns the first value of the answer, or NULL if the command failed with the tolerated SQLSTATE. */
static char *
ask_primary(PGconn *primary, const char *command, const char *tolerated)
{
	int64		deadline = qdb_now_us() + ANSWER_US;
	char	   *value = NULL;
	char	   *error = NULL;
	bool		tolerable = false;

	for (bool sent = PQsendQuery(primary, command); sent;)
	{
		PGresult   *result;
		const char *sqlstate;

		await_answer(primary, deadline);
		result = PQgetResult(primary);
		if (result == NULL)
			break;
		sqlstate = PQresultErrorField(result, PG_DIAG_SQLSTATE);
		if (PQresultStatus(result) == PGRES_TUPLES_OK && PQntuples(result) == 1)
			value = pstrdup(PQgetvalue(result, 0, 0));
		else if (PQresultStatus(result) == PGRES_FATAL_ERROR)
			error = pchomp(PQresultErrorMessage(result));
		tolerable |= sqlstate != NULL && tolerated != NULL && strcmp(sqlstate, tolerated) == 0;
		PQclear(result);
	}
	if (tolerable)
		return NULL;
	if (error != NULL || value == NULL)
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("cannot leave the cluster: command %s failed on the primary", command),
				 errdetail_internal("%s", error != NULL ? error : pchomp(PQerrorMessage(primary)))));
	return value;
}

/* Without this check, the last standby to leave would make commits asynchronous. */
static void
require_wait(PGconn *primary)
{
	const char *names;

	if (qdb_shared->removed || !is_synchronous(qdb_copy_state()))
		return;
	names = ask_primary(primary, "SHOW " QDB_AWAITED_STANDBYS, "42704");
	if (names == NULL || !qdb_standby_is_listed(names, standby_name(qdb_shared->identity.name)))
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot leave the cluster: the primary is not dissolving it"),
				 errhint("Call quantadb_dissolve() on the current primary. To keep the cluster, call quantadb_remove() for this node first.")));
}

static void
prepare_primary(PGconn *primary, const char *slot)
{
	if (PQstatus(primary) != CONNECTION_OK)
		ereport(ERROR,
				(errcode(ERRCODE_CONNECTION_FAILURE),
				 errmsg("cannot leave the cluster: could not open a replication connection to the primary"),
				 errdetail_internal("%s", pchomp(PQerrorMessage(primary))),
				 errhint("The user needs the REPLICATION attribute, and an entry for \"replication\" in the primary's pg_hba.conf.")));
	if (strcmp(ask_primary(primary, "IDENTIFY_SYSTEM", NULL), psprintf(UINT64_FORMAT, GetSystemIdentifier())) != 0 ||
		strcmp(ask_primary(primary, "SHOW in_hot_standby", NULL), "off") != 0)
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("cannot leave the cluster: the connection string does not lead to its primary"),
				 errhint("Call quantadb_dissolve() on the current primary, and use the statements that it returns.")));
	require_wait(primary);

	/* A removed member finds the slot of its own interrupted call. */
	if (ask_primary(primary, psprintf("CREATE_REPLICATION_SLOT \"%s\" PHYSICAL (RESERVE_WAL)", slot), "42710") == NULL &&
		!qdb_shared->removed)
		ereport(ERROR,
				(errcode(ERRCODE_DUPLICATE_OBJECT),
				 errmsg("cannot leave the cluster: replication slot \"%s\" already exists on the primary", slot),
				 errhint("Choose another name, or drop the slot if nothing uses it.")));
}

static void
connect_and_prepare(const char *conninfo, const char *slot)
{
	const char *keywords[] = {"connect_timeout", "dbname", "replication", "dbname", NULL};
	const char *values[] = {"10", conninfo, "true", "replication", NULL};
	PGconn	   *primary = PQconnectdbParams(keywords, values, 1);

	PG_TRY();
	{
		prepare_primary(primary, slot);
	}
	PG_FINALLY();
	{
		PQfinish(primary);
	}
	PG_END_TRY();
}

static void
remove_self(void)
{
	QdbRequest *request = palloc0(sizeof(QdbRequest));
	int64		deadline;

	request->kind = QDB_REQ_REMOVE;
	strlcpy(request->args.member.node, qdb_shared->identity.name, sizeof(request->args.member.node));
	qdb_run_request(request, REMOVE_TIMEOUT_MS, "remove the node");
	deadline = qdb_now_us() + ANSWER_US;
	while (!qdb_shared->removed)
	{
		if (qdb_now_us() > deadline)
			ereport(ERROR,
					(errcode(ERRCODE_CANNOT_CONNECT_NOW),
					 errmsg("timed out waiting for this node to apply its removal"),
					 errhint("Repeat the call.")));
		qdb_nap(10, qdb_wait_event(QDB_WAIT_MEMBERSHIP));
	}
}

Datum
qdb_sql_leave_as_standby(PG_FUNCTION_ARGS)
{
	StringInfo	conninfo;
	char	   *slot;

	qdb_refuse_in_block("quantadb_leave()");
	qdb_require_arguments(fcinfo, 2);
	qdb_check_leave();
	require_alter_system("quantadb_leave()");
	if (!RecoveryInProgress())
		ereport(ERROR,
				(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
				 errmsg("the primary cannot leave the cluster as a standby"),
				 errhint("Call quantadb_dissolve() here, and follow the steps that it returns.")));
	slot = text_to_cstring(PG_GETARG_TEXT_PP(1));
	if (slot[0] == '\0' || strlen(slot) >= NAMEDATALEN || slot[strspn(slot, SLOT_CHARACTERS)] != '\0')
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_NAME),
				 errmsg("invalid replication slot name: \"%s\"", slot),
				 errhint("Use 1 to %d lower case letters, digits and underscores.", NAMEDATALEN - 1)));
	conninfo = complete_conninfo(text_to_cstring(PG_GETARG_TEXT_PP(0)), NULL);
	append_option(conninfo, "application_name", standby_name(qdb_shared->identity.name));
	if (strchr(conninfo->data, '\n') != NULL)
		ereport(ERROR,
				(errcode(ERRCODE_INVALID_PARAMETER_VALUE),
				 errmsg("a value in the connection string contains a newline")));
	connect_and_prepare(conninfo->data, slot);
	if (!qdb_shared->removed)
		remove_self();
	qdb_leave_as_standby(conninfo->data, slot);
	PG_RETURN_VOID();
}
