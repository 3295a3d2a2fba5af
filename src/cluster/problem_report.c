/*-------------------------------------------------------------------------
 *
 * problem_report.c
 *		Collect the facts about this node, and exchange the resulting problems with the other members.
 *
 * The decisions are in core/problems.  Nothing in the cluster acts on a report, so a lost one does no harm.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "utils/timestamp.h"

#include "base/archived.h"
#include "base/feature.h"
#include "base/monitor/usage.h"
#include "base/monitor/user_slots.h"
#include "base/router/shmem.h"
#include "base/monitor/vitals.h"
#include "base/write_refusal.h"
#include "cluster/election/election.h"
#include "cluster/peers/peers.h"
#include "core/problems/judge.h"
#include "net/expiry.h"

#define LOOK_US				USECS_PER_SEC
#define REPORT_LIFE_US		(5 * USECS_PER_SEC)
#define ROUTER_START_US		(10 * USECS_PER_SEC)
#define WORKER_STUCK_US		(5 * USECS_PER_SEC)
#define SLOT_BYTES			(INT64CONST(2) << 30)

static QdbPeerWatch peers[QDB_MAX_MEMBERS];
static int64 stalled_us = 0;

/* Since when the coordinator has run without a stall.  If the whole machine stood still, no other process is stuck. */
static int64 watched_us = 0;

/* Returns NULL if the member is not in the replicated state. */
static QdbPeerWatch *
find_peer(uint64 member)
{
	QdbPeerWatch *unused = NULL;

	if (qdb_member_by_id(qdb_co.state, member) == NULL)
		return NULL;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (peers[i].member == member)
			return &peers[i];
	}
	for (int i = 0; i < QDB_MAX_MEMBERS && unused == NULL; i++)
	{
		if (qdb_member_by_id(qdb_co.state, peers[i].member) == NULL)
			unused = &peers[i];
	}
	if (unused != NULL)
		*unused = (QdbPeerWatch) {.member = member};
	return unused;
}

void
qdb_note_peer_time(const QdbPeer *sender, uint64 unix_us)
{
	QdbPeerWatch *peer = find_peer(sender->member);

	/* The bound keeps differences of offsets from overflowing. */
	if (peer != NULL && unix_us != 0 && unix_us < PG_INT64_MAX / 4)
		qdb_watch_clock(peer, (int64) unix_us - qdb_unix_us(), qdb_now_us());
}

/* Members look for problems in the turns of their coordinators, which can be as rare as heartbeats. */
static int64
report_expiry_us(void)
{
	return qdb_now_us() + REPORT_LIFE_US + 2 * qdb_heartbeat_interval_us();
}

void
qdb_receive_problems(QdbPeer *sender, const QdbFrame *frame)
{
	QdbProblemReport report = {.length = Min(frame->length, QDB_PROBLEM_REPORT_BYTES)};

	if (report.length > 0)
		memcpy(report.bytes, frame->payload, report.length);
	qdb_store_problem_report(sender->member, &report, report_expiry_us());
}

/* ---- facts ---- */

static char *
new_text(void)
{
	return palloc0(QDB_REASON_SIZE);
}

/* A member that cannot be elected anyway has its role in why_not, which hides its other faults. */
static const char *
find_fault(void)
{
	char	   *why = new_text();

	if (qdb_find_problem(why))
		return why;
	if (qdb_is_witness())
		return NULL;
	if (qdb_shared->node_state == QDB_NODE_REPLICA && !qdb_effects.limits_demanded(why))
		return why;
	return qdb_reservation();
}

static void
read_health(QdbNodeFacts *facts)
{
	static uint64 last_found = 0;
	uint64		found = 0;

	SpinLockAcquire(&qdb_shared->mutex);
	for (int kind = 0; kind < QDB_NDAMAGE_KINDS; kind++)
		found += qdb_shared->damage.found[kind];
	facts->archive_attempts = qdb_shared->problems.archive_attempts;
	SpinLockRelease(&qdb_shared->mutex);
	facts->damage_found = found != last_found;
	last_found = found;
	facts->failure = qdb_shared->service.failure;
	facts->sickness = qdb_sickness();
	facts->damage = qdb_unrepaired_damage();
	facts->unfit = find_fault();
	facts->stalled_us = stalled_us;
	stalled_us = 0;
}

/* A worker has no beat while it starts. */
static bool
is_stuck(pid_t pid, int64 beat_us)
{
	return pid != 0 && beat_us != 0 && qdb_co.now_us - Max(beat_us, watched_us) >= WORKER_STUCK_US;
}

static void
read_workers(QdbNodeFacts *facts)
{
	char	   *stuck = new_text();
	QdbSharedWorkers workers;

	SpinLockAcquire(&qdb_shared->mutex);
	workers = qdb_shared->workers;
	SpinLockRelease(&qdb_shared->mutex);
	if (is_stuck(workers.http_pid, workers.http_beat_us))
		qdb_append_name(stuck, "quantadb http");
	if (is_stuck(workers.streamer_pid, workers.streamer_beat_us))
		qdb_append_name(stuck, "quantadb streamer");
	facts->stuck_workers = stuck;
}

/* The routers start when the server accepts sessions. */
static void
read_routers(QdbNodeFacts *facts)
{
	static int64 serving_since_us = 0;
	char	   *links = new_text();

	if (!facts->primary && qdb_shared->node_state != QDB_NODE_REPLICA && qdb_shared->node_state != QDB_NODE_ROUTER)
		serving_since_us = 0;
	else if (serving_since_us == 0)
		serving_since_us = qdb_co.now_us;
	if (serving_since_us == 0 || qdb_co.now_us - serving_since_us < ROUTER_START_US)
		return;
	if (qdb_router_port != 0 && (!qdb_is_witness() || qdb_is_router_member()))
		facts->router_fault = qdb_router_fault(watched_us);
	for (int i = 0; i < QDB_MAX_LINKS && !qdb_is_witness(); i++)
	{
		QdbLinkStatus link;

		if (qdb_co.state->links.links[i].port == 0)
			continue;
		qdb_read_link_status(qdb_co.state, i, &link);
		if (link.why_not[0] != '\0')
			qdb_append_name(links, qdb_co.state->links.links[i].name);
	}
	facts->links_down = links;
}

static void
read_usage(QdbNodeFacts *facts)
{
	QdbSlotUsage *slots;
	int			nslots = qdb_read_user_slots(&slots);
	char	   *lost = new_text();
	char	   *retaining = new_text();
	char	   *workers = new_text();

	for (int i = 0; i < nslots; i++)
	{
		if (slots[i].lost)
			qdb_append_name(lost, NameStr(slots[i].name));
		else if (slots[i].kept_bytes > SLOT_BYTES)
			qdb_append_name(retaining, NameStr(slots[i].name));
	}
	qdb_list_refused_workers(workers);
	facts->lost_slots = lost;
	facts->retaining_slots = retaining;
	facts->refused_workers = workers;
	facts->connections = qdb_count_connections();
	facts->connection_limit = qdb_is_witness() ? 0 : qdb_connection_limit();
}

/* Replay is measured against this node's own WAL, so that an absent primary does not look like lag. */
static void
read_lag(QdbNodeFacts *facts)
{
	static QdbLagTracker tracker;
	XLogRecPtr	replayed = GetXLogReplayRecPtr(NULL);
	bool		streaming = qdb_shared->node_state == QDB_NODE_REPLICA;

	facts->flush_lag_us = streaming ? qdb_shared->flush_lag_us : 0;
	if (!streaming || qdb_is_witness() || replayed >= qdb_co.wal_end)
	{
		qdb_lag_reset(&tracker);
		return;
	}
	if (tracker.n == 0 || tracker.samples[tracker.n - 1].lsn < qdb_co.wal_end)
		qdb_lag_sent(&tracker, qdb_co.wal_end, qdb_co.now_us);
	qdb_lag_reached(&tracker, replayed, qdb_co.now_us);
	facts->replay_lag_bytes = (int64) (qdb_co.wal_end - replayed);
	facts->replay_lag_us = tracker.n > 0 ? qdb_co.now_us - tracker.samples[0].time_us : 0;
	facts->apply_delay_us = recovery_min_apply_delay * INT64CONST(1000);
}

static void
read_commits(QdbNodeFacts *facts)
{
	static uint64 last_counts[QDB_NBUCKETS + 1];

	for (int i = 0; i <= QDB_NBUCKETS; i++)
	{
		uint64		count = pg_atomic_read_u64(&qdb_shared->counters.commits.counts[i]);

		facts->commits += count - last_counts[i];
		if (i > 0 && qdb_bucket_bounds[i - 1] >= USECS_PER_SEC)
			facts->slow_commits += count - last_counts[i];
		last_counts[i] = count;
	}
}

/* The archived position is unknown or old until the first segment of this primary is archived. */
static int64
count_unarchived(void)
{
	static XLogRecPtr first_end = InvalidXLogRecPtr;
	XLogRecPtr	archived = qdb_archived_lsn(qdb_co.state);

	if (first_end == InvalidXLogRecPtr)
		first_end = qdb_co.wal_end;
	archived = Max(archived, first_end);
	if (!XLogArchivingActive() || archived >= qdb_co.wal_end)
		return 0;
	return (int64) ((qdb_co.wal_end - archived) / wal_segment_size);
}

/* A router member has no probes, and only one volume. */
static void
judge_disks(const QdbNodeFacts *facts, QdbProblemList *list)
{
	QdbVolume	volumes[QDB_MAX_VOLUMES];
	QdbVolumeSpace own;
	int			n = qdb_read_volumes(volumes);

	if (qdb_is_router_member() && qdb_measure_volume(".", &own))
		qdb_judge_disk(facts, "data", own.free_bytes, own.used_bytes, list);
	for (int i = 0; i < n; i++)
	{
		const char *name = strcmp(volumes[i].name, "wal") == 0 ? "WAL" : volumes[i].name;
		const QdbVolumeSpace *space = &volumes[i].space;

		qdb_judge_disk(facts, name, space->free_bytes, space->used_bytes, list);
		qdb_judge_volume(facts, name, space->inodes, space->free_inodes, volumes[i].read_us, list);
	}
}

static void
judge_certificates(const QdbNodeFacts *facts, QdbProblemList *list)
{
	int			n;
	const QdbCertificateFacts *certificates = qdb_certificates_in_use(&n);

	qdb_judge_certificates(facts, certificates, n, qdb_unix_us(), list);
}

static void
judge_peers(const QdbNodeFacts *facts, QdbProblemList *list)
{
	QdbPeerFacts others[QDB_MAX_MEMBERS];
	int			n = 0;

	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];
		const QdbPeer *seen = qdb_mesh_peer(member->id);
		QdbPeerWatch *peer = member->id != facts->member && seen != NULL ? find_peer(member->id) : NULL;

		if (peer == NULL)
			continue;
		others[n].name = member->name;
		others[n].connected = qdb_peer_connected(seen);
		others[n].working = member->router || strcmp(seen->state, "replica") == 0 ||
			strcmp(seen->state, "primary") == 0;
		others[n].boot = seen->boot;
		others[n++].watch = peer;
	}
	qdb_judge_peers(facts, others, n, qdb_co.now_us, list);
}

static void
find_problems(QdbProblemList *list)
{
	QdbNodeFacts facts = {
		.member = qdb_co.self.member,
		.name = qdb_co.self.name,
		.primary = qdb_shared->node_state == QDB_NODE_PRIMARY
	};

	read_health(&facts);
	read_workers(&facts);
	read_routers(&facts);
	read_usage(&facts);
	read_lag(&facts);
	if (facts.primary)
	{
		facts.refusal = qdb_why_writes_are_refused();
		facts.xids_left = qdb_xids_left();
		facts.multixacts_left = qdb_multixacts_left();
		facts.unarchived_segments = count_unarchived();
		read_commits(&facts);
	}
	qdb_judge_node(&facts, list);
	judge_disks(&facts, list);
	judge_certificates(&facts, list);
	judge_peers(&facts, list);
	qdb_call_features(own_problems, list);
}

/* ---- the report ---- */

static void
publish(const QdbProblemList *list)
{
	QdbProblemReport report;

	qdb_encode_problems(list, &report);
	qdb_store_problem_report(qdb_co.self.member, &report, report_expiry_us());
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbPeer *peer = qdb_mesh_peer(qdb_co.state->members[i].id);

		if (peer != NULL && peer->level != 0)
			(void) qdb_mesh_send(peer->member, QDB_FRAME_PROBLEMS, report.bytes, report.length);
	}
}

/* A change of these is reported at once, so that the list agrees with the health checks. */
static bool
has_changed(void)
{
	static bool was_failing = false;
	static bool had_reason = false;
	static bool was_refusing = false;
	bool		failing = qdb_shared->service.failure[0] != '\0';
	bool		has_reason = qdb_co.why_not[0] != '\0';
	bool		refusing = qdb_shared->node_state == QDB_NODE_PRIMARY && qdb_why_writes_are_refused() != NULL;
	bool		changed = failing != was_failing || has_reason != had_reason || refusing != was_refusing;

	was_refusing = refusing;
	was_failing = failing;
	had_reason = has_reason;
	return changed;
}

void
qdb_problems_tick(void)
{
	static QdbProblemList lists[2];
	static int	current = 0;
	static int64 last_turn_us = 0;
	static int64 next_look_us = 0;
	const QdbProblemList *previous = &lists[current];

	if (last_turn_us != 0)
		stalled_us = Max(stalled_us, qdb_co.now_us - last_turn_us - qdb_heartbeat_interval_us());
	if (last_turn_us == 0 || qdb_co.now_us - last_turn_us >= WORKER_STUCK_US / 2)
		watched_us = qdb_co.now_us;
	last_turn_us = qdb_co.now_us;
	if (!has_changed() && qdb_co.now_us < next_look_us)
		return;
	next_look_us = qdb_co.now_us + LOOK_US;
	current = 1 - current;
	lists[current].n = 0;
	find_problems(&lists[current]);
	qdb_keep_notices(&lists[current], previous, qdb_co.now_us);
	if (lists[current].n > 0 || previous->n > 0)
		publish(&lists[current]);
}
