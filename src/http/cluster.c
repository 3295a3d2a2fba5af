/*-------------------------------------------------------------------------
 *
 * cluster.c
 *		/cluster/status, /cluster/nodes, /cluster/problems, /cluster/journal and /cluster/rehearse.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include "base/bootstrap.h"
#include "base/views.h"

#include "access/xlog.h"
#include "postmaster/postmaster.h"
#include "utils/json.h"

#include "base/feature.h"
#include "core/state/input.h"

/* Begins an object, which can be an element of an array. */
static void
begin_object(StringInfo body, QdbViewRow row)
{
	appendStringInfoString(body, body->len > 0 && body->data[body->len - 1] == '}' ? ", {" : "{");
	qdb_put_columns(body, row);
}

/* Only the names: values can be secret. */
static void
put_differences(StringInfo body, const QdbMember *member)
{
	char		names[QDB_REASON_SIZE];

	(void) qdb_member_differences(member->id, names);
	qdb_put_text(body, "differences", names);
}

static void
put_nodes(StringInfo body, const QdbStatus *status)
{
	qdb_put_key(body, "nodes");
	appendStringInfoChar(body, '[');
	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbMember *member = status->nodes[i].member;
		QdbViewRow	row = qdb_describe_node(status, &status->nodes[i], 0);

		appendStringInfoString(body, i == 0 ? "{" : ", {");
		for (int column = 0; column < row.n; column++)
		{
			qdb_put_value(body, &row.values[column]);
			if (strcmp(row.values[column].key, "why_not") == 0)
				put_differences(body, member);
		}
		appendStringInfoChar(body, '}');
	}
	appendStringInfoChar(body, ']');
}

static void
put_regions(StringInfo body, const QdbStatus *status)
{
	QdbRegionStatus regions[QDB_MAX_MEMBERS];
	int			n = qdb_collect_regions(status, regions);

	qdb_put_key(body, "regions");
	appendStringInfoChar(body, '[');
	for (int i = 0; i < n; i++)
	{
		begin_object(body, qdb_describe_region(&regions[i], 0));
		appendStringInfoChar(body, '}');
	}
	appendStringInfoChar(body, ']');
}

void
qdb_get_nodes(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	answer->status = 200;
	appendStringInfoChar(&answer->body, '{');
	put_nodes(&answer->body, status);
	appendStringInfoString(&answer->body, "}\n");
}

static void
put_problems(StringInfo body, const QdbStatus *status)
{
	const QdbProblemList *list = qdb_collect_problems(status);

	qdb_put_text(body, "health", status->member && !qdb_shared->removed ? qdb_health_verdict(list) : "unknown");
	qdb_put_key(body, "problems");
	appendStringInfoChar(body, '[');
	for (int i = 0; i < list->n; i++)
	{
		begin_object(body, qdb_describe_problem(status->state, &list->items[i], false));
		appendStringInfoChar(body, '}');
	}
	appendStringInfoChar(body, ']');
}

void
qdb_get_problems(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	answer->status = 200;
	appendStringInfoChar(&answer->body, '{');
	put_problems(&answer->body, status);
	appendStringInfoString(&answer->body, "}\n");
}

static void
put_failover(StringInfo body, const QdbStatus *status)
{
	const QdbState *state = status->state;

	qdb_put_flag(body, "healthy", qdb_cluster_is_healthy(status));
	qdb_put_flag(body, "majority", status->majority);
	qdb_put_flag(body, "fenced", status->fenced);
	qdb_put_known(body, "last_outage_ms", state->last_outage_us > 0 ? state->last_outage_us / 1000 : -1);
	qdb_put_time(body, "primary_since", state->last_open_us);
	qdb_put_time(body, "no_primary_since", state->outage_since_us);
}

void
qdb_get_status(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	StringInfo	body = &answer->body;
	const QdbMember *leader = qdb_member_by_id(status->state, status->raft_leader);
	char		identifier[32];

	snprintf(identifier, sizeof(identifier), UINT64_FORMAT,
			 qdb_is_router_member() ? qdb_shared->identity.system_identifier : GetSystemIdentifier());
	answer->status = 200;
	appendStringInfoChar(body, '{');
	qdb_put_text(body, "cluster", status->state->cluster_name);
	qdb_put_text(body, "cluster_id", status->state->cluster_id);
	qdb_put_text(body, "system_identifier", identifier);
	qdb_put_text(body, "node", qdb_own_name(status));
	qdb_put_text(body, "state", qdb_own_state(status));
	qdb_put_flag(body, "removed", qdb_shared->removed);
	qdb_put_time(body, "time", qdb_unix_us());
	qdb_put_int(body, "epoch", status->state->epoch);
	qdb_put_int(body, "timeline", status->timeline);
	qdb_put_text(body, "primary", status->primary ? status->primary->name : NULL);
	qdb_put_text(body, "raft_state", status->member ? qdb_raft_state_text(status->raft_state) : NULL);
	qdb_put_int(body, "raft_term", status->raft_term);
	qdb_put_text(body, "raft_leader", leader ? leader->name : NULL);
	qdb_put_int(body, "raft_last_index", status->raft_last_index);
	qdb_put_lsn(body, "quorum_lsn", status->quorum_lsn);
	qdb_put_int(body, "lease_ms", status->lease_left_us / 1000);
	qdb_put_int(body, "can_lose", status->can_lose);
	qdb_put_flag(body, "paused", status->member && !status->state->settings.auto_failover);
	qdb_put_text(body, "why_not", qdb_awaits_cluster() || qdb_is_bootstrapping() ? qdb_why_bootstrapping() : status->why_not);
	put_failover(body, status);
	qdb_put_int(body, "commits_waiting", qdb_count_waiting_commits());
	qdb_put_int(body, "sql_port", PostPortNumber);
	qdb_put_int(body, "raft_port", qdb_raft_port);
	qdb_put_int(body, "postgresql", qdb_server_version() / 10000);
	qdb_put_text(body, "architecture", qdb_architecture());
	qdb_put_int(body, "wal_segment_size", wal_segment_size);
	qdb_put_int(body, "replication_port", qdb_replication_port);
	qdb_put_int(body, "http_port", qdb_http_port);
	qdb_put_text(body, "resync", status->progress.step);
	qdb_put_known(body, "resync_done", status->progress.step[0] != '\0' ? (int64) status->progress.done : -1);
	qdb_put_known(body, "resync_total", status->progress.total != 0 ? (int64) status->progress.total : -1);
	put_nodes(body, status);
	put_regions(body, status);
	qdb_call_features(put_status, body);
	put_problems(body, status);
	appendStringInfoString(body, "}\n");
}

void
qdb_get_journal(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	StringInfo	body = &answer->body;
	const QdbState *state = status->state;

	answer->status = 200;
	appendStringInfoChar(body, '{');
	qdb_put_key(body, "journal");
	appendStringInfoChar(body, '[');
	for (uint64 number = qdb_oldest_event(state); number < state->journal_next; number++)
	{
		begin_object(body, qdb_describe_event(state, number));
		appendStringInfoChar(body, '}');
	}
	appendStringInfoString(body, "]}\n");
}

void
qdb_get_rehearse(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	StringInfo	body = &answer->body;
	QdbRehearsal rehearsal;

	if (request->method == QDB_METHOD_OPTIONS)
	{
		answer->status = 204;
		return;
	}
	if (request->node == NULL || !qdb_rehearse_now(status, request->node, &rehearsal))
	{
		qdb_answer_error(answer, 400, "invalid argument \"node\"",
						 request->node == NULL ? "The argument is required." : "The cluster has no member with that name.",
						 "Specify a member, as in /cluster/rehearse?node=n2. GET /cluster/nodes lists the members.");
		return;
	}
	answer->status = 200;
	begin_object(body, qdb_describe_rehearsal(status->state, request->node, &rehearsal));
	qdb_put_known(body, "sessions_ended", rehearsal.sessions_ended);
	put_differences(body, qdb_member_typed(status->state, request->node));
	qdb_put_key(body, "slots_lost");
	if (rehearsal.slots_lost.known)
		escape_json(body, rehearsal.slots_lost.names);	/* "" where none is */
	else
		appendStringInfoString(body, "null");
	appendStringInfoString(body, "}\n");
}
