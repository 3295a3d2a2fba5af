/*-------------------------------------------------------------------------
 *
 * recover.c
 *		quantadb_recover(): this node becomes the only voter of a new cluster.
 *
 * For when a majority of the voters is gone for good.  Nothing is asked of anybody, so it
 * works without a Raft majority; and it is refused where there is one.
 *
 * Order: keys, a new Raft folder whose snapshot is the new state, the exchange of the
 * two folders (where the file system cannot do that at once, in two steps of which the
 * second is done at the next start if need be), identity.  From the exchange on this
 * node belongs to the new cluster: one that dies in between takes the identity from the
 * state when it starts (qdb_finish_recovery).  Before it, nothing but its keys has changed, and the call is
 * repeated.  Then this process starts again, and the rest is a failover among one voter.
 *
 * For a region, see region/founder.c.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <stdio.h>
#include <unistd.h>

#include "access/xlog.h"
#include "common/file_perm.h"
#include "port.h"
#include "storage/fd.h"
#include "storage/ipc.h"

#include "cluster/membership/membership.h"
#include "cluster/peers/peers.h"
#include "core/region/succession.h"

#define NEW_DIR			QDB_RAFT_DIR ".new"
#define OLD_DIR			QDB_RAFT_DIR ".old"
#define ANSWER_US		(200 * 1000)

static int64 restart_us = 0;	/* recovered; this process starts again then */

const QdbPeer *
qdb_most_advanced_peer(void)
{
	const QdbPeer *most = NULL;

	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);

		if (peer->member != 0 && peer->wal_end != 0 && (most == NULL || peer->wal_end > most->wal_end))
			most = peer;
	}
	return most;
}

/* What is known of the WAL that others had and this node has not. */
static void
tell_loss(const QdbState *state, char *text, size_t size)
{
	const QdbPeer *most = qdb_most_advanced_peer();
	const QdbMember *member = most == NULL ? NULL : qdb_member_by_id(state, most->member);

	if (member == NULL)
		snprintf(text, size, "This node's WAL ends at %X/%X. No other member has reported a WAL position since this node started. "
				 "Any transactions that the other members committed after that point are lost.",
				 LSN_FORMAT_ARGS(qdb_co.wal_end));
	else if (most->wal_end > qdb_co.wal_end)
		snprintf(text, size, "This node's WAL ends at %X/%X. Node \"%s\", last reached %lld s ago, had WAL up to %X/%X. Those %llu "
				 "bytes are lost, as are any transactions committed without this node since then.",
				 LSN_FORMAT_ARGS(qdb_co.wal_end), member->name,
				 (long long) ((qdb_co.now_us - most->heard_us) / 1000000), LSN_FORMAT_ARGS(most->wal_end),
				 (unsigned long long) (most->wal_end - qdb_co.wal_end));
	else
		snprintf(text, size, "This node's WAL ends at %X/%X, and no member is known to have more. The most "
				 "advanced other member, node \"%s\", was last reached %lld s ago. Any transactions "
				 "committed without this node since then are lost.",
				 LSN_FORMAT_ARGS(qdb_co.wal_end), member->name,
				 (long long) ((qdb_co.now_us - most->heard_us) / 1000000));
}

/* Without a majority, a changed quantadb.priority does not reach the replicated state. */
static void
use_current_priority(QdbState *state)
{
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].id == qdb_co.self.member)
			state->members[i].priority = qdb_priority;
	}
}

QdbState *
qdb_foreseen_state(void)
{
	static QdbState state;

	if (qdb_lacks_raft_log(qdb_co.self.member))
		return NULL;
	if (qdb_co.raft == NULL || !qdb_raft_foresee(qdb_co.raft, &state) || qdb_member_by_id(&state, qdb_co.self.member) == NULL)
		return NULL;
	use_current_priority(&state);
	return &state;
}

/* A majority that can be reached decides for itself. */
bool
qdb_reaches_majority(const QdbState *state)
{
	uint64		ids[QDB_MAX_MEMBERS + 1];
	size_t		n = 0;

	if (!qdb_lacks_raft_log(qdb_co.self.member))
		ids[n++] = qdb_co.self.member;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (qdb_mesh_slot(i)->member != 0 && qdb_peer_connected(qdb_mesh_slot(i)) &&
			!qdb_lacks_raft_log(qdb_mesh_slot(i)->member))
			ids[n++] = qdb_mesh_slot(i)->member;
	}
	return qdb_is_majority(state, ids, n);
}

/*
 * Both names change at once, where the file system can.  Elsewhere the new folder, which is
 * complete and durable, takes its name after the old one has lost it: one that dies in
 * between has both aside and none in place, and qdb_finish_exchange goes on.
 */
static bool
exchange_folders(void)
{
	fsync_fname(QDB_DIR, true);
	if (renameat2(AT_FDCWD, NEW_DIR, AT_FDCWD, QDB_RAFT_DIR, RENAME_EXCHANGE) == 0)
		return true;
	if (errno != EINVAL && errno != ENOSYS && errno != EOPNOTSUPP)
		return false;
	qdb_remove_directory(OLD_DIR);
	if (rename(QDB_RAFT_DIR, OLD_DIR) != 0)
		return false;
	fsync_fname(QDB_DIR, true);
	if (rename(NEW_DIR, QDB_RAFT_DIR) != 0)
	{
		int			save_errno = errno;

		(void) rename(OLD_DIR, QDB_RAFT_DIR);
		errno = save_errno;
		return false;
	}
	return true;
}

static bool
directory_exists(const char *path)
{
	struct stat st;

	if (stat(path, &st) == 0)
		return true;
	if (errno != ENOENT)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not stat directory \"%s\": %m", path)));
	return false;
}

/* At the start, before Raft is opened.  ERROR when it cannot be done. */
void
qdb_finish_exchange(void)
{
	if (!directory_exists(OLD_DIR))
		return;
	if (!directory_exists(QDB_RAFT_DIR) && directory_exists(NEW_DIR))
	{
		ereport(LOG, (errmsg("[cluster] completing interrupted replacement of directory \"%s\"", QDB_RAFT_DIR)));
		if (rename(NEW_DIR, QDB_RAFT_DIR) != 0)
			ereport(ERROR, (errcode_for_file_access(),
							errmsg("could not rename directory \"%s\" to \"%s\": %m", NEW_DIR, QDB_RAFT_DIR)));
		fsync_fname(QDB_DIR, true);
	}
	if (directory_exists(QDB_RAFT_DIR))
		qdb_remove_directory(OLD_DIR);
}

static bool
store_folder(const QdbState *state, char *why, size_t why_size)
{
	qdb_remove_directory(NEW_DIR);
	if (mkdir(NEW_DIR, pg_dir_create_mode) != 0)
	{
		snprintf(why, why_size, "could not create directory \"%s\": %m", NEW_DIR);
		return false;
	}
	if (!qdb_raft_bootstrap(NEW_DIR, qdb_co.self.member, why, why_size) ||
		!qdb_raft_begin_with(NEW_DIR, qdb_co.self.member, state, why, why_size))
		return false;
	qdb_close_raft();
	if (!exchange_folders())
	{
		snprintf(why, why_size, "could not rename directory \"%s\": %m", NEW_DIR);
		return false;
	}
	fsync_fname(QDB_DIR, true);
	qdb_remove_directory(NEW_DIR);
	qdb_remove_directory(OLD_DIR);
	return true;
}

/* In the order of the header.  False with why. */
bool
qdb_become_cluster(QdbState *state, QdbRecovery *recovery, const QdbSuccession *succession, char *why, size_t why_size)
{
	QdbIdentity old = qdb_co.self;
	QdbResult	result;

	strlcpy(qdb_co.self.cluster_id, recovery->cluster_id, sizeof(qdb_co.self.cluster_id));
	if (!qdb_make_certificates(recovery->key_hash, why, why_size))
	{
		qdb_co.self = old;
		return false;
	}
	result = succession != NULL ? qdb_state_recover_region(state, recovery, succession) : qdb_state_recover(state, recovery);
	if (result != QDB_OK)
		strlcpy(why, qdb_result_text(result), why_size);
	if (result != QDB_OK || !store_folder(state, why, why_size))
	{
		qdb_co.self = old;
		return false;
	}
	qdb_identity_store(&qdb_co.self);
	return true;
}

static bool
fill_recovery(QdbRecovery *recovery, const char *name)
{
	uint8		skip;

	memset(recovery, 0, sizeof(*recovery));
	recovery->member = qdb_co.self.member;
	recovery->promised = qdb_shared->promise.making;
	recovery->time_us = qdb_unix_us();
	strlcpy(recovery->cluster_name, name, sizeof(recovery->cluster_name));
	if (!pg_strong_random(&skip, sizeof(skip)) || !qdb_make_cluster_id(recovery->cluster_id))
		return false;
	recovery->skip_timelines = 1 + skip % QDB_MAX_SKIPPED_TIMELINES;
	return true;
}

/* NULL: it may be tried. */
static const char *
refuse_recovery(const QdbState *state, const char **hint)
{
	const QdbMember *self = qdb_member_by_id(state, qdb_co.self.member);

	/* Its members and timelines may be outdated in any way (I31). */
	if (qdb_lacks_raft_log(qdb_co.self.member))
	{
		*hint = "Use another node. If none is left, stop this server, empty its directory \"" QDB_DIR "\", "
			"start it, and call pg_promote() and quantadb_init().";
		return "the Raft log of this node is damaged";
	}
	*hint = "Try again in a few seconds.";
	if (self == NULL)
		return "this node has not loaded the cluster state yet";
	if (qdb_reaches_majority(state))
	{
		*hint = "Wait for a primary to be elected, or use quantadb_promote(). Check the members in quantadb_nodes.";
		return "a majority of voters is reachable from this node, so the cluster does not need to be recovered";
	}
	*hint = "Set quantadb.priority above 0 and reload, or use another surviving node.";
	return self->priority <= 0 ? "this node cannot become primary because quantadb.priority is 0" : NULL;
}

void
qdb_start_recover(int slot, const QdbRequest *request)
{
	QdbState   *state = palloc(sizeof(QdbState));
	char		why[QDB_REASON_SIZE] = "";
	char		loss[2 * QDB_REASON_SIZE];
	char		answer[QDB_REQUEST_TEXT];
	const char *refusal;
	const char *hint = "Copy the data with pg_basebackup, and create a new cluster from the copy with quantadb_init().";
	QdbRecovery recovery;

	if (restart_us != 0)
	{
		refusal = "quantadb_recover() is already in progress on this node";
		hint = "Try again in a few seconds.";
	}
	else if (!qdb_raft_foresee(qdb_co.raft, state))
		refusal = "could not read the Raft log of this node";
	else
	{
		use_current_priority(state);
		refusal = refuse_recovery(state, &hint);
	}
	if (refusal == NULL && !fill_recovery(&recovery, request->args.recover.cluster_name))
		refusal = "could not generate a random cluster ID";
	if (refusal != NULL)
	{
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, refusal, hint);
		return;
	}
	tell_loss(state, loss, sizeof(loss));
	if (!qdb_become_cluster(state, &recovery, NULL, why, sizeof(why)))
	{
		qdb_refuse_request(slot, ERRCODE_IO_ERROR, why, "Correct the problem and call quantadb_recover() again.");
		if (qdb_co.raft == NULL)
			proc_exit(1);
		return;
	}
	ereport(LOG, (errmsg("[cluster] creating new cluster %s from this node, abandoning the other members of the old cluster",
						 qdb_co.self.cluster_id),
				  errdetail("%s", loss)));
	qdb_restart_recovered();
	snprintf(answer, sizeof(answer), "%s %s", qdb_co.self.cluster_id, loss);
	qdb_answer_request(slot, 0, answer);
}

void
qdb_restart_recovered(void)
{
	restart_us = qdb_now_us() + ANSWER_US;
	qdb_mesh_stop();
}

/*
 * True: nothing else of this turn is to be done.  Who is in recovery needs no crash cycle: this
 * process starts again as a member of the new cluster.
 */
bool
qdb_recover_turn(void)
{
	QdbIdentity old;

	if (restart_us == 0)
		return false;
	if (qdb_co.now_us < restart_us)
		return true;
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	old = qdb_shared->identity;
	qdb_shared->identity = qdb_co.self;
	memset(qdb_shared->peers, 0, sizeof(qdb_shared->peers));
	LWLockRelease(qdb_shared->state_lock);
	qdb_effects.slots_keep(old.cluster_id);
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->target.epoch = 0;
	qdb_shared->target.member = 0;
	qdb_shared->seat.open_epoch = 0;
	SpinLockRelease(&qdb_shared->mutex);
	if (!RecoveryInProgress())
		qdb_effects.demote("this node is starting a new cluster");
	proc_exit(1);
}

/* At the start, Raft just opened: the exchange was made and the identity not yet stored. */
void
qdb_finish_recovery(void)
{
	const QdbMember *self = qdb_self_member();
	QdbIdentity old = qdb_co.self;

	if (self == NULL || strcmp(qdb_co.state->cluster_id, qdb_co.self.cluster_id) == 0 || qdb_raft_abstains(qdb_co.raft))
		return;
	ereport(LOG, (errmsg("[cluster] this node belongs to the new cluster %s", qdb_co.state->cluster_id)));
	strlcpy(qdb_co.self.cluster_id, qdb_co.state->cluster_id, sizeof(qdb_co.self.cluster_id));
	qdb_identity_store(&qdb_co.self);
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	qdb_shared->identity = qdb_co.self;
	LWLockRelease(qdb_shared->state_lock);
	qdb_effects.slots_keep(old.cluster_id);
}
