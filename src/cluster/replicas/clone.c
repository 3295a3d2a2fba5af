/*-------------------------------------------------------------------------
 *
 * clone.c
 *		What the coordinator does about a clone of this node's data.
 *
 * The resync worker does the work (resync/clone.c).  Here it is started, started
 * again where it died, and its end is told to the journal.
 *
 * A node that joins by a clone is in the replicated state already, as one that does not
 * vote: it takes part in Raft, so that it knows who the primary is and the others
 * see how far it has come.  For its own backends it is no member: its old data
 * stays as it is until the plan is applied.  If it has to give up it removes itself.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/datadir/file.h"
#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"

#define START_US			(1000 * 1000)
#define LEAVE_US			(10 * 1000 * 1000)
#define STREAMS_US			(5 * 1000 * 1000)
#define AGAIN_US			(60 * 1000 * 1000)

#define REQUESTED_PROBLEM	"the node is being cloned on request"

static QdbWorker worker = {
	"quantadb resync", "qdb_resync_main", BgWorkerStart_PostmasterStart,.notifies = true,.pause_us = START_US
};
static bool wanted = false;		/* a member's clone */
static uint64 requested_epoch = 0;	/* in which a user asked for it; 0: none */
static int64 failed_us = 0;		/* when it had to give up; 0: never */
static uint64 failed_epoch = 0;
static int64 leave_us = 0;		/* joining was given up; when not to wait any
								 * longer */
static bool leave_answered = false;
static bool leave_sent = false;

bool
qdb_resync_running(void)
{
	if (qdb_worker_is_running(&worker))
		return true;
	/* One that an earlier process of the coordinator started. */
	return qdb_shared->clone.worker != 0;
}

bool
qdb_resync_may_start(void)
{
	return qdb_now_us() >= worker.due_us;
}

void
qdb_start_resync(QdbResyncTask task)
{
	worker.arg = Int32GetDatum((int32) task);
	(void) qdb_start_worker(&worker);
}

static void
set_phase(QdbClonePhase phase)
{
	SpinLockAcquire(&qdb_shared->mutex);
	memset(&qdb_shared->clone, 0, offsetof(QdbCloneStatus, worker));
	qdb_shared->clone.phase = phase;
	qdb_shared->clone.requested = requested_epoch != 0;
	qdb_shared->clone.reason[0] = qdb_shared->clone.hint[0] = '\0';
	qdb_shared->clone.sqlstate = 0;
	SpinLockRelease(&qdb_shared->mutex);
}

static QdbCloneStatus
read_clone(void)
{
	QdbCloneStatus clone;

	SpinLockAcquire(&qdb_shared->mutex);
	clone = qdb_shared->clone;
	SpinLockRelease(&qdb_shared->mutex);
	return clone;
}

/* ---- a node that joins ---- */

static void
show_joining(int node_state, const char *why_not)
{
	strlcpy(qdb_co.why_not, why_not, sizeof(qdb_co.why_not));
	qdb_co.wal_end = InvalidXLogRecPtr;
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->node_state = node_state;
	memcpy(qdb_shared->why_not, qdb_co.why_not, sizeof(qdb_co.why_not));
	SpinLockRelease(&qdb_shared->mutex);
}

static void
take_part(void)
{
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	qdb_shared->identity = qdb_co.self;
	LWLockRelease(qdb_shared->state_lock);
	set_phase(QDB_CLONE_CONNECTING);
	leave_us = 0;
	leave_answered = leave_sent = false;
	worker.due_us = 0;
	qdb_shared->joining = true;
}

bool
qdb_begin_joining(char *why, size_t why_size)
{
	if (!qdb_pending_store(&qdb_co.self))
	{
		snprintf(why, why_size, "could not write the node identity file");
		return false;
	}
	if (!qdb_open_raft(why, why_size))
	{
		(void) qdb_pending_remove();
		return false;
	}
	take_part();
	return true;
}

void
qdb_resume_joining(void)
{
	char		why[QDB_REASON_SIZE] = "";

	if (!qdb_pending_load(&qdb_co.self))
		return;
	/* Peers refuse a boot that they have seen. */
	qdb_co.self.boot++;
	if (!qdb_pending_store(&qdb_co.self) || !qdb_open_raft(why, sizeof(why)))
	{
		ereport(LOG, (errmsg("[cluster] could not resume joining the cluster: %s", why)));
		memset(&qdb_co.self, 0, sizeof(qdb_co.self));
		return;
	}
	qdb_certificates_begin();
	ereport(LOG, (errmsg("[cluster] resuming interrupted join as member %llu",
						 (unsigned long long) qdb_co.self.member)));
	take_part();
}

static void
left(uint64 a, uint64 b, bool known, QdbResult result)
{
	leave_answered = known;
	leave_sent = false;
}

/* This node is a stranger again, as it was before. */
static void
stop_joining(void)
{
	ereport(LOG, (errmsg("[cluster] could not join the cluster: %s", read_clone().reason)));
	(void) qdb_pending_remove();
	(void) unlink(QDB_DIR "/promise");
	qdb_close_raft();
	qdb_mesh_stop();
	qdb_forget_removal();
	qdb_state_init(qdb_co.state);
	memset(&qdb_co.self, 0, sizeof(qdb_co.self));
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	memset(&qdb_shared->identity, 0, sizeof(qdb_shared->identity));
	qdb_state_init(&qdb_shared->state);
	LWLockRelease(qdb_shared->state_lock);
	show_joining(QDB_NODE_INERT, "");
	qdb_shared->joining = false;
	qdb_start_resync(QDB_RESYNC_CLEAN);
}

static void
give_up_joining(const QdbCloneStatus *clone)
{
	const QdbMember *self = qdb_self_member();
	QdbCommand	command;

	if (leave_us == 0)
	{
		char		reason[QDB_REASON_SIZE];

		leave_us = qdb_co.now_us + LEAVE_US;
		snprintf(reason, sizeof(reason), "could not be cloned: %.200s", clone->reason);
		qdb_note_event("clone_failed", qdb_co.self.name, reason);
	}
	if (leave_answered || qdb_co.now_us > leave_us || self == NULL)
	{
		/* The worker reports its failure before it exits.  Until then, no other can clean up. */
		if (!qdb_resync_running())
			stop_joining();
		return;
	}
	if (leave_sent)
		return;
	memset(&command, 0, sizeof(command));
	command.type = QDB_CMD_MEMBER_REMOVE;
	command.member.id = self->id;
	command.membership = qdb_co.state->membership;
	strlcpy(command.node, self->name, sizeof(command.node));
	leave_sent = qdb_propose(&command, left, 0, 0);
}

/* Once for each source, so that a lost connection is no news. */
static void
note_source(const QdbCloneStatus *clone)
{
	static uint64 noted_epoch = 0;
	static uint64 noted_source = 0;
	const QdbMember *source = qdb_member_by_id(qdb_co.state, clone->source);
	char		reason[QDB_REASON_SIZE];

	if (clone->phase != QDB_CLONE_COPYING || source == NULL ||
		(clone->epoch == noted_epoch && clone->source == noted_source))
		return;
	noted_epoch = clone->epoch;
	noted_source = clone->source;
	snprintf(reason, sizeof(reason), "copying data from %s", source->name);
	qdb_note_event("clone", qdb_co.self.name, reason);
}

static void
describe(const QdbCloneStatus *clone, char *text)
{
	if (clone->reason[0] != '\0' && clone->phase < QDB_CLONE_COPYING)
		snprintf(text, QDB_REASON_SIZE, "the node is being cloned: %.200s", clone->reason);
	else
		snprintf(text, QDB_REASON_SIZE, "the node is being cloned");
}

/* The others have removed it while it joins. */
static bool
is_unwanted(void)
{
	return qdb_removal_learned() ||
		(qdb_co.state->epoch != 0 && qdb_member_was_removed(qdb_co.state, qdb_co.self.member));
}

/* Its worker ends first: it would go on asking members that refuse it. */
static void
end_unwanted(const QdbCloneStatus *clone)
{
	if (clone->phase == QDB_CLONE_FAILED || clone->phase == QDB_CLONE_STAGED)
		return;
	if (qdb_resync_running())
	{
		if (clone->worker != 0)
			(void) kill(clone->worker, SIGTERM);
		return;
	}
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->clone.phase = QDB_CLONE_FAILED;
	qdb_shared->clone.sqlstate = 0;
	strlcpy(qdb_shared->clone.reason, "the node was removed from the cluster", QDB_REASON_SIZE);
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_joining_turn(void)
{
	QdbCloneStatus clone = read_clone();
	char		text[QDB_REASON_SIZE];

	qdb_publish_state();
	qdb_publish_peers();		/* the clone chooses among them */
	if (is_unwanted())
	{
		end_unwanted(&clone);
		clone = read_clone();
	}
	describe(&clone, text);
	show_joining(QDB_NODE_STANDBY, text);
	qdb_heartbeat_turn();
	qdb_certificates_turn();
	qdb_watch_turn();
	note_source(&clone);
	if (clone.phase == QDB_CLONE_FAILED)
		give_up_joining(&clone);
	else if (!qdb_resync_running() && qdb_resync_may_start() && qdb_co.state->epoch != 0)
		qdb_start_resync(QDB_RESYNC_JOIN);
}

/* ---- a member ---- */

bool
qdb_clone_wanted(void)
{
	return wanted;
}

/* In this epoch: the journal has it already, and is not filled with more of the same. */
static bool
has_failed(void)
{
	return failed_us != 0 && failed_epoch == qdb_co.state->epoch;
}

void
qdb_want_clone(const char *reason)
{
	if (wanted || (has_failed() && qdb_co.now_us - failed_us <= AGAIN_US))
		return;
	wanted = true;
	set_phase(QDB_CLONE_CONNECTING);
	if (!has_failed())
		qdb_note_event("clone_due", qdb_co.self.name, reason);
}

/* The stream was refused for want of WAL: nothing but a clone helps. */
static bool
lacks_wal(void)
{
	uint64		removed_on;

	/* A donor that lacks it is no primary: others may have it. */
	if (qdb_shared->receiver.epoch != 0 || qdb_shared->target.epoch == 0 || qdb_shared->target.donor)
		return false;
	SpinLockAcquire(&qdb_shared->mutex);
	removed_on = qdb_shared->receiver.wal_removed_on;
	SpinLockRelease(&qdb_shared->mutex);
	/* The refusal of an earlier target says nothing about this one. */
	return removed_on != 0 && removed_on == qdb_shared->target.member;
}

/*
 * Nothing else brings back a member that could not be cloned, unless another epoch lets it
 * follow: so it tries again, and finds what was missing, such as another voter or room.
 */
static bool
is_due_again(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	return has_failed() && qdb_co.now_us - failed_us > AGAIN_US && qdb_shared->target.epoch == 0 &&
		grant != NULL && grant->holder != qdb_co.self.member;
}

/* A boot after a clone: says so, and removes what is left of the old data. */
static void
finish_clone(void)
{
	static bool looked = false;
	struct stat st;
	char		kept[QDB_REASON_SIZE] = "";

	if (looked)
		return;
	looked = true;
	if (stat(QDB_CLONE_DONE, &st) != 0)
		return;
	qdb_note_event("clone_done", qdb_co.self.name, qdb_read_file(QDB_CLONE_DONE, kept, sizeof(kept) - 1) > 0 ? kept :
				   "the clone is complete, and the node is catching up");
	qdb_start_resync(QDB_RESYNC_CLEAN);
}

/*
 * A new primary may have the WAL that the last one lacked.  A clone cannot finish while the node
 * streams, and each attempt interrupts the stream.  True while it is being canceled.
 */
static bool
cancel_if_streaming(void)
{
	static int64 since_us = 0;
	pid_t		pid = read_clone().worker;

	if (qdb_shared->target.epoch == 0 || qdb_shared->target.donor)
		since_us = 0;
	else if (since_us == 0)
		since_us = qdb_co.now_us;
	if (since_us == 0 || qdb_co.now_us - since_us < STREAMS_US || qdb_shared->node_state != QDB_NODE_REPLICA)
		return false;
	if (qdb_resync_running())
	{
		if (pid != 0)
			(void) kill(pid, SIGTERM);
		return true;
	}
	ereport(LOG, (errmsg("[cluster] canceled the clone, because this node is streaming from the new primary")));
	wanted = false;
	since_us = 0;
	set_phase(QDB_CLONE_NONE);
	qdb_set_progress("", 0, 0);
	qdb_start_resync(QDB_RESYNC_CLEAN);
	return true;
}

bool
qdb_dismiss_reclone(int slot)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);

	if (wanted)
		qdb_answer_request(slot, 0, "");
	else if (grant == NULL || !qdb_clone_may_start(qdb_co.state, qdb_co.self.member) ||
			 qdb_shared->target.epoch != grant->epoch || qdb_shared->target.donor)
		qdb_refuse_request(slot, ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, "this node is not following a primary",
						   "Try again when the cluster has a primary. A node that cannot follow it is rewound or cloned automatically.");
	else
		return false;
	return true;
}

/* From here on, the node is like one whose stream was refused for want of WAL. */
void
qdb_start_reclone(int slot)
{
	if (qdb_dismiss_reclone(slot))
		return;
	requested_epoch = qdb_co.state->epoch;
	failed_us = 0;
	qdb_clear_target();
	qdb_set_problem(REQUESTED_PROBLEM);
	qdb_want_clone("requested by a user");
	qdb_answer_request(slot, 0, "");
}

/*
 * A requested clone is not retried, because the old data can still follow the primary.  It ends at
 * a failure, and at an election, which this node may win.  The plan cannot be committed once a new
 * promise has begun (I11).  Returns true if the clone is ending.
 */
static bool
end_requested_clone(void)
{
	QdbCloneStatus clone = read_clone();
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	const QdbMember *holder = grant != NULL ? qdb_member_by_id(qdb_co.state, grant->holder) : NULL;
	bool		election = qdb_shared->promise.making > requested_epoch;
	char		reason[QDB_REASON_SIZE];

	if (!election && clone.phase != QDB_CLONE_FAILED)
		return false;
	if (qdb_resync_running())
	{
		if (election && clone.worker != 0)
			(void) kill(clone.worker, SIGTERM);
		return true;
	}
	snprintf(reason, sizeof(reason), "could not be cloned: %.200s", election ? "canceled by an election" : clone.reason);
	qdb_note_event("clone_failed", qdb_co.self.name, reason);
	if (strcmp(qdb_problem(), REQUESTED_PROBLEM) == 0)
		qdb_set_problem("");
	if (!election && holder != NULL && grant->epoch == requested_epoch)
		qdb_set_target(holder, requested_epoch, false);
	wanted = false;
	requested_epoch = 0;
	set_phase(QDB_CLONE_NONE);
	qdb_set_progress("", 0, 0);
	qdb_start_resync(QDB_RESYNC_CLEAN);
	return true;
}

void
qdb_clone_turn(void)
{
	QdbCloneStatus clone;

	finish_clone();
	if (requested_epoch != 0)
	{
		if (end_requested_clone())
			return;

		/* A coordinator that has restarted in this epoch sets the target once more. */
		qdb_clear_target();
		if (!qdb_effects.park_receiver())
			return;
	}
	if (!wanted && is_due_again())
		qdb_want_clone("retrying after a failed clone");

	/* Each new primary is tried, also while a clone is under way. */
	if (lacks_wal())
	{
		/* It follows nobody while it gets its data anew. */
		SpinLockAcquire(&qdb_shared->mutex);
		qdb_shared->target.epoch = 0;
		qdb_shared->target.member = 0;
		qdb_shared->receiver.wal_removed_on = 0;
		SpinLockRelease(&qdb_shared->mutex);
		qdb_set_problem("required WAL was removed on the primary, the node needs a clone");
		qdb_want_clone("required WAL was removed on the primary");
	}
	if (!wanted || cancel_if_streaming())
		return;
	clone = read_clone();
	note_source(&clone);
	if (requested_epoch == 0 && qdb_shared->target.epoch == 0 && clone.sqlstate == ERRCODE_DATA_CORRUPTED)
		qdb_set_problem(clone.reason);
	if (clone.phase == QDB_CLONE_FAILED && requested_epoch != 0)
		return;					/* the next turn ends it */
	if (clone.phase == QDB_CLONE_FAILED)
	{
		char		reason[QDB_REASON_SIZE];

		snprintf(reason, sizeof(reason), "could not be cloned: %.200s", clone.reason);
		if (!has_failed())
			qdb_note_event("clone_failed", qdb_co.self.name, reason);
		qdb_set_problem(reason);
		wanted = false;
		failed_us = qdb_co.now_us;
		failed_epoch = qdb_co.state->epoch;
		set_phase(QDB_CLONE_NONE);
	}
	else if (!qdb_resync_running() && qdb_resync_may_start())
		qdb_start_resync(QDB_RESYNC_CLONE);
}
