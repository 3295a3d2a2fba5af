/*-------------------------------------------------------------------------
 *
 * retention.c
 *		Which WAL this node keeps for the other members.
 *
 * Every node does, not only the primary: after a failover the new one must have what
 * a slow member lacks.  Peers say in their heartbeats where their last checkpoint
 * begins; the arithmetic is core/wal/retain.c's.  The streamer holds the WAL by a slot
 * (wal/retain.c).
 *
 * The archive counts as one more member: the next primary archives what this one has not.
 * No clone can make up for that WAL, so it is kept for as long as the disk has room.
 *
 * A member that this boot has not heard yet may need anything: the slot stays where it
 * is.  Past quantadb.wal_retention_limit it moves on all the same, and the journal says whom
 * that costs a clone.  Only the voters on which the primary depends are exempt (lead.c), and on a
 * witness those that would need its WAL in a failover (I39).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "catalog/pg_control.h"
#include "base/archived.h"
#include "base/datadir/control_file.h"
#include "core/wal/retain.h"
#include "core/election/witness.h"
#include "postmaster/bgwriter.h"

#include "base/status.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"

#define TURN_US				(1000 * 1000)
#define RETURN_US			(50 * 1000) /* a server may run only briefly */
#define CONTROL_US			(3 * 1000 * 1000)

/* Of the last checkpoint or restartpoint that is complete; what memory says may not be. */
XLogRecPtr
qdb_own_redo(void)
{
	static XLogRecPtr redo = InvalidXLogRecPtr;
	static int64 next_us = 0;
	ControlFileData control;

	if (qdb_co.now_us < next_us)
		return redo;
	next_us = qdb_co.now_us + CONTROL_US;
	/* After a failure, what was read before still holds. */
	if (qdb_try_read_control(&control))
		redo = control.checkPointCopy.redo;
	return redo;
}

/* Once for each time that a member falls behind so far; the holder tells. */
static void
note_released(QdbPeer *peer, const QdbMember *member, const QdbGrant *grant, XLogRecPtr from)
{
	XLogRecPtr	end = qdb_peer_wal_end(peer);
	XLogRecPtr	needs = qdb_needs_to_return(peer->needs, end, peer->promised == grant->epoch, grant->fork);
	char		reason[QDB_REASON_SIZE];

	if (peer->released || end == InvalidXLogRecPtr || needs == InvalidXLogRecPtr || needs >= from ||
		qdb_shared->seat.epoch == 0)
		return;
	peer->released = true;
	snprintf(reason, sizeof(reason),
			 "the node needs WAL from %X/%X, which exceeds quantadb.wal_retention_limit, and will have to be cloned",
			 LSN_FORMAT_ARGS(needs));
	qdb_note_event("wal_released", member->name, reason);
}

/* A witness tells by itself, since its limit may be lower than the primary's. */
static void
note_beyond_help(QdbPeer *peer, const QdbMember *member, XLogRecPtr from)
{
	bool		told = peer->before_kept_wal;
	XLogRecPtr	end = qdb_peer_wal_end(peer);
	char		reason[QDB_REASON_SIZE];

	peer->before_kept_wal = qdb_is_data_voter(member) && qdb_is_before_kept_wal(end, from, wal_segment_size);
	if (told || !peer->before_kept_wal)
		return;
	snprintf(reason, sizeof(reason),
			 "the node needs WAL from %X/%X, which the witness %s no longer keeps, and cannot become primary until it has caught up",
			 LSN_FORMAT_ARGS(end), qdb_co.self.name);
	qdb_note_event("wal_released", member->name, reason);
}

/* A witness cannot remove what came after the primary's last checkpoint, so its limit forces one as max_wal_size does. */
static void
relieve_witness(const QdbPeer *peer, const QdbMember *member)
{
	static XLogRecPtr asked_at = InvalidXLogRecPtr;

	if (!member->witness || peer->kept_from <= Max(asked_at, peer->redo) || peer->kept_from <= qdb_own_redo())
		return;
	asked_at = qdb_co.wal_end;
	ereport(LOG, (errmsg("[cluster] requesting a checkpoint because witness \"%s\" has reached its WAL retention limit", member->name),
				  errhint("Set quantadb.wal_retention_limit on the witness higher than max_wal_size on the primary.")));
	RequestCheckpoint(CHECKPOINT_FAST | CHECKPOINT_FORCE);
}

/* For a witness the limit is of its files: the open segment and the next one count. */
static uint64
limit_bytes(void)
{
	int64		limit = (int64) qdb_wal_retention_limit_mb * 1024 * 1024;

	return qdb_is_witness() ? Max(limit - 2 * (int64) wal_segment_size, wal_segment_size) : limit;
}

/* 0 if it is not known yet how far the archive is. */
static XLogRecPtr
archive_needs(void)
{
	return XLogArchivingActive() ? qdb_archived_lsn(qdb_co.state) : qdb_co.wal_end;
}

/*
 * A standby must still know of a backlog beyond its limit after a restart, to keep that WAL or to report the gap.  Once
 * is enough, because an older position only overstates the gap.  But a position that the archive has passed would look
 * like a gap when that WAL is gone.
 */
static void
remember_backlog(XLogRecPtr archived, XLogRecPtr from)
{
	static bool stored = false;
	bool		knows = archived != InvalidXLogRecPtr && RecoveryInProgress();
	bool		gives_up;

	/* A clone, or a node whose limit was lower, lacks more than it has to. */
	SpinLockAcquire(&qdb_shared->mutex);
	from = Max(from, qdb_shared->retention.kept_from);
	SpinLockRelease(&qdb_shared->mutex);
	gives_up = knows && archived < from;
	if (gives_up && !stored)
		qdb_store_archived();
	else if (knows && !gives_up)
		qdb_discard_archived_before(from);
	stored = gives_up;
}

static void
note_archive_gap(void)
{
	QdbSharedArchive archive;

	SpinLockAcquire(&qdb_shared->mutex);
	archive = qdb_shared->archive;
	qdb_shared->archive.gap_to = InvalidXLogRecPtr;
	SpinLockRelease(&qdb_shared->mutex);
	if (archive.gap_to != InvalidXLogRecPtr && archive.gap_to < archive.gap_from)
		qdb_note_event("backup_needed", qdb_co.self.name,
					   psprintf("the promotion discarded WAL after %X/%X that had been archived; take a new base backup",
								LSN_FORMAT_ARGS(archive.gap_to)));
	else if (archive.gap_to != InvalidXLogRecPtr)
		qdb_note_event("archive_gap", qdb_co.self.name,
					   psprintf("the archive lacks WAL from %X/%X to %X/%X, of which this node has no valid copy; take a new base backup",
								LSN_FORMAT_ARGS(archive.gap_from), LSN_FORMAT_ARGS(archive.gap_to)));
}

void
qdb_retention_turn(void)
{
	static int64 next_us = 0;
	const QdbState *state = qdb_co.state;
	const QdbGrant *grant = qdb_current_grant(state);
	uint64		needs[QDB_MAX_MEMBERS + 1];
	bool		at_home;
	QdbPeer    *peers[QDB_MAX_MEMBERS];
	int			n;
	XLogRecPtr	from;

	if (qdb_co.now_us < next_us || state->epoch == 0 || qdb_self_member() == NULL)
		return;

	/* After a restart, the last primary may be the only one that knows, and it need not be the next. */
	if (next_us == 0 && XLogArchivingActive())
		qdb_load_archived();
	next_us = qdb_co.now_us + TURN_US;
	for (n = 0; n < state->nmembers; n++)
	{
		bool		self = state->members[n].id == qdb_co.self.member;
		QdbPeer    *peer = self || state->members[n].router ? NULL : qdb_mesh_peer(state->members[n].id);

		peers[n] = peer;
		needs[n] = self ? qdb_own_redo() : state->members[n].router ? qdb_co.wal_end : InvalidXLogRecPtr;
		if (peer == NULL)
			continue;
		needs[n] = peer->needs = qdb_retain_needs(peer->needs, peer->redo, qdb_peer_follows(peer, grant),
												  grant != NULL ? grant->fork : 0);
		if (qdb_peer_follows(peer, grant))
			peer->released = false;
	}

	/*
	 * A node that has left the history keeps what it has: where its own
	 * rewind will begin is not known yet.
	 */
	SpinLockAcquire(&qdb_shared->mutex);
	at_home = grant != NULL &&
		(qdb_shared->seat.epoch == grant->epoch || qdb_shared->receiver.epoch == grant->epoch);
	SpinLockRelease(&qdb_shared->mutex);
	if (!at_home)
	{
		next_us = qdb_co.now_us + RETURN_US;
		return;
	}
	note_archive_gap();
	needs[n] = archive_needs();
	from = qdb_retain_from(needs, n + 1, qdb_co.wal_end, limit_bytes(), qdb_current_lead()->needed);
	if (qdb_is_witness() && qdb_self_member()->role == QDB_ROLE_VOTER)
		from = qdb_keep_for_voters(from);
	if (XLogArchivingActive())
	{
		QdbWalRoom	room = qdb_wal_room();

		remember_backlog(needs[n], from);
		from = qdb_retain_unarchived(from, needs[n], qdb_co.wal_end, &room);
	}
	for (int i = 0; i < n; i++)
	{
		/*
		 * Who streams lacks nothing, however long ago its last checkpoint
		 * was.
		 */
		if (peers[i] != NULL && !qdb_peer_follows(peers[i], grant))
			note_released(peers[i], qdb_member_by_id(state, peers[i]->member), grant, from);
		if (peers[i] != NULL && qdb_peer_follows(peers[i], grant) && qdb_may_write())
			relieve_witness(peers[i], &state->members[i]);
		if (peers[i] != NULL && qdb_is_witness() && peers[i]->member != grant->holder)
			note_beyond_help(peers[i], &state->members[i], from);
	}
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->retention.mode = QDB_KEEP_MEMBERS;
	qdb_shared->retention.from = from;
	SpinLockRelease(&qdb_shared->mutex);
}
