/*-------------------------------------------------------------------------
 *
 * patroni.c
 *		Patroni-compatible /patroni and /cluster endpoints.
 *
 * Monitoring tools and scripts written for Patroni read these two endpoints.  They use the
 * keys and values of Patroni 4 wherever QuantaDB has an equivalent.  A replica that is part
 * of the commit quorum is reported as "sync_standby".  Patroni's health check paths are in
 * health.c.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "postmaster/postmaster.h"
#include "utils/guc.h"

#include "base/rows.h"
#include "net/tls.h"

/* Patroni separates date and time with a space instead of "T". */
static void
put_time(StringInfo body, const char *key, TimestampTz time)
{
	char	   *t;

	if (time == 0)
	{
		qdb_put_text(body, key, NULL);
		return;
	}
	qdb_put_time(body, key, time - qdb_timestamp_of_unix(0));
	t = strrchr(body->data, 'T');
	if (t != NULL)
		*t = ' ';
}

static void
put_xlog(StringInfo body, const QdbStatus *status)
{
	qdb_put_key(body, "xlog");
	appendStringInfoChar(body, '{');
	if (!status->in_recovery)
		qdb_put_int(body, "location", (int64) status->wal_end);
	else
	{
		qdb_put_int(body, "received_location", (int64) status->wal_end);
		qdb_put_int(body, "replayed_location", (int64) GetXLogReplayRecPtr(NULL));
		put_time(body, "replayed_timestamp", GetLatestXTime());
		qdb_put_flag(body, "paused", GetRecoveryPauseState() == RECOVERY_PAUSED);
	}
	appendStringInfoChar(body, '}');
}

/* List the standbys that stream from this node. */
static void
put_replication(StringInfo body, const QdbStatus *status)
{
	bool		first = true;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbMember *member;
		bool		streaming;
		uint64		id;

		SpinLockAcquire(&qdb_shared->mutex);
		id = qdb_shared->streams[i].member;
		streaming = qdb_shared->streams[i].streaming;
		SpinLockRelease(&qdb_shared->mutex);
		member = id != 0 && streaming ? qdb_member_by_id(status->state, id) : NULL;
		if (member == NULL)
			continue;
		if (first)
		{
			qdb_put_key(body, "replication");
			appendStringInfoChar(body, '[');
		}
		appendStringInfoString(body, first ? "{" : ", {");
		first = false;
		qdb_put_text(body, "usename", "quantadb");
		qdb_put_text(body, "application_name", member->name);
		qdb_put_text(body, "client_addr", member->host);
		qdb_put_text(body, "state", "streaming");
		qdb_put_text(body, "sync_state", qdb_counts_in_quorum(status, member) ? "quorum" : "async");
		qdb_put_int(body, "sync_priority", qdb_counts_in_quorum(status, member));
		appendStringInfoChar(body, '}');
	}
	if (!first)
		appendStringInfoChar(body, ']');
}

static int
compare_ages(const void *a, const void *b)
{
	int64		x = *(const int64 *) a;
	int64		y = *(const int64 *) b;

	return x < y ? -1 : x > y;
}

/* Unix time of the last contact with a majority of voters, counting this node; 0 if never. */
static int64
last_majority_contact(const QdbStatus *status)
{
	int64		ages[QDB_MAX_MEMBERS] = {0};
	int			n = 0;

	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbNodeStatus *node = &status->nodes[i];

		if (node->member->role == QDB_ROLE_VOTER)
			ages[n++] = node->self ? 0 : node->seen_ago_us < 0 ? PG_INT64_MAX : node->seen_ago_us;
	}
	qsort(ages, n, sizeof(ages[0]), compare_ages);
	return n == 0 || ages[n / 2] == PG_INT64_MAX ? 0 : (qdb_unix_us() - ages[n / 2]) / USECS_PER_SEC;
}

void
qdb_get_patroni(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	StringInfo	body = &answer->body;
	const QdbMember *self = qdb_member_by_id(status->state, status->self);
	char		identifier[32];

	snprintf(identifier, sizeof(identifier), UINT64_FORMAT, GetSystemIdentifier());
	answer->status = 200;
	appendStringInfoChar(body, '{');
	qdb_put_text(body, "state", qdb_serves_reads(status) ? "running" : "starting");
	qdb_put_text(body, "role", qdb_is_open_primary(status) ? "primary" : "replica");
	if (answer->brief)
	{
		/* Some load balancers look for the role here. */
		appendStringInfoString(body, "}\n");
		return;
	}
	qdb_put_text(body, "name", qdb_own_name(status));
	put_time(body, "postmaster_start_time", PgStartTime);
	qdb_put_int(body, "server_version", atoi(GetConfigOption("server_version_num", false, false)));
	put_xlog(body, status);
	if (status->in_recovery && status->node_state == QDB_NODE_REPLICA)
		qdb_put_text(body, "replication_state", "streaming");
	if (status->in_recovery && qdb_counts_in_quorum(status, self))
		qdb_put_flag(body, "sync_standby", true);
	qdb_put_int(body, "timeline", status->timeline);
	put_replication(body, status);
	if (status->primary == NULL)
		qdb_put_flag(body, "cluster_unlocked", true);
	if (status->member && !status->state->settings.auto_failover)
		qdb_put_flag(body, "pause", true);
	qdb_put_int(body, "dcs_last_seen", last_majority_contact(status));
	qdb_put_text(body, "database_system_identifier", identifier);
	qdb_put_key(body, "patroni");
	appendStringInfoChar(body, '{');
	qdb_put_text(body, "version", QDB_VERSION);
	qdb_put_text(body, "scope", status->state->cluster_name);
	qdb_put_text(body, "name", qdb_own_name(status));
	appendStringInfoString(body, "}}\n");
}

static void
put_member(StringInfo body, const QdbStatus *status, const QdbNodeStatus *node)
{
	const QdbMember *member = node->member;
	bool		streams = strcmp(node->state, "replica") == 0;

	qdb_put_text(body, "name", member->name);
	qdb_put_text(body, "role", node->primary ? "leader" : qdb_counts_in_quorum(status, member) ? "sync_standby" : "replica");
	qdb_put_text(body, "state", node->primary && node->connected ? "running" : streams ? "streaming" : node->state);
	qdb_put_text(body, "api_url", psprintf(strchr(member->host, ':') != NULL ? "%s://[%s]:%d/patroni" : "%s://%s:%d/patroni",
										   qdb_plaintext() ? "http" : "https", member->host, member->http_port));
	qdb_put_text(body, "host", member->host);
	qdb_put_known(body, "port", member->sql_port != 0 ? member->sql_port : -1);
	/* A streaming replica is on the primary's timeline. */
	if (node->self || node->primary || streams)
		qdb_put_int(body, "timeline", status->timeline);
	if (node->primary)
		return;
	if (node->lag_bytes >= 0)
		qdb_put_int(body, "lag", node->lag_bytes);
	else
		qdb_put_text(body, "lag", "unknown");
}

void
qdb_get_cluster(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	StringInfo	body = &answer->body;
	const char *separator = "{";

	answer->status = 200;
	appendStringInfoChar(body, '{');
	qdb_put_key(body, "members");
	appendStringInfoChar(body, '[');
	for (int i = 0; i < status->nnodes; i++)
	{
		if (status->nodes[i].member->witness)
			continue;			/* scripts send queries to listed members */
		appendStringInfoString(body, separator);
		separator = ", {";
		put_member(body, status, &status->nodes[i]);
		appendStringInfoChar(body, '}');
	}
	appendStringInfoChar(body, ']');
	if (status->member && !status->state->settings.auto_failover)
		qdb_put_flag(body, "pause", true);
	qdb_put_text(body, "scope", status->state->cluster_name);
	appendStringInfoString(body, "}\n");
}
