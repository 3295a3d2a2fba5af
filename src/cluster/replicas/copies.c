/*-------------------------------------------------------------------------
 *
 * copies.c
 *		Make commits wait for a usable second copy if their quorum does not imply one.
 *
 * In a cluster of two servers, the quorum is the primary alone (I38).  Beside a witness, it can be the primary and WAL
 * that no other data node could replay (I39).  core/wal/standby_wait.c and core/election/witness.c decide.  This file
 * publishes the result, and wal/release.c applies it.
 *
 * Only one node can be the primary while commits wait for a learner, so a local file records that wait.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"

#include "base/datadir/file.h"
#include "base/status.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"
#include "core/election/health.h"
#include "core/wal/standby_wait.h"

#define WAIT_PATH		QDB_DIR "/awaits_learner"
#define WAIT_FORMAT		"format=1\n"
#define COPIED_PATH		QDB_DIR "/copied"
#define COPIED_FORMAT	"format=1\nlsn=%X/%X\ncrc=%08x\n"
#define RETRY_US		(10 * 1000 * 1000)

/* A learner of an earlier release is about to be restarted for its upgrade, which must not stop commits. */
#define AWAITED_LEVEL	7

static QdbAck witness_limit;

/*
 * A follower with an upstream has no space for WAL.  It needs no rewind, and if we kept WAL for one, two such
 * members could keep each other's disks full.
 */
bool
qdb_peer_follows(const QdbPeer *peer, const QdbGrant *grant)
{
	return grant != NULL && qdb_peer_connected(peer) && peer->promised == grant->epoch &&
		(strcmp(peer->state, qdb_node_state_text(QDB_NODE_REPLICA)) == 0 ||
		 strcmp(peer->state, qdb_node_state_text(QDB_NODE_PRIMARY)) == 0 ||
		 (strcmp(peer->state, qdb_node_state_text(QDB_NODE_FOLLOWER)) == 0 && peer->upstream != 0));
}

/* ---- a learner ---- */

/* One that does not wait for a second learner gets its vote at that moment instead. */
static bool
learner_has_caught_up(void)
{
	const QdbState *state = qdb_co.state;

	for (const QdbMember *member = state->members; member < state->members + state->nmembers; member++)
	{
		if (qdb_is_data_learner(member) && !member->alone && qdb_member_has_caught_up(member->id) &&
			qdb_mesh_peer(member->id)->level >= AWAITED_LEVEL)
			return true;
	}
	return false;
}

/* Until a node has a role in the current epoch, its state may be an old snapshot. */
static void
update_learner_wait(void)
{
	static bool loaded = false;
	static bool stored;
	static int64 next_write_us = 0;
	bool		is_primary = qdb_shared->seat.epoch != 0 && qdb_shared->seat.epoch == qdb_co.state->epoch;
	bool		waits;

	if (!is_primary && qdb_shared->node_state != QDB_NODE_REPLICA)
		return;
	if (!loaded)
		stored = qdb_file_presence(WAIT_PATH) != QDB_ABSENT;
	waits = loaded ? !qdb_shared->copies.ignores_learners : stored;
	loaded = true;
	waits = is_primary && qdb_learner_wait_step(qdb_co.state, waits, learner_has_caught_up());
	if (waits && !stored && qdb_co.now_us >= next_write_us)
	{
		stored = qdb_write_file(WAIT_PATH, WAIT_FORMAT, strlen(WAIT_FORMAT));
		next_write_us = stored ? 0 : qdb_co.now_us + RETRY_US;
	}
	else if (!waits && stored)
	{
		qdb_discard_file(WAIT_PATH);
		stored = false;
	}
	if (waits != qdb_shared->copies.ignores_learners)
		return;
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	qdb_shared->copies.ignores_learners = !waits;
	LWLockRelease(qdb_shared->state_lock);
	qdb_wake_streamer();
	if (waits)
		ereport(LOG, (errmsg("[replication] a learner has caught up, so commits wait for it unless durability is async")));
}

bool
qdb_awaits_learner(void)
{
	return !qdb_shared->copies.ignores_learners && qdb_depends_on_learner(qdb_co.state) &&
		!qdb_co.state->settings.async;
}

/* ---- a witness ---- */

static size_t
list_other_data_voters(QdbAck *voters)
{
	const QdbState *state = qdb_co.state;
	size_t		n = 0;

	for (const QdbMember *member = state->members; member < state->members + state->nmembers; member++)
	{
		const QdbPeer *peer = qdb_mesh_peer(member->id);

		if (qdb_is_data_voter(member) && member->id != qdb_co.self.member)
			voters[n++] = (QdbAck) {member->id, peer != NULL ? peer->stored.end : 0};
	}
	return n;
}

XLogRecPtr
qdb_keep_for_voters(XLogRecPtr from)
{
	QdbAck		voters[QDB_MAX_MEMBERS];
	size_t		n = list_other_data_voters(voters);

	return qdb_witness_keeps_from(qdb_co.state, voters, n, from, wal_segment_size);
}

static uint32
checksum_of(XLogRecPtr lsn)
{
	return qdb_crc32c(0, &lsn, sizeof(lsn));
}

/*
 * Returns a position that all these voters had reached, or 0.  It is stored now and then, because a voter that stays
 * away after a restart of this node would otherwise seem to lack all that the witness keeps.
 */
static XLogRecPtr
track_copied(const QdbAck *voters, size_t n, uint64 retention)
{
	static bool loaded = false;
	static XLogRecPtr copied = InvalidXLogRecPtr;
	XLogRecPtr	least = PG_UINT64_MAX;
	char		text[64] = "";
	uint32		high;
	uint32		low;
	uint32		crc;

	if (!loaded && qdb_read_file(COPIED_PATH, text, sizeof(text) - 1) > 0 &&
		sscanf(text, COPIED_FORMAT, &high, &low, &crc) == 3 && crc == checksum_of((uint64) high << 32 | low))
		copied = (uint64) high << 32 | low;
	loaded = true;
	for (size_t i = 0; i < n; i++)
		least = Min(least, voters[i].lsn);
	if (n > 0 && least != InvalidXLogRecPtr && (least < copied || least - copied >= retention / 8))
	{
		copied = least;
		snprintf(text, sizeof(text), COPIED_FORMAT, LSN_FORMAT_ARGS(copied), checksum_of(copied));
		(void) qdb_write_file(COPIED_PATH, text, strlen(text));
	}
	return copied;
}

/* This node's own limit counts too, because the voter catches up from its WAL. */
static QdbAck
find_witness_limit(void)
{
	const QdbState *state = qdb_co.state;
	QdbAck		voters[QDB_MAX_MEMBERS];
	size_t		n = list_other_data_voters(voters);
	uint64		retention_mb = qdb_wal_retention_limit_mb;
	XLogRecPtr	kept_from = InvalidXLogRecPtr;
	XLogRecPtr	copied;

	for (const QdbMember *member = state->members; member < state->members + state->nmembers; member++)
	{
		const QdbPeer *peer = member->witness && member->role == QDB_ROLE_VOTER ? qdb_mesh_peer(member->id) : NULL;

		if (peer == NULL)
			continue;
		kept_from = Max(kept_from, peer->kept_from);
		if (peer->retention_mb != 0)
			retention_mb = Min(retention_mb, peer->retention_mb);
	}
	copied = track_copied(voters, n, retention_mb << 20);
	if (state->ngrants > 0)
		copied = Min(copied, state->grants[state->ngrants - 1].fork);
	return qdb_witness_limit(voters, n, copied, kept_from, retention_mb << 20, wal_segment_size);
}

/* Every member keeps this current, so that it applies from the moment of a promotion. */
static void
update_witness_limit(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	XLogRecPtr	before = witness_limit.lsn;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		QdbPeer    *peer = qdb_mesh_slot(i);

		if (peer->member != 0)
			qdb_note_stored(&peer->stored, grant, qdb_peer_follows(peer, grant), peer->wal_end);
	}
	if (!qdb_has_voting_witness(qdb_co.state))
		return;
	witness_limit = find_witness_limit();
	pg_atomic_write_u64(&qdb_shared->copies.witness_limit, witness_limit.lsn);
	if (witness_limit.lsn > before && before < qdb_co.wal_end && qdb_shared->seat.epoch != 0)
		qdb_wake_streamer();
}

void
qdb_copies_turn(void)
{
	update_learner_wait();
	update_witness_limit();
}

/* ---- why commits wait ---- */

/* Returns the members with tables that stream from this primary, and the primary itself. */
static size_t
list_streaming(QdbAck *streaming)
{
	uint64		ids[QDB_MAX_MEMBERS];
	size_t		n = 0;

	SpinLockAcquire(&qdb_shared->mutex);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
		ids[i] = qdb_shared->streams[i].streaming ? qdb_shared->streams[i].member : 0;
	SpinLockRelease(&qdb_shared->mutex);
	streaming[n++] = (QdbAck) {qdb_co.self.member, 1};
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbMember *member = ids[i] != 0 ? qdb_member_by_id(qdb_co.state, ids[i]) : NULL;

		if (member != NULL && !member->witness)
			streaming[n++] = (QdbAck) {member->id, 1};
	}
	return n;
}

static const char *
first_learner(void)
{
	const QdbMember *member = qdb_co.state->members;

	while (!qdb_is_data_learner(member))
		member++;
	return member->name;
}

const char *
qdb_why_commits_lack_copy(void)
{
	static QdbCommitWatch watch;
	static char why[QDB_REASON_SIZE];
	const QdbState *state = qdb_co.state;
	const QdbMember *behind = qdb_member_by_id(state, witness_limit.member);
	bool		listed = qdb_shared->standby_wait.active && qdb_count_voters(state) == 1;
	bool		learner = qdb_awaits_learner();
	bool		witness = qdb_has_voting_witness(state) && behind != NULL && witness_limit.lsn < qdb_co.wal_end;
	QdbAck		streaming[QDB_MAX_MEMBERS + 1];
	size_t		n = list_streaming(streaming);
	QdbCommitSigns signs = {
		.now_us = qdb_co.now_us,
		.waits = (listed || learner || witness) && !RecoveryInProgress() && qdb_may_write() && !qdb_is_async(state),
		.majority_streams = listed || (learner ? qdb_learner_lsn : qdb_quorum_lsn) (state, streaming, n) != 0,
		.flush = qdb_co.wal_end,
		.quorum = pg_atomic_read_u64(&qdb_shared->quorum.released)
	};

	if (qdb_why_commits_stall(&watch, &signs, qdb_stall_timeout_ms * INT64CONST(1000)) == NULL)
		return NULL;
	if (listed)
		return "commits cannot complete: they wait for a synchronous standby; start one, or set durability to async";
	if (learner)
		snprintf(why, sizeof(why),
				 "commits cannot complete: they wait for a second copy on node %s; start that node, remove it, or set durability to async",
				 first_learner());
	else
		snprintf(why, sizeof(why),
				 "commits cannot complete: node %s is too far behind to catch up from a witness; start that node, remove it, raise quantadb.wal_retention_limit, or set durability to async",
				 behind->name);
	return why;
}
