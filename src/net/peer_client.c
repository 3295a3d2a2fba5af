/*-------------------------------------------------------------------------
 *
 * peer_client.c
 *		Find the primary of another cluster, and run queries on it.
 *
 * libpq tries the hosts of a connection string one after another, and ignores connect_timeout when
 * it connects asynchronously, as a server process must.  One host that accepts a connection and
 * never answers would hide the new primary forever.  So each host gets a connection attempt of its
 * own, which starts when the previous one has failed or has taken a second.
 *
 * Process: backends and background workers that may wait.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <poll.h>

#include "mb/pg_wchar.h"
#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "utils/wait_event.h"

#include "base/base.h"
#include "net/peer_client.h"

#define MAX_HOSTS			32
#define HEAD_START_US		INT64CONST(1000000)
#define CONNECT_TIMEOUT_S	10
#define POLL_MS				100

/* The peer's role may have other defaults.  A query must not outlive its client. */
#define SESSION_OPTIONS \
	"-c search_path=pg_catalog -c client_min_messages=error -c synchronous_commit=on " \
	"-c default_transaction_isolation=read\\ committed -c client_connection_check_interval=1s " \
	"-c idle_session_timeout=0 -c tcp_keepalives_idle=10 -c tcp_keepalives_interval=5 -c tcp_keepalives_count=4"

typedef struct Attempt
{
	char	   *conninfo;
	PGconn	   *conn;			/* NULL before the start and after a failure */
	PostgresPollingStatusType status;
} Attempt;

typedef struct Search
{
	Attempt		attempts[MAX_HOSTS];
	int			count;
	int			started;
	char	   *options;
	StringInfoData failures;
} Search;

static const char *const address_keywords[] = {"host", "hostaddr", "port"};

PQconninfoOption *
qdb_parse_conninfo(const char *conninfo)
{
	/* libpq's message would quote a part of the string, perhaps the password. */
	return PQconninfoParse(conninfo, NULL);
}

const char *
qdb_conninfo_value(const PQconninfoOption *options, const char *keyword)
{
	for (; options->keyword != NULL; options++)
	{
		if (strcmp(options->keyword, keyword) == 0)
			return options->val != NULL && options->val[0] != '\0' ? options->val : NULL;
	}
	return NULL;
}

void
qdb_append_conninfo(StringInfo conninfo, const char *keyword, const char *value)
{
	appendStringInfo(conninfo, "%s%s='", conninfo->len > 0 ? " " : "", keyword);
	for (; *value != '\0'; value++)
	{
		if (*value == '\'' || *value == '\\')
			appendStringInfoChar(conninfo, '\\');
		appendStringInfoChar(conninfo, *value);
	}
	appendStringInfoChar(conninfo, '\'');
}

static bool
fail(QdbPeerError *error, int sqlstate, const char *message, const char *detail)
{
	*error = (QdbPeerError)
	{
		sqlstate, pstrdup(message), detail != NULL ? pchomp(detail) : NULL, NULL
	};
	return false;
}

static void
wait_for_sockets(struct pollfd *sockets, int count)
{
	pgstat_report_wait_start(PG_WAIT_EXTENSION);
	(void) poll(sockets, count, POLL_MS);
	pgstat_report_wait_end();
	if (!PostmasterIsAlive())
		proc_exit(1);
	CHECK_FOR_INTERRUPTS();
}

static int
count_items(const char *list)
{
	int			count = 1;

	if (list == NULL)
		return 0;
	for (; *list != '\0'; list++)
		count += *list == ',';
	return count;
}

/* A list of one item, such as a single port, applies to every host. */
static char *
list_item(const char *list, int n)
{
	for (; n > 0 && strchr(list, ',') != NULL; n--)
		list = strchr(list, ',') + 1;
	return pnstrdup(list, strcspn(list, ","));
}

/* Lists that do not match in length are left to libpq, which reports them. */
static int
count_hosts(const PQconninfoOption *options)
{
	int			names = count_items(qdb_conninfo_value(options, "host"));
	int			addresses = count_items(qdb_conninfo_value(options, "hostaddr"));
	int			ports = count_items(qdb_conninfo_value(options, "port"));
	int			count = Max(names, addresses);

	if (count == 0 || count > MAX_HOSTS || (names > 0 && addresses > 0 && names != addresses) ||
		(ports > 1 && ports != count))
		return 1;
	return count;
}

static void
plan_search(Search *search, const char *conninfo, const PQconninfoOption *options)
{
	const char *user_options = qdb_conninfo_value(options, "options");

	search->count = count_hosts(options);

	/* The connection string can choose a role, but the database's owner cannot. */
	search->options = psprintf("-c role=none %s %s", user_options != NULL ? user_options : "", SESSION_OPTIONS);
	initStringInfo(&search->failures);
	for (int i = 0; i < search->count; i++)
	{
		StringInfoData one;

		/* The last value of a keyword counts. */
		initStringInfo(&one);
		appendStringInfoString(&one, conninfo);
		for (int k = 0; k < lengthof(address_keywords) && search->count > 1; k++)
		{
			const char *list = qdb_conninfo_value(options, address_keywords[k]);

			if (list != NULL)
				qdb_append_conninfo(&one, address_keywords[k], list_item(list, i));
		}
		search->attempts[i].conninfo = one.data;
	}
}

static void
give_up(Search *search, Attempt *attempt)
{
	appendStringInfoString(&search->failures, PQerrorMessage(attempt->conn));
	PQfinish(attempt->conn);
	attempt->conn = NULL;
}

static void
start_next(Search *search)
{
	Attempt    *attempt = &search->attempts[search->started++];
	const char *keywords[] = {"dbname", "options", "client_encoding", "fallback_application_name", NULL};
	const char *values[] = {attempt->conninfo, search->options, GetDatabaseEncodingName(), "quantadb peer", NULL};

	attempt->conn = PQconnectStartParams(keywords, values, true);
	attempt->status = PGRES_POLLING_WRITING;
	if (PQstatus(attempt->conn) == CONNECTION_BAD)
		give_up(search, attempt);
}

/* Returns the first attempt that succeeds, or NULL. */
static Attempt *
run_search(Search *search, int64 deadline)
{
	int64		next_start = 0;

	while (qdb_now_us() < deadline)
	{
		struct pollfd sockets[MAX_HOSTS];
		bool		pending = false;

		while (search->started < search->count &&
			   (qdb_now_us() >= next_start || search->attempts[search->started - 1].conn == NULL))
		{
			start_next(search);
			next_start = qdb_now_us() + HEAD_START_US;
		}
		for (int i = 0; i < search->started; i++)
		{
			const Attempt *attempt = &search->attempts[i];

			sockets[i].fd = attempt->conn != NULL ? PQsocket(attempt->conn) : -1;
			sockets[i].events = attempt->status == PGRES_POLLING_READING ? POLLIN : POLLOUT;
			sockets[i].revents = 0;
			pending = pending || attempt->conn != NULL;
		}
		if (!pending)
			return NULL;
		wait_for_sockets(sockets, search->started);
		for (int i = 0; i < search->started; i++)
		{
			Attempt    *attempt = &search->attempts[i];

			if (sockets[i].revents == 0)
				continue;
			attempt->status = PQconnectPoll(attempt->conn);
			if (attempt->status == PGRES_POLLING_OK)
				return attempt;
			if (attempt->status == PGRES_POLLING_FAILED)
				give_up(search, attempt);
		}
	}
	for (int i = 0; i < search->started; i++)
	{
		PGconn	   *conn = search->attempts[i].conn;

		if (conn != NULL)
			appendStringInfo(&search->failures, "server at \"%s\", port %s did not answer in time\n", PQhost(conn), PQport(conn));
	}
	return NULL;
}

PGconn *
qdb_connect_to_peer(const char *conninfo, int64 deadline, char **chosen, QdbPeerError *error)
{
	PQconninfoOption *options = qdb_parse_conninfo(conninfo);
	Search	   *search = palloc0(sizeof(Search));
	PGconn	   *volatile conn = NULL;

	if (options == NULL)
	{
		fail(error, ERRCODE_SYNTAX_ERROR, "invalid connection string", NULL);
		return NULL;
	}
	PG_TRY();
	{
		const char *timeout = qdb_conninfo_value(options, "connect_timeout");
		int64		seconds = timeout != NULL && atoi(timeout) > 0 ? atoi(timeout) : CONNECT_TIMEOUT_S;
		int64		limit;
		Attempt    *winner;

		plan_search(search, conninfo, options);
		limit = qdb_now_us() + seconds * 1000000 + (search->count - 1) * HEAD_START_US;
		winner = run_search(search, Min(deadline, limit));
		if (winner != NULL)
		{
			conn = winner->conn;
			winner->conn = NULL;
			if (chosen != NULL)
				*chosen = winner->conninfo;
		}
	}
	PG_FINALLY();
	{
		for (int i = 0; i < search->started; i++)
			PQfinish(search->attempts[i].conn);
		PQconninfoFree(options);
	}
	PG_END_TRY();
	if (conn == NULL)
		fail(error, ERRCODE_SQLCLIENT_UNABLE_TO_ESTABLISH_SQLCONNECTION, "could not connect to a primary",
			 search->failures.len > 0 ? search->failures.data : NULL);
	return conn;
}

static bool
lost_connection(PGconn *conn, QdbPeerError *error)
{
	return fail(error, ERRCODE_CONNECTION_FAILURE, "lost the connection", PQerrorMessage(conn));
}

static bool
await_result(PGconn *conn, int64 deadline, QdbPeerError *error)
{
	while (PQisBusy(conn))
	{
		struct pollfd socket = {.fd = PQsocket(conn),.events = POLLIN};

		if (qdb_now_us() >= deadline)
			return fail(error, ERRCODE_CONNECTION_FAILURE, "did not answer in time", NULL);
		wait_for_sockets(&socket, 1);
		if (!PQconsumeInput(conn))
			return lost_connection(conn, error);
	}
	return true;
}

/* A shutdown or a cancel on the peer must not look like one of this session. */
static bool
copy_error(PGconn *conn, const PGresult *result, QdbPeerError *error)
{
	const char *code = PQresultErrorField(result, PG_DIAG_SQLSTATE);
	const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
	const char *hint = PQresultErrorField(result, PG_DIAG_MESSAGE_HINT);
	int			sqlstate;

	if (code == NULL || strlen(code) != 5 || message == NULL)
		return lost_connection(conn, error);
	sqlstate = MAKE_SQLSTATE(code[0], code[1], code[2], code[3], code[4]);
	if (ERRCODE_TO_CATEGORY(sqlstate) == ERRCODE_OPERATOR_INTERVENTION || sqlstate == ERRCODE_READ_ONLY_SQL_TRANSACTION)
		sqlstate = ERRCODE_CONNECTION_FAILURE;
	fail(error, sqlstate, message, PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL));
	error->hint = hint != NULL ? pstrdup(hint) : NULL;
	return false;
}

/* Frees the result. */
static bool
take_result(PGconn *conn, PGresult *result, QdbPeerRow row, void *arg, QdbPeerError *error)
{
	volatile bool ok = true;

	PG_TRY();
	{
		ExecStatusType status = PQresultStatus(result);

		if (status != PGRES_SINGLE_TUPLE && status != PGRES_TUPLES_OK && status != PGRES_COMMAND_OK)
			ok = copy_error(conn, result, error);
		else if (status == PGRES_SINGLE_TUPLE && row != NULL && PQnfields(result) > 0)
			row(PQgetisnull(result, 0, 0) ? NULL : PQgetvalue(result, 0, 0), arg);
	}
	PG_CATCH();
	{
		PQclear(result);
		PG_RE_THROW();
	}
	PG_END_TRY();
	PQclear(result);
	return ok;
}

/* Rows arrive one at a time, so a large result needs no memory.  After a failure, close the connection. */
bool
qdb_query_peer(PGconn *conn, const char *query, int64 deadline, QdbPeerRow row, void *arg, QdbPeerError *error)
{
	return qdb_query_peer_with(conn, query, NULL, deadline, row, arg, error);
}

bool
qdb_query_peer_with(PGconn *conn, const char *query, const char *parameter, int64 deadline, QdbPeerRow row, void *arg,
					QdbPeerError *error)
{
	int			sent = parameter != NULL ? PQsendQueryParams(conn, query, 1, NULL, &parameter, NULL, NULL, 0) : PQsendQuery(conn, query);

	if (!sent || !PQsetSingleRowMode(conn))
		return lost_connection(conn, error);
	while (await_result(conn, deadline, error))
	{
		PGresult   *result = PQgetResult(conn);

		if (result == NULL)
			return true;
		if (!take_result(conn, result, row, arg, error))
			return false;
		CHECK_FOR_INTERRUPTS();
	}
	return false;
}
