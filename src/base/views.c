/*-------------------------------------------------------------------------
 *
 * views.c
 *		The columns of the rows that both SQL and HTTP show.
 *
 * SQL takes the columns by position, so add a new one at the end.
 *
 *-------------------------------------------------------------------------
 */
#include "base/views.h"

static void
add(QdbViewRow *row, const char *key, QdbValue value)
{
	Assert(row->n < QDB_MAX_COLUMNS);
	value.key = key;
	row->values[row->n++] = value;
}

/* SQL shows a timestamp, and JSON the milliseconds since then.  A negative age means never. */
static QdbValue
last_seen(TimestampTz now, int64 ago_us)
{
	QdbValue	value = QDB_DATUM(TimestampTzGetDatum(now - ago_us));

	value.number = ago_us / 1000;
	return QDB_NULL_IF(ago_us < 0, value);
}

static const char *
why_not_eligible(const QdbStatus *status, const QdbNodeStatus *node)
{
	if (!node->eligible || node->member->drained_us == 0)
		return node->why_not;
	return qdb_drain_remaining(status, node)[0] != '\0' ? "the node is draining" : "the node is drained";
}

QdbViewRow
qdb_describe_node(const QdbStatus *status, const QdbNodeStatus *node, TimestampTz now)
{
	const QdbMember *member = node->member;
	QdbViewRow	row = {0};

	add(&row, "name", QDB_TEXT(member->name));
	add(&row, "role", QDB_TEXT(node->role));
	add(&row, "state", QDB_TEXT(node->state));
	add(&row, "host", QDB_TEXT(member->host));
	add(&row, "sql_port", QDB_NULL_IF(member->sql_port == 0, QDB_INT4(member->sql_port)));
	add(&row, "raft_port", QDB_INT4(member->raft_port));
	add(&row, "replication_port", QDB_INT4(member->replication_port));
	add(&row, "http_port", QDB_INT4(member->http_port));
	add(&row, "connected", QDB_BOOL(node->connected));
	add(&row, "seen_ms_ago", last_seen(now, node->self ? 0 : node->seen_ago_us));
	add(&row, "wal_end", QDB_LSN(node->wal_end));
	add(&row, "lag_bytes", QDB_KNOWN(node->lag_bytes));
	add(&row, "lag_ms", QDB_MS(node->lag_us));
	add(&row, "priority", QDB_INT4(member->priority));
	add(&row, "eligible", QDB_BOOL(node->eligible && member->drained_us == 0));
	add(&row, "why_not", QDB_TEXT(why_not_eligible(status, node)));
	add(&row, "resync", QDB_TEXT(node->progress.step));
	add(&row, "resync_done", QDB_NULL_IF(node->progress.step[0] == '\0', QDB_KNOWN(node->progress.done)));
	add(&row, "resync_total", QDB_NULL_IF(node->progress.total == 0, QDB_KNOWN(node->progress.total)));
	add(&row, "wal_kept_bytes", QDB_KNOWN(node->kept_bytes));
	add(&row, "upstream", QDB_NAME(node->upstream));
	add(&row, "region", QDB_TEXT(member->region));
	return row;
}

QdbViewRow
qdb_describe_region(const QdbRegionStatus *region, TimestampTz now)
{
	QdbViewRow	row = {0};

	add(&row, "region", QDB_TEXT(region->name));
	add(&row, "role", QDB_TEXT(region->role));
	add(&row, "nodes", QDB_INT4(region->nodes));
	add(&row, "voters", QDB_INT4(region->voters));
	add(&row, "active_nodes", QDB_INT4(region->active_nodes));
	add(&row, "streams", QDB_INT4(region->streams));
	add(&row, "relay", QDB_NAME(region->relay));
	add(&row, "lag_bytes", QDB_KNOWN(region->lag_bytes));
	add(&row, "lag_ms", QDB_MS(region->lag_us));
	add(&row, "seen_ms_ago", last_seen(now, region->seen_ago_us));
	return row;
}

uint64
qdb_oldest_event(const QdbState *state)
{
	uint64		kept = Min(Min(state->njournal, QDB_MAX_JOURNAL), state->journal_next);

	return Max(state->journal_next - kept, 1);
}

QdbViewRow
qdb_describe_event(const QdbState *state, uint64 number)
{
	return qdb_describe_entry(&state->journal[(number - 1) % QDB_MAX_JOURNAL]);
}

QdbViewRow
qdb_describe_entry(const QdbJournalEntry *entry)
{
	QdbViewRow	row = {0};

	add(&row, "number", QDB_INT8(entry->number));
	add(&row, "time", QDB_TIME(entry->time_us));
	add(&row, "epoch", QDB_INT8(entry->epoch));
	add(&row, "event", QDB_TEXT(entry->event));
	add(&row, "node", QDB_TEXT(entry->node));
	add(&row, "reason", QDB_TEXT(entry->reason));
	return row;
}

QdbViewRow
qdb_describe_rehearsal(const QdbState *state, const char *name, const QdbRehearsal *rehearsal)
{
	QdbViewRow	row = {0};

	add(&row, "name", QDB_TEXT(name));
	add(&row, "chosen", QDB_NAME(qdb_member_by_id(state, rehearsal->chosen)));
	add(&row, "why_not", QDB_TEXT(rehearsal->why_not));
	add(&row, "bytes_behind", QDB_KNOWN(rehearsal->bytes_behind));
	add(&row, "replay_lag_ms", QDB_MS(rehearsal->replay_lag_us));
	add(&row, "failover_wait_ms", QDB_MS(rehearsal->failover_us));
	add(&row, "switchover_wait_ms", QDB_MS(rehearsal->switchover_us));
	add(&row, "last_outage_ms", QDB_NULL_IF(state->last_outage_us == 0, QDB_MS(state->last_outage_us)));
	add(&row, "loss_bytes", QDB_KNOWN(rehearsal->loss_bytes));
	return row;
}

char *
qdb_runbook_link(const QdbProblem *problem)
{
	return psprintf("docs/runbook.md#%s", problem->runbook);
}

QdbViewRow
qdb_describe_problem(const QdbState *state, const QdbProblem *problem, bool with_detail)
{
	const QdbMember *member = qdb_member_by_id(state, problem->member);
	const char *cause = with_detail && problem->detail[0] != '\0' ?
		psprintf("%s: %s", problem->summary, problem->detail) : problem->summary;
	QdbViewRow	row = {0};

	add(&row, "node", QDB_NAME(member));
	add(&row, "name", QDB_TEXT(problem->name));
	add(&row, "severity", QDB_TEXT(qdb_severity_text(problem->severity)));
	add(&row, "cause", QDB_TEXT(cause));
	add(&row, "runbook", QDB_TEXT(qdb_runbook_link(problem)));
	return row;
}
