/*-------------------------------------------------------------------------
 *
 * node.c
 *		The problems that a node finds in itself.
 *
 *-------------------------------------------------------------------------
 */
#include "core/problems/judge.h"

#include <inttypes.h>
#include <stddef.h>

#include "core/report/text.h"

#define SECOND_US			INT64_C(1000000)
#define STALLED_US			(3 * SECOND_US / 2)
#define SLOW_FLUSH_US		(3 * SECOND_US / 2)
#define SLOW_READ_US		(SECOND_US / 2)
#define SLOW_REPLAY_US		(5 * SECOND_US)
#define REPLAY_LAG_US		(30 * SECOND_US)
#define ARCHIVE_SEGMENTS	16

/* Tools that renew certificates do so with a third of the lifetime left, or earlier, so they cause no warning. */
#define EXPIRY_WARNING_S	(30 * 86400)
#define EXPIRY_WARNING_PART	5

/* This is a little after the default of vacuum_failsafe_age, so autovacuum has already had its chance. */
#define FEW_IDS				500000000

static bool
is_set(const char *text)
{
	return text != NULL && text[0] != '\0';
}

static void
judge_health(const QdbNodeFacts *f, QdbProblemList *list)
{
	if (is_set(f->failure) && f->primary)
		qdb_add_problem(list, QDB_PROBLEM_COMMITS_STALLED, f->member, NULL, "primary %s: %s", f->name, f->failure);
	else if (is_set(f->failure) || is_set(f->sickness))
		qdb_add_problem(list, QDB_PROBLEM_UNHEALTHY, f->member, NULL, "node %s is unhealthy: %s", f->name,
						is_set(f->failure) ? f->failure : f->sickness);
	if (is_set(f->damage))
		qdb_add_problem(list, QDB_PROBLEM_DAMAGED, f->member, f->damage,
						"node %s has damage that is not repaired", f->name);
	else if (is_set(f->unfit))
		qdb_add_problem(list, QDB_PROBLEM_NOT_ELIGIBLE, f->member, f->unfit, "node %s has a fault", f->name);
	if (f->damage_found)
		qdb_add_problem(list, QDB_PROBLEM_DAMAGE_FOUND, f->member, NULL,
						"node %s has found damage on its disk", f->name);
	if (f->stalled_us >= STALLED_US)
		qdb_add_problem(list, QDB_PROBLEM_INTERRUPTED, f->member, NULL,
						"the coordinator of node %s stalled for %" PRId64 " ms", f->name, f->stalled_us / 1000);
}

static void
judge_services(const QdbNodeFacts *f, QdbProblemList *list)
{
	if (is_set(f->stuck_workers))
		qdb_add_problem(list, QDB_PROBLEM_WORKER_STUCK, f->member, NULL,
						"node %s has a worker that is not responding: %s", f->name, f->stuck_workers);
	if (is_set(f->router_fault))
		qdb_add_problem(list, QDB_PROBLEM_ROUTER_DOWN, f->member, NULL,
						"the router of node %s %s", f->name, f->router_fault);
	if (is_set(f->links_down))
		qdb_add_problem(list, QDB_PROBLEM_LINK_DOWN, f->member, f->links_down, "node %s cannot use a link", f->name);
	if (is_set(f->refused_workers))
		qdb_add_problem(list, QDB_PROBLEM_WORKER_SLOTS, f->member, NULL,
						"node %s has no free background worker slot for %s", f->name, f->refused_workers);
	if (f->connection_limit > 0 && f->connections * INT64_C(10) >= f->connection_limit * INT64_C(9))
		qdb_add_problem(list, QDB_PROBLEM_CONNECTION_SLOTS, f->member, NULL,
						"node %s has %d connections, and refuses ordinary users at %d",
						f->name, f->connections, f->connection_limit);
	if (is_set(f->lost_slots))
		qdb_add_problem(list, QDB_PROBLEM_SLOT_LOST, f->member, f->lost_slots,
						"a replication slot is invalidated on node %s", f->name);

	/* The first attempt may simply be running. */
	if (f->archive_attempts > 1)
		qdb_add_problem(list, QDB_PROBLEM_ARCHIVE_FAILING, f->member, NULL,
						"WAL archiving is failing on node %s", f->name);
}

static void
judge_standby(const QdbNodeFacts *f, QdbProblemList *list)
{
	int64_t		late_us = f->replay_lag_us - f->apply_delay_us;

	if (late_us >= REPLAY_LAG_US || (f->apply_delay_us == 0 && f->replay_lag_bytes > QDB_LAG_BYTES))
		qdb_add_problem(list, QDB_PROBLEM_REPLAY_LAG, f->member, NULL,
						"replay on node %s is %" PRId64 " s and %" PRId64 " MB behind",
						f->name, f->replay_lag_us / SECOND_US, f->replay_lag_bytes >> 20);
	else if (late_us >= SLOW_REPLAY_US)
		qdb_add_problem(list, QDB_PROBLEM_STANDBY_SLOW, f->member, NULL,
						"replay on node %s fell %" PRId64 " s behind", f->name, f->replay_lag_us / SECOND_US);
	if (f->flush_lag_us >= SLOW_FLUSH_US)
		qdb_add_problem(list, QDB_PROBLEM_STANDBY_SLOW, f->member, NULL,
						"node %s needed %" PRId64 " ms or more to store WAL", f->name, f->flush_lag_us / 1000);
}

static void
judge_primary(const QdbNodeFacts *f, QdbProblemList *list)
{
	if (is_set(f->refusal))
		qdb_add_problem(list, QDB_PROBLEM_WRITES_REFUSED, f->member, NULL,
						"primary %s refuses writes: %s", f->name, f->refusal);
	if (f->xids_left <= 0)
		qdb_add_problem(list, QDB_PROBLEM_XIDS_EXHAUSTED, f->member, NULL,
						"primary %s refuses writes to avoid transaction ID wraparound", f->name);
	else if (f->xids_left < FEW_IDS)
		qdb_add_problem(list, QDB_PROBLEM_XID_WRAPAROUND, f->member, NULL,
						"only %" PRId64 " transaction IDs are left before writes stop", f->xids_left);

	/* Without multixact IDs, only the statements that share a row lock fail. */
	if (f->multixacts_left < FEW_IDS)
		qdb_add_problem(list, QDB_PROBLEM_MULTIXACT_WRAPAROUND, f->member, NULL,
						"only %" PRId64 " multixact IDs are left before shared row locks fail",
						f->multixacts_left > 0 ? f->multixacts_left : 0);
	if (f->unarchived_segments >= ARCHIVE_SEGMENTS)
		qdb_add_problem(list, QDB_PROBLEM_ARCHIVE_BEHIND, f->member, NULL,
						"%" PRId64 " WAL segments are waiting to be archived", f->unarchived_segments);
	if (is_set(f->retaining_slots))
		qdb_add_problem(list, QDB_PROBLEM_SLOT_KEEPS_WAL, f->member, f->retaining_slots,
						"a replication slot retains more than 2 GB of WAL");
	if (f->slow_commits * 100 > f->commits)
		qdb_add_problem(list, QDB_PROBLEM_COMMITS_SLOW, f->member, NULL,
						"more than 1%% of the commits on node %s took over a second", f->name);
}

void
qdb_judge_node(const QdbNodeFacts *facts, QdbProblemList *list)
{
	judge_health(facts, list);
	judge_services(facts, list);
	if (facts->primary)
		judge_primary(facts, list);
	else
		judge_standby(facts, list);
}

void
qdb_judge_disk(const QdbNodeFacts *facts, const char *disk, int64_t free_bytes, int64_t used_bytes,
			   QdbProblemList *list)
{
	if (free_bytes >= 0 && free_bytes < (free_bytes + used_bytes) / 10)
		qdb_add_problem(list, QDB_PROBLEM_DISK_FILLING, facts->member, NULL,
						"less than 10%% of the %s disk is free on node %s (%" PRId64 " MB)",
						disk, facts->name, free_bytes >> 20);
}

void
qdb_judge_volume(const QdbNodeFacts *facts, const char *disk, uint64_t inodes, uint64_t free_inodes, int64_t read_us,
				 QdbProblemList *list)
{
	if (free_inodes < inodes / 10)
		qdb_add_problem(list, QDB_PROBLEM_DISK_FILLING, facts->member, NULL,
						"less than 10%% of the inodes of the %s disk are free on node %s", disk, facts->name);
	if (read_us >= SLOW_READ_US)
		qdb_add_problem(list, QDB_PROBLEM_DISK_SLOW, facts->member, NULL,
						"a read from the %s disk takes %" PRId64 " ms on node %s", disk, read_us / 1000, facts->name);
}

/* The list has one entry of a kind for each member, so it names the certificate that expires first. */
void
qdb_judge_certificates(const QdbNodeFacts *facts, const QdbCertificateFacts *certificates, int n, int64_t unix_us,
					   QdbProblemList *list)
{
	const QdbCertificateFacts *first[2] = {NULL, NULL}; /* expiring, expired */
	char		time[QDB_TIME_TEXT_SIZE];

	for (const QdbCertificateFacts *c = certificates; c < certificates + n; c++)
	{
		int64_t		left_s = c->end_s - unix_us / SECOND_US;
		bool		expired = left_s < 0;

		if ((expired || (left_s < EXPIRY_WARNING_S && left_s < c->lifetime_s / EXPIRY_WARNING_PART)) &&
			(first[expired] == NULL || c->end_s < first[expired]->end_s))
			first[expired] = c;
	}
	for (int expired = 0; expired < 2; expired++)
	{
		if (first[expired] != NULL)
			qdb_add_problem(list, expired ? QDB_PROBLEM_CERTIFICATE_EXPIRED : QDB_PROBLEM_CERTIFICATE_EXPIRING,
							facts->member, NULL, "on node %s, %s %s at %.19sZ", facts->name, first[expired]->what,
							expired ? "expired" : "expires", qdb_write_utc(first[expired]->end_s * SECOND_US, time));
	}
}
