/*-------------------------------------------------------------------------
 *
 * metrics.c
 *		/metrics in Prometheus text.
 *
 * Base units, names by its conventions, HELP and TYPE once a family.  What is
 * unknown is left out instead of a number that means it.  Every member shows
 * its own view of all nodes, so that one scrape of any of them tells about a
 * node that cannot be scraped.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include "access/xlog.h"

#include "base/feature.h"
#include "base/monitor/user_slots.h"
#include "base/router/pool.h"
#include "base/router/shmem.h"
#include "base/views.h"
#include "base/monitor/vitals.h"
#include "core/problems/judge.h"

static void
put_family(StringInfo out, const char *name, const char *type, const char *help)
{
	appendStringInfo(out, "# HELP quantadb_%s %s\n# TYPE quantadb_%s %s\n", name, help, name, type);
}

/* Backslash, quote and newline are what the format wants escaped. */
static void
put_label(StringInfo out, const char *value)
{
	appendStringInfoChar(out, '"');
	for (value = qdb_valid_utf8(value); *value != '\0'; value++)
	{
		if (*value == '\n')
			appendStringInfoString(out, "\\n");
		else
		{
			if (*value == '\\' || *value == '"')
				appendStringInfoChar(out, '\\');
			appendStringInfoChar(out, *value);
		}
	}
	appendStringInfoChar(out, '"');
}

/* label NULL: none. */
static void
put_sample(StringInfo out, const char *name, const char *label, const char *value, double number)
{
	appendStringInfo(out, "quantadb_%s", name);
	if (label != NULL)
	{
		appendStringInfo(out, "{%s=", label);
		put_label(out, value);
		appendStringInfoChar(out, '}');
	}
	appendStringInfo(out, " %.17g\n", number);
}

static void
put_one(StringInfo out, const char *name, const char *type, const char *help, double number)
{
	put_family(out, name, type, help);
	put_sample(out, name, NULL, NULL, number);
}

void
qdb_put_metric(StringInfo out, const char *name, const char *type, const char *help, double number)
{
	put_one(out, name, type, help, number);
}

void
qdb_put_family(StringInfo out, const char *name, const char *type, const char *help)
{
	put_family(out, name, type, help);
}

void
qdb_put_sample(StringInfo out, const char *name, const char *label, const char *value, double number)
{
	put_sample(out, name, label, value, number);
}

/* One sample a state, 1 for the current one. */
static void
put_states(StringInfo out, const char *name, const char *help, const char *const *states, const char *now)
{
	put_family(out, name, "gauge", help);
	for (int i = 0; states[i] != NULL; i++)
		put_sample(out, name, "state", states[i], strcmp(states[i], now) == 0);
}

static void
put_histogram(StringInfo out, const char *name, const char *help, QdbHistogram *histogram)
{
	uint64		sum = 0;

	put_family(out, name, "histogram", help);
	for (int i = 0; i < QDB_NBUCKETS; i++)
	{
		sum += pg_atomic_read_u64(&histogram->counts[i]);
		appendStringInfo(out, "quantadb_%s_bucket{le=\"%g\"} " UINT64_FORMAT "\n", name,
						 qdb_bucket_bounds[i] / 1e6, sum);
	}
	sum += pg_atomic_read_u64(&histogram->counts[QDB_NBUCKETS]);
	appendStringInfo(out, "quantadb_%s_bucket{le=\"+Inf\"} " UINT64_FORMAT "\n", name, sum);
	appendStringInfo(out, "quantadb_%s_sum %.6f\n", name, pg_atomic_read_u64(&histogram->sum_us) / 1e6);
	appendStringInfo(out, "quantadb_%s_count " UINT64_FORMAT "\n", name, sum);
}

static void
put_node(StringInfo out, const QdbStatus *status)
{
	static const char *const states[] = {"inert", "follower", "replica", "primary", "standby", "fenced", "router", NULL};

	put_family(out, "info", "gauge", "Names of this node and its cluster.");
	appendStringInfoString(out, "quantadb_info{cluster=");
	put_label(out, status->state->cluster_name);
	appendStringInfoString(out, ",node=");
	put_label(out, qdb_own_name(status));
	appendStringInfoString(out, "} 1\n");
	put_states(out, "node_state", "State of this node.", states, qdb_own_state(status));
	put_one(out, "healthy", "gauge", "1 if this node can reach a majority of voters and a primary on which commits complete.",
			qdb_cluster_is_healthy(status));
	put_one(out, "majority", "gauge", "1 if this node can reach a majority of voters.", status->majority);
	put_one(out, "can_lose_nodes", "gauge", "Number of additional voter failures that the cluster can tolerate.",
			status->can_lose);
	put_one(out, "coordinator_up", "gauge", "1 if the coordinator process of this node is running and responsive.",
			qdb_coordinator_beats(status));
	put_one(out, "fenced", "gauge", "1 if this node has the primary role but is fenced and refuses writes.", status->fenced);
	put_one(out, "lease_remaining_seconds", "gauge", "Time remaining on this node's primary lease; 0 if it holds none.",
			status->lease_left_us / 1e6);
}

static void
put_problems(StringInfo out, const QdbStatus *status)
{
	const QdbProblemList *list = qdb_collect_problems(status);

	put_family(out, "problem", "gauge", "1 for each current problem of the cluster or of a member.");
	for (int i = 0; i < list->n; i++)
	{
		const QdbProblem *problem = &list->items[i];
		const QdbMember *member = qdb_member_by_id(status->state, problem->member);

		appendStringInfoString(out, "quantadb_problem{name=");
		put_label(out, problem->name);
		appendStringInfoString(out, ",node=");
		put_label(out, member != NULL ? member->name : "");
		appendStringInfo(out, ",severity=\"%s\",runbook=", qdb_severity_text(problem->severity));
		put_label(out, qdb_runbook_link(problem));
		appendStringInfoString(out, "} 1\n");
	}
}

static void
put_limits(StringInfo out, const QdbStatus *status)
{
	put_one(out, "connections", "gauge", "Connection slots in use on this node.", qdb_count_connections());
	put_one(out, "connection_limit", "gauge", "Number of connections at which this node refuses ordinary users.",
			qdb_connection_limit());
	if (status->in_recovery)
		return;
	put_one(out, "xids_left", "gauge", "Transaction IDs that the primary can assign before it refuses writes.",
			Max(qdb_xids_left(), 0));
	put_one(out, "multixacts_left", "gauge", "Multixact IDs that the primary can still assign.",
			Max(qdb_multixacts_left(), 0));
}

static void
put_raft(StringInfo out, const QdbStatus *status)
{
	static const char *const states[] = {"unavailable", "follower", "candidate", "leader", NULL};

	put_states(out, "raft_state", "Raft state of this node.", states,
			   status->member ? qdb_raft_state_text(status->raft_state) : "unavailable");
	put_one(out, "raft_term", "gauge", "Current Raft term.", status->raft_term);
	put_one(out, "raft_last_index", "gauge", "Index of the last entry in this node's Raft log.",
			status->raft_last_index);
	put_histogram(out, "raft_commit_duration_seconds",
				  "Commit latency of Raft commands proposed by this node.",
				  &qdb_shared->counters.proposals);
}

/* Without a majority no election starts, so count from the last contact with the primary. */
static int64
outage_us(const QdbStatus *status)
{
	const QdbGrant *grant = qdb_current_grant(status->state);

	if (status->state->outage_since_us != 0)
		return Max(qdb_unix_us() - status->state->outage_since_us, 0);
	for (int i = 0; i < status->nnodes && status->primary == NULL && grant != NULL; i++)
	{
		if (status->nodes[i].member->id == grant->holder)
			return Max(status->nodes[i].seen_ago_us, 0);
	}
	return 0;
}

static void
put_failover(StringInfo out, const QdbStatus *status)
{
	static const char *const states[] = {"seated", "opening", "choosing", "released", "none", NULL};
	const QdbState *state = status->state;
	const QdbGrant *grant = qdb_current_grant(state);

	put_states(out, "failover_state", "Failover phase: seated (normal operation), released (primary stepped down), choosing (election), opening (promotion), or none.", states,
			   state->epoch == 0 ? "none" : grant == NULL ? "choosing" : state->seat_released ? "released" :
			   grant->opened ? "seated" : "opening");
	put_one(out, "epoch", "gauge", "Current epoch, which increases with each election of a primary.", state->epoch);
	put_one(out, "recent_failovers", "gauge", "Unplanned elections in the last hour, up to 16.",
			qdb_count_recent_failovers(state, qdb_unix_us()));
	put_one(out, "timeline", "gauge", "Timeline of this node.", status->timeline);
	put_one(out, "paused", "gauge", "1 if automatic failover is paused.",
			status->member && !state->settings.auto_failover);
	put_one(out, "journal_entries_total", "counter", "Events recorded in the cluster journal.",
			state->journal_next - 1);
	if (state->last_open_us != 0)
		put_one(out, "failover_last_transition_timestamp_seconds", "gauge",
				"Unix time at which the current primary began accepting writes.", state->last_open_us / 1e6);
	if (state->last_outage_us != 0)
		put_one(out, "failover_last_outage_seconds", "gauge",
				"How long writes were unavailable during the last failover or switchover.", state->last_outage_us / 1e6);
	put_one(out, "failover_outage_seconds", "gauge", "How long the cluster has been without a primary; 0 if it has one.",
			outage_us(status) / 1e6);
}

static void
put_nodes(StringInfo out, const QdbStatus *status)
{
	put_family(out, "member_up", "gauge", "1 if the member is reachable from this node.");
	for (int i = 0; i < status->nnodes; i++)
		put_sample(out, "member_up", "node", status->nodes[i].member->name, status->nodes[i].connected);
	put_family(out, "member_differences", "gauge", "Number of settings and authentication files that differ between the member and the primary.");
	for (int i = 0; i < status->nnodes; i++)
	{
		char		names[QDB_REASON_SIZE];

		put_sample(out, "member_differences", "node", status->nodes[i].member->name,
				   qdb_member_differences(status->nodes[i].member->id, names));
	}
	put_family(out, "member_primary", "gauge", "1 if the member is the primary.");
	for (int i = 0; i < status->nnodes; i++)
		put_sample(out, "member_primary", "node", status->nodes[i].member->name, status->nodes[i].primary);
	put_family(out, "member_router", "gauge", "1 if the member has the role router, and therefore no vote and no data.");
	for (int i = 0; i < status->nnodes; i++)
		put_sample(out, "member_router", "node", status->nodes[i].member->name, status->nodes[i].member->router);
	put_family(out, "member_eligible", "gauge", "1 if the member is eligible to become the primary.");
	for (int i = 0; i < status->nnodes; i++)
		put_sample(out, "member_eligible", "node", status->nodes[i].member->name,
				   status->nodes[i].eligible && status->nodes[i].member->drained_us == 0);
	put_family(out, "replication_lag_bytes", "gauge", "WAL that the member has not yet flushed.");
	for (int i = 0; i < status->nnodes; i++)
	{
		if (status->nodes[i].lag_bytes >= 0)
			put_sample(out, "replication_lag_bytes", "node", status->nodes[i].member->name,
					   status->nodes[i].lag_bytes);
	}
	put_family(out, "replication_lag_seconds", "gauge",
			   "Replay lag of the member, as measured by the primary.");
	for (int i = 0; i < status->nnodes; i++)
	{
		if (status->nodes[i].lag_us >= 0)
			put_sample(out, "replication_lag_seconds", "node", status->nodes[i].member->name,
					   status->nodes[i].lag_us / 1e6);
	}
	put_family(out, "wal_kept_bytes", "gauge", "WAL that this node retains for the member; under this node's own name, for all members.");
	for (int i = 0; i < status->nnodes; i++)
	{
		if (status->nodes[i].kept_bytes >= 0)
			put_sample(out, "wal_kept_bytes", "node", status->nodes[i].member->name,
					   status->nodes[i].kept_bytes);
	}
	put_family(out, "resync_done_bytes", "gauge", "Bytes processed by the member's current clone or rewind.");
	for (int i = 0; i < status->nnodes; i++)
	{
		if (status->nodes[i].progress.step[0] != '\0')
			put_sample(out, "resync_done_bytes", "node", status->nodes[i].member->name,
					   status->nodes[i].progress.done);
	}
	put_family(out, "resync_size_bytes", "gauge", "Total bytes to be processed by the member's current clone or rewind.");
	for (int i = 0; i < status->nnodes; i++)
	{
		if (status->nodes[i].progress.total != 0)
			put_sample(out, "resync_size_bytes", "node", status->nodes[i].member->name,
					   status->nodes[i].progress.total);
	}
}

static void
put_regions(StringInfo out, const QdbStatus *status)
{
	QdbRegionStatus regions[QDB_MAX_MEMBERS];
	int			n = qdb_collect_regions(status, regions);

	put_family(out, "member_region", "gauge", "1 for the region of each member that has one.");
	for (int i = 0; i < status->nnodes; i++)
	{
		const QdbMember *member = status->nodes[i].member;

		if (member->region[0] == '\0')
			continue;
		appendStringInfoString(out, "quantadb_member_region{node=");
		put_label(out, member->name);
		appendStringInfoString(out, ",region=");
		put_label(out, member->region);
		appendStringInfoString(out, "} 1\n");
	}
	put_family(out, "region_primary", "gauge", "1 if the current or last primary is in the region.");
	for (int i = 0; i < n; i++)
		put_sample(out, "region_primary", "region", regions[i].name, strcmp(regions[i].role, "primary") == 0);
	put_family(out, "region_active_nodes", "gauge", "Reachable data nodes of the region that are the primary or are streaming.");
	for (int i = 0; i < n; i++)
	{
		if (regions[i].has_data)
			put_sample(out, "region_active_nodes", "region", regions[i].name, regions[i].active_nodes);
	}
	put_family(out, "region_streams", "gauge", "WAL streams that enter the region.");
	for (int i = 0; i < n; i++)
		put_sample(out, "region_streams", "region", regions[i].name, regions[i].streams);
	put_family(out, "region_lag_bytes", "gauge", "WAL that no data node of the region has flushed yet.");
	for (int i = 0; i < n; i++)
	{
		if (regions[i].lag_bytes >= 0)
			put_sample(out, "region_lag_bytes", "region", regions[i].name, regions[i].lag_bytes);
	}
	put_family(out, "region_lag_seconds", "gauge", "Age of the oldest WAL that no data node of the region has flushed yet.");
	for (int i = 0; i < n; i++)
	{
		if (regions[i].lag_us >= 0)
			put_sample(out, "region_lag_seconds", "region", regions[i].name, regions[i].lag_us / 1e6);
	}
}

static const char *
stream_name(const QdbStatus *status, const QdbStreamStatus *stream)
{
	const QdbMember *member = qdb_member_by_id(status->state, stream->member);

	return member != NULL ? member->name : NULL;
}

static void
put_stream(StringInfo out, const QdbStatus *status, const QdbStreamStatus *streams,
		   const char *name, const char *type, const char *help, size_t offset)
{
	put_family(out, name, type, help);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const char *node = streams[i].member != 0 ? stream_name(status, &streams[i]) : NULL;

		if (node == NULL)
			continue;
		if (offset == offsetof(QdbStreamStatus, streaming))
			put_sample(out, name, "node", node, streams[i].streaming);
		else
			put_sample(out, name, "node", node, *(const uint64 *) ((const char *) &streams[i] + offset));
	}
}

static void
put_streams(StringInfo out, const QdbStatus *status)
{
	QdbStreamStatus *streams = palloc(sizeof(qdb_shared->streams));

	SpinLockAcquire(&qdb_shared->mutex);
	memcpy(streams, qdb_shared->streams, sizeof(qdb_shared->streams));
	SpinLockRelease(&qdb_shared->mutex);
	put_stream(out, status, streams, "stream_up", "gauge", "1 if this node is streaming WAL to the member.",
			   offsetof(QdbStreamStatus, streaming));
	put_stream(out, status, streams, "stream_raw_bytes_total", "counter",
			   "WAL sent to the member, before compression.", offsetof(QdbStreamStatus, bytes_raw));
	put_stream(out, status, streams, "stream_wire_bytes_total", "counter",
			   "Bytes sent to the member, after compression.", offsetof(QdbStreamStatus, bytes_wire));
	put_stream(out, status, streams, "stream_reconnects_total", "counter",
			   "Number of times that the member's WAL stream has reconnected.", offsetof(QdbStreamStatus, reconnects));
}

static void
put_server(StringInfo out, const QdbStatus *status)
{
	QdbServerStats stats;
	XLogRecPtr	end = status->wal_end;

	qdb_read_server_stats(&stats);
	put_family(out, "transactions_total", "counter", "Transactions in all databases, by result.");
	put_sample(out, "transactions_total", "result", "commit", stats.commits);
	put_sample(out, "transactions_total", "result", "rollback", stats.rollbacks);
	put_one(out, "queries_total", "counter", "Queries started.",
			pg_atomic_read_u64(&qdb_shared->counters.queries));
	put_one(out, "rows_read_total", "counter", "Rows read by scans in all databases.", stats.rows_read);
	put_one(out, "rows_written_total", "counter", "Rows inserted, updated or deleted.", stats.rows_written);
	put_one(out, "deadlocks_total", "counter", "Deadlocks in all databases.", stats.deadlocks);
	put_one(out, "temp_bytes_total", "counter", "Bytes written to temporary files.", stats.temp_bytes);
	put_one(out, "wal_end_bytes", "gauge", "End of this node's durable WAL, as a byte position.", end);
	put_one(out, "quorum_wal_bytes", "gauge", "End of the WAL stored on a quorum, as a byte position; 0 on a standby.",
			status->quorum_lsn);
	put_one(out, "commits_waiting", "gauge", "Sessions waiting for a quorum to acknowledge a commit.", qdb_count_waiting_commits());
	put_histogram(out, "commit_duration_seconds",
				  "Commit latency of write transactions, including the local WAL flush and the wait for a quorum.",
				  &qdb_shared->counters.commits);
}

static void
put_disk(StringInfo out)
{
	QdbDiskUsage disks[QDB_NDISKS];
	QdbVolume	volumes[QDB_MAX_VOLUMES];
	int			n = qdb_read_disks(disks);
	int			nvolumes = qdb_read_volumes(volumes);

	put_family(out, "disk_free_bytes", "gauge", "Space available to the server on the file system of the data directory, the WAL or a tablespace.");
	for (int i = 0; i < n; i++)
		put_sample(out, "disk_free_bytes", "folder", disks[i].name, disks[i].free_bytes);
	for (int i = 0; i < nvolumes; i++)
	{
		if (OidIsValid(volumes[i].tablespace) && volumes[i].space.size_bytes != 0)
			put_sample(out, "disk_free_bytes", "folder", volumes[i].name, volumes[i].space.free_bytes);
	}
	put_family(out, "disk_size_bytes", "gauge", "Size of the file system of the data directory, the WAL or a tablespace.");
	for (int i = 0; i < n; i++)
		put_sample(out, "disk_size_bytes", "folder", disks[i].name, disks[i].size_bytes);
	for (int i = 0; i < nvolumes; i++)
	{
		if (OidIsValid(volumes[i].tablespace) && volumes[i].space.size_bytes != 0)
			put_sample(out, "disk_size_bytes", "folder", volumes[i].name, volumes[i].space.size_bytes);
	}
	put_family(out, "disk_free_inodes", "gauge", "Inodes available to the server, if the file system counts them.");
	for (int i = 0; i < nvolumes; i++)
	{
		if (volumes[i].space.inodes != 0)
			put_sample(out, "disk_free_inodes", "folder", volumes[i].name, volumes[i].space.free_inodes);
	}
}

/* Of users; on a replica those that it would go on with. */
static void
put_slots(StringInfo out)
{
	QdbSlotUsage *slots;
	int			n = qdb_read_user_slots(&slots);

	put_family(out, "slot_kept_bytes", "gauge", "WAL retained on this node by the replication slot.");
	for (int i = 0; i < n; i++)
	{
		if (slots[i].kept_bytes >= 0)
			put_sample(out, "slot_kept_bytes", "slot", NameStr(slots[i].name), slots[i].kept_bytes);
	}
	put_family(out, "slot_lost", "gauge", "1 if the replication slot is invalidated on this node.");
	for (int i = 0; i < n; i++)
		put_sample(out, "slot_lost", "slot", NameStr(slots[i].name), slots[i].lost);
	put_family(out, "slot_active", "gauge", "1 if a consumer is using the replication slot. Only on the primary.");
	for (int i = 0; i < n && !RecoveryInProgress(); i++)
		put_sample(out, "slot_active", "slot", NameStr(slots[i].name), slots[i].active);
}

static void
put_webhooks(StringInfo out, const QdbStatus *status)
{
	put_one(out, "webhook_backlog_events", "gauge", "Events not yet delivered to the slowest webhook.",
			qdb_webhook_backlog(status->state));
	put_family(out, "webhook_calls_total", "counter", "Webhook requests made by this node, by result.");
	put_sample(out, "webhook_calls_total", "result", "ok", pg_atomic_read_u64(&qdb_shared->counters.webhooks_sent));
	put_sample(out, "webhook_calls_total", "result", "failed", pg_atomic_read_u64(&qdb_shared->counters.webhooks_failed));
	put_one(out, "webhook_events_lost_total", "counter", "Events dropped without being delivered to a webhook.",
			pg_atomic_read_u64(&qdb_shared->counters.webhooks_lost));
}

static double
routed(QdbRouterCount count)
{
	return pg_atomic_read_u64(qdb_router_count(count));
}

static void
put_router(StringInfo out)
{
	bool		runs = qdb_router_pid() != 0;

	put_one(out, "router_up", "gauge", "1 if the router of this node is listening and responsive.",
			qdb_router_fault(0) == NULL);
	put_one(out, "router_clients", "gauge", "Authenticated clients connected to the router.", runs ? routed(QDB_ROUTER_CLIENTS) : 0);
	put_one(out, "router_waiting_clients", "gauge", "Router clients waiting for a server to become available.", runs ? routed(QDB_ROUTER_WAITING) : 0);
	put_one(out, "router_connections_total", "counter", "Connections accepted by the router.", routed(QDB_ROUTER_ACCEPTED));
	put_one(out, "router_moved_total", "counter", "Sessions that the router moved to another backend.", routed(QDB_ROUTER_MOVED));
	put_one(out, "router_resent_total", "counter", "Statements that the router resent after losing a server connection.", routed(QDB_ROUTER_RESENT));
	put_one(out, "router_recovered_total", "counter", "Commits whose outcome the router recovered after losing a server connection.", routed(QDB_ROUTER_RECOVERED));
	put_one(out, "router_replayed_total", "counter", "Open transactions that were replayed on another server.", routed(QDB_ROUTER_REPLAYED));
	put_one(out, "router_replay_failed_total", "counter", "Replays of open transactions that failed.", routed(QDB_ROUTER_REPLAY_FAILED));
	put_one(out, "router_ended_total", "counter", "Sessions that the router closed because they could not be moved to another backend.", routed(QDB_ROUTER_ENDED));
}

static void
put_pool(StringInfo out, const QdbState *state)
{
	bool		runs = qdb_router_pid() != 0;

	put_one(out, "router_released_clients", "gauge", "Router clients whose backend has been released.",
			runs ? routed(QDB_ROUTER_RELEASED) : 0);
	put_one(out, "router_pinned_clients", "gauge", "Router clients whose session state ties them to their backend.",
			runs ? routed(QDB_ROUTER_PINNED) : 0);
	put_one(out, "router_queued_clients", "gauge", "Router clients waiting for room in the pool.",
			runs ? routed(QDB_ROUTER_QUEUED) : 0);
	put_one(out, "router_ready_links", "gauge", "Processes that the router keeps ready on likely successors.",
			runs ? routed(QDB_ROUTER_READY_LINKS) : 0);
	put_one(out, "router_memory_bytes", "gauge", "Memory that the router uses for its sessions.",
			runs ? routed(QDB_ROUTER_MEMORY) : 0);
	put_one(out, "router_memory_limit_bytes", "gauge", "Memory that the router may use for its sessions.",
			runs ? routed(QDB_ROUTER_MEMORY_LIMIT) : 0);
	put_one(out, "router_reattached_total", "counter", "Backends that the router started for released sessions.",
			routed(QDB_ROUTER_REATTACHED));
	put_one(out, "router_queue_seconds_total", "counter", "Time that router clients have waited for room in the pool.",
			routed(QDB_ROUTER_QUEUE_US) / 1e6);
	put_one(out, "router_rebalanced_total", "counter", "Read-only sessions that the router moved to spread the load.",
			routed(QDB_ROUTER_REBALANCED));
	put_family(out, "router_auto_transactions_total", "counter", "Transactions of sessions with the route auto.");
	put_sample(out, "router_auto_transactions_total", "kind", "replica_read", routed(QDB_ROUTER_REPLICA_READS));
	put_sample(out, "router_auto_transactions_total", "kind", "primary_read", routed(QDB_ROUTER_PRIMARY_READS));
	put_sample(out, "router_auto_transactions_total", "kind", "write", routed(QDB_ROUTER_PRIMARY_WRITES));
	put_sample(out, "router_auto_transactions_total", "kind", "lock", routed(QDB_ROUTER_PRIMARY_LOCKS));
	put_one(out, "router_auto_declined_total", "counter", "Requests that a replica got and left to the primary.",
			routed(QDB_ROUTER_DECLINED));
	put_one(out, "router_auto_handovers_total", "counter",
			"Transaction blocks that began on a replica and continued on the primary.", routed(QDB_ROUTER_HANDOVERS));
	put_family(out, "router_sessions", "gauge", "Sessions of this node's router that have a backend on each node.");
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (!member->witness)
			put_sample(out, "router_sessions", "node", member->name, runs ? qdb_node_sessions(member->id) : 0);
	}
}

static void
put_damage(StringInfo out)
{
	static const char *const kinds[QDB_NDAMAGE_KINDS] = {"page", "wal", "file", "table"};
	QdbDamage	damage;

	SpinLockAcquire(&qdb_shared->mutex);
	memcpy(&damage, &qdb_shared->damage, offsetof(QdbDamage, events));
	SpinLockRelease(&qdb_shared->mutex);
	put_family(out, "damage_found_total", "counter", "Cases of damage that this node has found on its disk.");
	for (int i = 0; i < QDB_NDAMAGE_KINDS; i++)
		put_sample(out, "damage_found_total", "kind", kinds[i], damage.found[i]);
	put_family(out, "damage_repaired_total", "counter", "Cases of damage that this node has repaired.");
	for (int i = 0; i < QDB_NDAMAGE_KINDS; i++)
		put_sample(out, "damage_repaired_total", "kind", kinds[i], damage.repaired[i]);
	put_family(out, "damage_unrepaired", "gauge", "1 if this node has damage that it could not repair yet.");
	for (int i = 0; i < QDB_NDAMAGE_KINDS; i++)
		put_sample(out, "damage_unrepaired", "kind", kinds[i], damage.unrepaired[i][0] != '\0');
}

void
qdb_get_metrics(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	StringInfo	out = &answer->body;

	answer->status = 200;
	answer->content_type = "text/plain; version=0.0.4; charset=utf-8";
	put_node(out, status);
	put_problems(out, status);
	put_raft(out, status);
	put_failover(out, status);
	put_nodes(out, status);
	put_regions(out, status);
	put_streams(out, status);
	put_server(out, status);
	put_limits(out, status);
	put_disk(out);
	put_damage(out);
	put_slots(out);
	put_router(out);
	put_pool(out, status->state);
	put_webhooks(out, status);
	qdb_call_features(put_metrics, out, status);
}
