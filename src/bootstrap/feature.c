/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Start the bootstrap worker, and end the forming phase of a new cluster.
 *
 * The engine reads the list of voters and a status that this feature publishes (base/bootstrap.h).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <limits.h>

#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "bootstrap/internal.h"
#include "cluster/membership/membership.h"
#include "cluster/part.h"
#include "http/http.h"

#define WAITING_MS		500
#define RESTART_US		(1000 * 1000)
#define PROPOSE_US		(100 * 1000)

static QdbWorker worker = {
	"quantadb bootstrap", "qdb_bootstrap_main", BgWorkerStart_ConsistentState,.connects = true,.pause_us = RESTART_US
};

static bool proposing = false;
static int64 next_proposal_us = 0;

static void
proposal_done(uint64 unused, uint64 unused2, bool known, QdbResult result)
{
	proposing = false;
	next_proposal_us = qdb_co.now_us + PROPOSE_US;
}

/* A shorter list on one standby must not make the primary accept writes. */
static bool
primary_has_list(const QdbVoters *voters)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbPeer *peer;

	if (grant == NULL)
		return false;
	if (grant->holder == qdb_co.self.member)
		return true;
	peer = qdb_mesh_peer(grant->holder);
	return qdb_peer_connected(peer) && peer->level != 0 && peer->voters_digest == qdb_voters_digest(voters);
}

static void
continue_forming(void)
{
	const QdbVoters *voters = qdb_listed_voters();
	int			missing;
	bool		complete = qdb_may_end_forming(voters, qdb_co.state, &missing);

	if (!qdb_majority_is_reachable())
		(void) qdb_set_bootstrap_reason("the new cluster has no majority; start the missing voters; " QDB_FORMING_REMEDY);
	else if (missing >= 0)
	{
		char		entry[QDB_ADDRESS_SIZE];
		char		why[QDB_REASON_SIZE];

		qdb_write_address(voters->entries[missing].address.host, voters->entries[missing].address.port, entry);
		snprintf(why, sizeof(why), "waiting for %s to get a vote in the new cluster", entry);
		(void) qdb_set_bootstrap_reason(why);
	}
	else
		(void) qdb_set_bootstrap_reason("waiting for the primary to confirm that all servers in its quantadb.voters have a vote");

	if (complete && !proposing && qdb_co.now_us >= next_proposal_us && primary_has_list(voters))
	{
		QdbCommand	command = {.type = QDB_CMD_FORMED,.membership = qdb_co.state->membership};

		proposing = true;
		if (!qdb_propose(&command, proposal_done, 0, 0))
			proposing = false;
	}
}

/* This covers the founder, and a member that was given the file by mistake. */
static void
use_up_permission(void)
{
	static bool done = false;

	if (!done && qdb_file_exists(QDB_CREATE_SIGNAL_FILE))
		(void) durable_unlink(QDB_CREATE_SIGNAL_FILE, LOG);
	done = true;
}

static int
poll_bootstrap(void)
{
	if (qdb_shared->member)
		use_up_permission();
	if (!qdb_awaits_cluster())
	{
		if (qdb_shared->member && qdb_co.raft != NULL && qdb_co.state->nmembers > 0 && qdb_check_forming(qdb_co.state))
			continue_forming();
		return INT_MAX;
	}
	if (qdb_worker_is_due(&worker) && !qdb_bootstrap_worker_exists() && !qdb_start_worker(&worker))
		(void) qdb_set_bootstrap_reason("no background worker slot is free; increase max_worker_processes");
	return WAITING_MS;
}

static const QdbCoordinatorPart part = {
	.tick = qdb_repair_tick,
	.poll = poll_bootstrap,
	.denies_vote = qdb_vote_is_unlisted,
	.denies_role = qdb_role_is_unlisted,
};

const QdbFeature qdb_bootstrap_feature = {
	.define_settings = qdb_define_bootstrap_settings,
	.shmem_request = qdb_bootstrap_shmem_request,
	.shmem_startup = qdb_bootstrap_shmem_startup,
	.coordinator = &part,
	.routes = qdb_bootstrap_routes,
	.knows_joiner = qdb_is_status_token,
};
