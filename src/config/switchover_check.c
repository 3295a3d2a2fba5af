/*-------------------------------------------------------------------------
 *
 * switchover_check.c
 *		Find reasons to refuse an unforced switchover.
 *
 * None of them prevents a failover, because a primary with these problems is
 * better than no primary.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include "access/xlog.h"

bool
qdb_find_switchover_harm(uint64 target, char why[QDB_REASON_SIZE])
{
	char	   *ours = qdb_copy_config(qdb_shared->identity.member);
	char	   *theirs = qdb_copy_config(target);
	QdbPeerStatus peer = {0};
	QdbSlotsLost lost_here;
	XLogRecPtr	archived;
	XLogRecPtr	upgraded;
	TimeLineID	timeline;
	char		who[QDB_REASON_SIZE];

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (qdb_shared->peers[i].member == target)
			peer = qdb_shared->peers[i];
	}
	upgraded = qdb_shared->state.upgrade.decided_lsn;
	LWLockRelease(qdb_shared->state_lock);
	SpinLockAcquire(&qdb_shared->mutex);
	lost_here = qdb_shared->slots_lost;
	SpinLockRelease(&qdb_shared->mutex);
	qdb_read_archived(&archived, &timeline);

	/* No node has the WAL of an earlier major version. */
	if (archived <= upgraded)
		archived = InvalidXLogRecPtr;

	why[0] = '\0';
	if (qdb_find_refused_login(theirs, who, sizeof(who)))
		snprintf(why, QDB_REASON_SIZE, "the target's pg_hba.conf would refuse %.200s", who);
	else if (qdb_config_stops_archiving(ours, theirs))
		strlcpy(why, "the target would not archive WAL; check its archive_mode and archive_command", QDB_REASON_SIZE);
	else if (XLogArchivingActive() && archived != InvalidXLogRecPtr && peer.kept_from / wal_segment_size > archived / wal_segment_size)
		snprintf(why, QDB_REASON_SIZE, "the target does not retain the unarchived WAL starting at %X/%X", LSN_FORMAT_ARGS(archived));
	else if (peer.slots_lost.names[0] != '\0' && strcmp(peer.slots_lost.names, lost_here.names) != 0)
		snprintf(why, QDB_REASON_SIZE, "replication slots would be lost: %.200s", peer.slots_lost.names);
	pfree(ours);
	pfree(theirs);
	return why[0] != '\0';
}
