/*-------------------------------------------------------------------------
 *
 * views.c
 *		quantadb_status() and the functions behind the views.
 *
 * They show what this node knows, without asking others.  On a server that is
 * no member the views are empty, and the status says "inert".
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "lib/stringinfo.h"

#include "api/membership.h"
#include "api/sql.h"
#include "base/bootstrap.h"
#include "base/datadir/datadir.h"
#include "base/views.h"

PG_FUNCTION_INFO_V1(qdb_sql_status);
PG_FUNCTION_INFO_V1(qdb_sql_nodes);
PG_FUNCTION_INFO_V1(qdb_sql_problems);
PG_FUNCTION_INFO_V1(qdb_sql_regions);
PG_FUNCTION_INFO_V1(qdb_sql_replication);
PG_FUNCTION_INFO_V1(qdb_sql_journal);
PG_FUNCTION_INFO_V1(qdb_sql_settings);

bool
qdb_begin_set(FunctionCallInfo fcinfo)
{
	qdb_require_loaded();
	InitMaterializedSRF(fcinfo, 0);
	return qdb_shared->member;
}

Datum
qdb_sql_status(PG_FUNCTION_ARGS)
{
	QdbStatus  *status;
	const char *state;
	const char *why_not;
	bool		outside;

	qdb_require_loaded();
	status = qdb_collect_status();
	outside = !status->member;
	state = qdb_hosts_witness() ? (qdb_shared->guest.report.router ? "router" : "witness") :
		qdb_node_state_text(outside ? QDB_NODE_INERT : status->node_state);
	if (qdb_hosts_witness() && qdb_shared->guest.report.phase != QDB_GUEST_MEMBER)
		why_not = qdb_shared->guest.report.router ? "the router member is not running; see the server log" :
			"the witness is not running or is still joining; see the server log";
	else if (qdb_awaits_cluster() || qdb_is_bootstrapping())
		why_not = qdb_why_bootstrapping();
	else
		why_not = outside ? qdb_explain_copy() : status->why_not;
	return QDB_FORM_ROW(fcinfo, QDB_TEXT(status->state->cluster_name),
						QDB_TEXT(outside ? qdb_node_name : qdb_shared->identity.name), QDB_TEXT(state),
						QDB_NULL_IF(outside, QDB_INT8(status->state->epoch)), QDB_INT4(status->timeline),
						QDB_NAME(status->primary),
						QDB_NULL_IF(outside, QDB_TEXT(qdb_raft_state_text(status->raft_state))),
						QDB_NULL_IF(outside, QDB_INT8(status->raft_term)),
						QDB_NAME(qdb_member_by_id(status->state, status->raft_leader)),
						QDB_NULL_IF(outside, QDB_INT8(status->raft_last_index)),
						QDB_NULL_IF(outside, QDB_LSN(status->quorum_lsn)),
						QDB_NULL_IF(outside, QDB_INT8(status->lease_left_us / 1000)),
						QDB_NULL_IF(outside, QDB_INT4(status->can_lose)),
						QDB_NULL_IF(outside, QDB_BOOL(!status->state->settings.auto_failover)), QDB_TEXT(why_not));
}

static void
put_row(FunctionCallInfo fcinfo, QdbViewRow row)
{
	qdb_put_row(fcinfo, row.values, row.n);
}

Datum
qdb_sql_nodes(PG_FUNCTION_ARGS)
{
	QdbStatus  *status;
	TimestampTz now = GetCurrentTimestamp();

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	status = qdb_collect_status();
	for (int i = 0; i < status->nnodes; i++)
		put_row(fcinfo, qdb_describe_node(status, &status->nodes[i], now));
	return (Datum) 0;
}

Datum
qdb_sql_problems(PG_FUNCTION_ARGS)
{
	const QdbStatus *status;
	const QdbProblemList *list;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	status = qdb_collect_status();
	list = qdb_collect_problems(status);
	for (int i = 0; i < list->n; i++)
		put_row(fcinfo, qdb_describe_problem(status->state, &list->items[i], true));
	return (Datum) 0;
}

Datum
qdb_sql_regions(PG_FUNCTION_ARGS)
{
	QdbRegionStatus regions[QDB_MAX_MEMBERS];
	TimestampTz now = GetCurrentTimestamp();
	int			n;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	n = qdb_collect_regions(qdb_collect_status(), regions);
	for (int i = 0; i < n; i++)
		put_row(fcinfo, qdb_describe_region(&regions[i], now));
	return (Datum) 0;
}

/* The streams that leave this node. */
Datum
qdb_sql_replication(PG_FUNCTION_ARGS)
{
	QdbStreamStatus streams[QDB_MAX_MEMBERS];
	QdbStatus  *status;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	status = qdb_collect_status();
	SpinLockAcquire(&qdb_shared->mutex);
	memcpy(streams, qdb_shared->streams, sizeof(streams));
	SpinLockRelease(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbStreamStatus *stream = &streams[i];
		int64		lag = status->wal_end - Min(stream->apply, status->wal_end);

		if (stream->member == 0)
			continue;
		QDB_PUT_ROW(fcinfo, QDB_NAME(qdb_member_by_id(status->state, stream->member)),
					QDB_TEXT(stream->streaming ? "streaming" : "connecting"), QDB_LSN(stream->sent),
					QDB_LSN(stream->write), QDB_LSN(stream->flush), QDB_LSN(stream->apply),
					QDB_NULL_IF(stream->apply == InvalidXLogRecPtr, QDB_KNOWN(lag)), QDB_MS(stream->apply_lag_us),
					QDB_INT8(stream->bytes_raw), QDB_INT8(stream->bytes_wire), QDB_INT8(stream->reconnects));
	}
	return (Datum) 0;
}

Datum
qdb_sql_journal(PG_FUNCTION_ARGS)
{
	QdbState   *state;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	state = qdb_copy_state();
	qdb_show_known(state);
	for (uint64 number = qdb_oldest_event(state); number < state->journal_next; number++)
		put_row(fcinfo, qdb_describe_event(state, number));
	return (Datum) 0;
}

/* "https://host:port/... http://other/..." */
static char *
hidden_urls(const char *urls)
{
	StringInfoData text;

	initStringInfo(&text);
	while (*urls != '\0')
	{
		size_t		scheme = strcspn(urls, ":") + strlen("://");
		size_t		host = scheme + strcspn(urls + scheme, "/?# ");
		const char *at = memchr(urls + scheme, '@', host - scheme);
		size_t		len = strcspn(urls, " ");

		if (text.len > 0)
			appendStringInfoChar(&text, ' ');
		appendBinaryStringInfo(&text, urls, (int) scheme);
		if (at != NULL)
			appendBinaryStringInfo(&text, at + 1, (int) (urls + host - at - 1));
		else
			appendBinaryStringInfo(&text, urls + scheme, (int) (host - scheme));
		appendStringInfoString(&text, host < len ? "/..." : "");
		urls += len;
		urls += *urls == ' ';
	}
	return text.data;
}

char *
qdb_show_setting(const QdbClusterSettings *settings, const QdbSettingInfo *info)
{
	const void *field = (const char *) settings + info->offset;

	switch (info->kind)
	{
		case QDB_SETTING_TIME:
			return psprintf("%ums", *(const uint32 *) field);
		case QDB_SETTING_SIZE:
			return psprintf(UINT64_FORMAT "B", *(const uint64 *) field);
		case QDB_SETTING_SWITCH:
			return *(const bool *) field ? "on" : "off";
		case QDB_SETTING_DURABILITY:
			return *(const bool *) field ? "async" : "quorum";
		case QDB_SETTING_URLS:
			return hidden_urls(field);
		case QDB_SETTING_SECRET:
			return *(const char *) field != '\0' ? "(set)" : NULL;
	}
	return NULL;
}

Datum
qdb_sql_settings(PG_FUNCTION_ARGS)
{
	QdbClusterSettings settings;
	QdbState   *state;

	qdb_require_monitor("monitor the cluster");
	if (!qdb_begin_set(fcinfo))
		return (Datum) 0;
	state = qdb_copy_state();
	settings = state->settings;
	for (int i = 0; i < QDB_NSETTINGS; i++)
	{
		const QdbSettingInfo *info = &qdb_cluster_settings[i];

		QDB_PUT_ROW(fcinfo, QDB_TEXT(info->name), QDB_TEXT(qdb_show_setting(&settings, info)), QDB_TEXT(info->help));
	}
	return (Datum) 0;
}
