/*-------------------------------------------------------------------------
 *
 * sql.c
 *		SQL functions for links between clusters, their tokens, and their callers (core/link/callers.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/latch.h"
#include "utils/wait_event.h"

#include "api/sql.h"
#include "base/api_token.h"
#include "base/router/shmem.h"
#include "core/link/cluster_link.h"
#include "core/link/link_commands.h"

#define VERIFY_US	INT64CONST(10000000)
#define POLL_MS		10

PG_FUNCTION_INFO_V1(qdb_sql_link_token);
PG_FUNCTION_INFO_V1(qdb_sql_revoke_link_token);
PG_FUNCTION_INFO_V1(qdb_sql_link_tokens);
PG_FUNCTION_INFO_V1(qdb_sql_add_link);
PG_FUNCTION_INFO_V1(qdb_sql_drop_link);
PG_FUNCTION_INFO_V1(qdb_sql_links);
PG_FUNCTION_INFO_V1(qdb_sql_link_callers);
PG_FUNCTION_INFO_V1(qdb_sql_forget_link_caller);

static void
require_links(void)
{
	qdb_require_member();
	if (qdb_development_plaintext)
		ereport(ERROR, (errcode(ERRCODE_FEATURE_NOT_SUPPORTED),
						errmsg("links are not available with quantadb.development_plaintext")));
}

Datum
qdb_sql_link_token(PG_FUNCTION_ARGS)
{
	QdbCmdLinkTokenAdd args = {0};
	QdbCommand	command;
	QdbLinkTokenText token;
	char		text[QDB_TOKEN_TEXT_SIZE];

	qdb_require_superuser("create a link token");
	require_links();
	if (!qdb_new_secret(&token.id, token.secret) || !qdb_hash_secret(token.secret, args.secret_hash) ||
		!pg_strong_random(args.seal_key, sizeof(args.seal_key)))
		ereport(ERROR, (errcode(ERRCODE_INTERNAL_ERROR), errmsg("could not generate a random token")));
	args.id = token.id;
	qdb_set_token_creator(args.creator);
	command = qdb_pack_link_token_add(&args);
	qdb_run_command(&command, "create a link token");
	strlcpy(token.cluster_id, qdb_copy_state()->cluster_id, sizeof(token.cluster_id));
	qdb_link_token_format(&token, text);
	PG_RETURN_TEXT_P(cstring_to_text(text));
}

Datum
qdb_sql_revoke_link_token(PG_FUNCTION_ARGS)
{
	QdbCmdLinkTokenRevoke args;
	QdbCommand	command;

	qdb_require_superuser("revoke a link token");
	qdb_refuse_in_block("quantadb_revoke_link_token()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	args.id = qdb_token_id_argument(PG_GETARG_TEXT_PP(0), QDB_LINK_TOKEN_PREFIX, "quantadb_link_tokens");
	command = qdb_pack_link_token_revoke(&args);
	qdb_run_command(&command, "revoke the link token");
	PG_RETURN_VOID();
}

Datum
qdb_sql_link_tokens(PG_FUNCTION_ARGS)
{
	const QdbState *state;

	qdb_require_monitor("monitor the cluster");
	(void) qdb_begin_set(fcinfo);
	state = qdb_copy_state();
	for (int i = 0; i < QDB_MAX_LINK_TOKENS; i++)
	{
		const QdbLinkToken *token = &state->links.tokens[i];

		if (token->id != 0)
			QDB_PUT_ROW(fcinfo, QDB_LOCAL(psprintf("%016llx", (unsigned long long) token->id)),
						QDB_STRING(token->creator), QDB_TIME(token->created_us));
	}
	return (Datum) 0;
}

static void
read_name(const text *argument, char *name)
{
	if (!qdb_read_word(qdb_utf8_argument(argument), name, QDB_NAME_SIZE) || name[0] == '\0')
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("invalid link name"),
						errhint("A name has between 1 and %d bytes.", QDB_NAME_SIZE - 1)));
}

static void
read_addresses(const text *argument, char *list)
{
	QdbAddress	addresses[QDB_MAX_LINK_ADDRESSES];
	char		why[QDB_REASON_SIZE] = "The list is too long.";
	int			n = qdb_read_link_addresses(text_to_cstring(argument), addresses, why);
	bool		valid = n > 0;

	for (int i = 0; valid && i < n; i++)
		valid = qdb_add_link_address(list, addresses[i].host, addresses[i].port);
	if (!valid)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("invalid address of the other cluster"), errdetail("%s", why),
						errhint("Specify the host and PostgreSQL port of a member, such as 'db1:5432', or a comma-separated list.")));
}

static void
read_token(const text *argument, QdbClusterLink *link)
{
	QdbLinkTokenText token;
	char		why[QDB_REASON_SIZE];

	if (!qdb_read_link_token(text_to_cstring(argument), &token, why))
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("invalid link token"), errdetail("%s", why),
						errhint("Call quantadb_link_token() in the other cluster.")));
	link->token_id = token.id;
	memcpy(link->token_secret, token.secret, sizeof(token.secret));
	strlcpy(link->cluster_id, token.cluster_id, sizeof(link->cluster_id));
}

/* Gives the reasons for which LINK_ADD would be rejected. */
static void
check_link(const QdbState *state, const QdbClusterLink *link, const QdbClusterLink *existing)
{
	const QdbClusterLink *owner = qdb_link_by_port(state, link->port);
	int			nlinks = 0;

	if (existing != NULL && (existing->port != link->port || strcmp(existing->cluster_id, link->cluster_id) != 0))
		ereport(ERROR, (errcode(ERRCODE_DUPLICATE_OBJECT),
						existing->port != link->port ? errmsg("link \"%s\" already exists with port %d", link->name, existing->port) :
						errmsg("link \"%s\" already exists and leads to a different cluster", link->name),
						errhint("Choose another name, or call quantadb_drop_link() first.")));
	if (link->port != 0 && owner != existing)
		ereport(ERROR, (errcode(ERRCODE_DUPLICATE_OBJECT), errmsg("port %d is already used by link \"%s\"", link->port, owner->name)));
	for (int i = 0; i < QDB_MAX_LINKS; i++)
		nlinks += state->links.links[i].port != 0;
	if (existing == NULL && nlinks == QDB_MAX_LINKS)
		ereport(ERROR, (errcode(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED), errmsg("a cluster can have at most %d links", QDB_MAX_LINKS)));
}

/*
 * Waits until this node can use the link, and returns its port, or 0 on failure.  A pending cancel ends
 * the wait, so that the caller can undo.
 */
static int
verify_link(const char *name, QdbLinkStatus *status)
{
	int64		deadline_us = qdb_now_us() + VERIFY_US;

	strlcpy(status->why_not, "The link was dropped concurrently.", sizeof(status->why_not));
	while (!QueryCancelPending && !ProcDiePending && qdb_now_us() < deadline_us)
	{
		QdbState   *state = qdb_copy_state();
		const QdbClusterLink *link = qdb_link_by_name(state, name);
		int			port = link != NULL ? link->port : 0;

		if (link != NULL)
			qdb_read_link_status(state, link - state->links.links, status);
		pfree(state);
		if (port != 0 && (status->failed || status->open))
			return status->failed ? 0 : port;
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
	}
	return 0;
}

static void
drop_link(const char *name)
{
	QdbCmdLinkDrop args = {0};
	QdbCommand	command;

	strlcpy(args.name, name, sizeof(args.name));
	command = qdb_pack_link_drop(&args);
	qdb_run_command(&command, "drop the link");
}

static void
store_link(const QdbClusterLink *link)
{
	QdbCommand	command;

	qdb_link_command(link, &command);
	qdb_run_command(&command, "store the link");
}

/* Only the link's own router can test it, so the link is stored first, and removed again if it does not work. */
Datum
qdb_sql_add_link(PG_FUNCTION_ARGS)
{
	QdbClusterLink link = {0};
	const QdbClusterLink *existing;
	const QdbState *state;
	QdbLinkStatus status;
	int			port;

	qdb_require_superuser("add a link");
	qdb_refuse_in_block("quantadb_add_link()");
	qdb_require_arguments(fcinfo, 3);
	require_links();
	read_name(PG_GETARG_TEXT_PP(0), link.name);
	read_addresses(PG_GETARG_TEXT_PP(1), link.addresses);
	read_token(PG_GETARG_TEXT_PP(2), &link);
	if (!PG_ARGISNULL(3) && (PG_GETARG_INT32(3) < 1 || PG_GETARG_INT32(3) > PG_UINT16_MAX))
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("invalid port number: %d", PG_GETARG_INT32(3))));
	state = qdb_copy_state();
	existing = qdb_link_by_name(state, link.name);
	link.port = !PG_ARGISNULL(3) ? PG_GETARG_INT32(3) : existing != NULL ? existing->port : 0;
	check_link(state, &link, existing);
	store_link(&link);
	if ((port = verify_link(link.name, &status)) != 0)
		PG_RETURN_INT32(port);

	HOLD_CANCEL_INTERRUPTS();
	if (existing != NULL)
		store_link(existing);
	else
		drop_link(link.name);
	RESUME_CANCEL_INTERRUPTS();
	qdb_note_done(NULL);
	CHECK_FOR_INTERRUPTS();
	ereport(ERROR, (errcode(ERRCODE_SQLCLIENT_UNABLE_TO_ESTABLISH_SQLCONNECTION),
					errmsg("could not establish link \"%s\" to %s", link.name, link.addresses), errdetail("%s", status.why_not),
					errhint("Check the address, the token and the local port. Nothing was changed.")));
}

Datum
qdb_sql_drop_link(PG_FUNCTION_ARGS)
{
	char		name[QDB_NAME_SIZE];

	qdb_require_superuser("drop a link");
	qdb_refuse_in_block("quantadb_drop_link()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	read_name(PG_GETARG_TEXT_PP(0), name);
	if (qdb_link_by_name(qdb_copy_state(), name) == NULL)
		ereport(ERROR, (errcode(ERRCODE_UNDEFINED_OBJECT), errmsg("link \"%s\" does not exist", name),
						errhint("The links are listed in the view quantadb_links.")));
	drop_link(name);
	PG_RETURN_VOID();
}

Datum
qdb_sql_links(PG_FUNCTION_ARGS)
{
	const QdbState *state;

	qdb_require_monitor("monitor the cluster");
	(void) qdb_begin_set(fcinfo);
	state = qdb_copy_state();
	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		const QdbClusterLink *link = &state->links.links[i];
		QdbLinkStatus status;

		if (link->port == 0)
			continue;
		qdb_read_link_status(state, i, &status);
		QDB_PUT_ROW(fcinfo, QDB_STRING(link->name), QDB_INT4(link->port),
					QDB_NULL_IF(status.epoch == 0, QDB_STRING(status.cluster_name)),
					QDB_NULL_IF(!status.open, QDB_STRING(status.primary)),
					QDB_NULL_IF(status.epoch == 0, QDB_INT8(status.epoch)),
					QDB_NULL_IF(!status.open, QDB_INT4(status.can_lose)), QDB_INT4(status.sessions),
					QDB_STRING(link->addresses), QDB_TEXT(status.why_not));
	}
	return (Datum) 0;
}

Datum
qdb_sql_link_callers(PG_FUNCTION_ARGS)
{
	const QdbCallers *callers;

	qdb_require_monitor("monitor the cluster");
	(void) qdb_begin_set(fcinfo);
	callers = &qdb_copy_state()->callers;
	for (uint32 i = 0; i < callers->count; i++)
	{
		const QdbCallerEpoch *entry = &callers->entries[i];

		QDB_PUT_ROW(fcinfo, QDB_STRING(entry->cluster_id), QDB_INT8(entry->epoch), QDB_TIME(entry->recorded_us));
	}
	return (Datum) 0;
}

Datum
qdb_sql_forget_link_caller(PG_FUNCTION_ARGS)
{
	QdbCmdCallerForget args = {0};
	QdbCommand	command;
	const char *cluster_id;

	qdb_require_superuser("forget a calling cluster");
	qdb_refuse_in_block("quantadb_forget_link_caller()");
	qdb_require_arguments(fcinfo, 1);
	qdb_require_member();
	cluster_id = text_to_cstring(PG_GETARG_TEXT_PP(0));
	if (qdb_recorded_caller_epoch(&qdb_copy_state()->callers, cluster_id) == 0)
		ereport(ERROR,
				(errcode(ERRCODE_UNDEFINED_OBJECT),
				 errmsg("no epoch is recorded for cluster \"%s\"", cluster_id),
				 errhint("The cluster IDs are listed in the view quantadb_link_callers.")));
	strlcpy(args.cluster_id, cluster_id, sizeof(args.cluster_id));
	command = qdb_pack_caller_forget(&args);
	qdb_run_command(&command, "forget the calling cluster");
	PG_RETURN_VOID();
}
