/*-------------------------------------------------------------------------
 *
 * ladder.c
 *		How a node whose WAL has left the primary's history comes back.
 *
 * Follow and trim are role.c's; here is what comes after them: rewind, with bounded
 * retries, then clone.  Which of them decides qdb_ladder_rung (core/wal/rewind.c).  The work is the
 * resync worker's: this process never waits.
 *
 * A node whose recovery does not reach consistency is on none of these rungs: it is cloned.
 *
 * Every step and its reason goes into the journal.  A rewind that works ends in a
 * crash cycle; the entry about it is made after that, from a file that the plan placed.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "core/wal/rewind.h"

#include "cluster/election/election.h"
#include "cluster/replicas/replicas.h"

#define RETRY_US		(1000 * 1000)
#define SOON_US			(100 * 1000)	/* while a new holder may be about to
										 * serve */
#define SOON_TRIES		8
#define STUCK_US		(120 * 1000 * 1000)
#define NO_WAL_US		(15 * 1000 * 1000)	/* leaves time for a repair of WAL */

static bool wanted = false;
static char wanted_why[QDB_REASON_SIZE];
static uint64 wanted_epoch = 0;
static bool started = false;	/* the worker that runs, or ran, is ours */
static uint32 failures = 0;		/* in this epoch, not for want of a source */
static uint32 unserved = 0;		/* in this epoch, for want of a source */
static uint32 seen_failed = 0;	/* of QdbShared.rewind.failed */
static bool useless = false;
static int64 not_before_us = 0;
static bool garbage = false;	/* WAL was discarded, or what a rewind staged
								 * lies there */

void
qdb_want_rewind(const char *reason)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	uint64		epoch = grant != NULL ? grant->epoch : 0;

	/*
	 * It has no pages to bring back: to begin anew costs it no more than some
	 * WAL.
	 */
	if (qdb_is_witness())
	{
		qdb_want_clone(reason);
		return;
	}
	strlcpy(wanted_why, reason, sizeof(wanted_why));
	wanted = true;
	if (wanted_epoch == epoch)
		return;
	wanted_epoch = epoch;
	failures = unserved = 0;
	useless = started = false;
	not_before_us = 0;
	seen_failed = qdb_shared->rewind.failed;
	qdb_note_event("rewind_due", qdb_co.self.name, reason);
}

void
qdb_forget_rewind(void)
{
	wanted = false;
}

/* The text of a mark for the journal, of QDB_REASON_SIZE bytes; false: there is none. */
static bool
read_mark(const char *path, char *text)
{
	int			fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t		n;

	if (fd < 0)
		return false;
	n = read(fd, text, QDB_REASON_SIZE - 1);
	close(fd);
	text[Max(n, 0)] = '\0';

	return true;
}

/* What the plan of the last rewind has left for the journal. */
static void
finish_rewind(void)
{
	static bool looked = false;
	char		text[QDB_REASON_SIZE];

	if (looked)
		return;
	looked = true;
	qdb_note_trim();
	if (!read_mark(QDB_REWIND_DONE, text))
		return;
	qdb_note_event("rewind_done", qdb_co.self.name, text);
	garbage = true;
}

/* The resync worker removes what lies about, when nothing else is for it to do. */
static void
clean_up(const QdbGrant *grant)
{
	bool		rewinds = wanted && grant != NULL && grant->epoch == wanted_epoch &&
	grant->holder != qdb_co.self.member;

	if (!garbage || rewinds || qdb_clone_wanted() || qdb_resync_running() || !qdb_resync_may_start())
		return;
	garbage = false;
	qdb_start_resync(QDB_RESYNC_CLEAN);
}

/* A trim may have ended in a crash cycle, so its mark is a file too. */
void
qdb_note_trim(void)
{
	char		text[QDB_REASON_SIZE];
	struct stat st;

	garbage |= stat(QDB_DISCARDED_DIR, &st) == 0;
	if (!read_mark(QDB_TRIM_DONE, text))
		return;
	qdb_note_event("trimmed", qdb_co.self.name, text);
	(void) unlink(QDB_TRIM_DONE);
}

/* The worker has ended without a crash cycle. */
static void
take_failure(void)
{
	QdbRewindStatus status;
	char		text[QDB_REASON_SIZE];

	SpinLockAcquire(&qdb_shared->mutex);
	status = qdb_shared->rewind;
	SpinLockRelease(&qdb_shared->mutex);
	started = false;
	not_before_us = qdb_co.now_us + RETRY_US;
	if (status.failed == seen_failed)
	{
		failures++;				/* it died */
		return;
	}
	seen_failed = status.failed;
	useless = status.useless;
	if (!status.unreachable)
		failures++;
	else if (unserved++ < SOON_TRIES)
		not_before_us = qdb_co.now_us + SOON_US;
	snprintf(text, sizeof(text), "%.120s; the rewind failed: %.100s", wanted_why, status.reason);
	qdb_set_problem(text);
	if (!status.unreachable)
		qdb_note_event("rewind_failed", qdb_co.self.name, status.reason);
}

/*
 * Before it is consistent a node neither reports nor streams (I11).  Where recovery waits for WAL
 * that is not here, nobody brings it: such a node needs a clone.  One record may take its
 * time.  The same holds for a node whose replay is behind the oldest grant (I6), and for one whose disk
 * keeps failing the scan for the end of WAL.
 */
static void
watch_recovery(const QdbGrant *grant)
{
	static XLogRecPtr last = InvalidXLogRecPtr;
	static int64 since_us = 0;
	XLogRecPtr	replayed = GetXLogReplayRecPtr(NULL);
	bool		unreadable = strstr(qdb_problem(), strerror(EIO)) != NULL;
	bool		needs_replay = !HotStandbyActive() || qdb_scan_awaits_replay();

	if (replayed != last || replayed == InvalidXLogRecPtr || !RecoveryInProgress() || !(needs_replay || unreadable) ||
		qdb_shared->target.epoch != 0 || grant->holder == qdb_co.self.member ||
		qdb_shared->promise.epoch != grant->epoch || qdb_own_end_of_wal() != NULL)
	{
		last = replayed;
		since_us = qdb_co.now_us;
	}
	else if (unreadable && qdb_co.now_us - since_us > NO_WAL_US)
		qdb_want_clone(qdb_problem());
	else if (qdb_co.now_us - since_us > (qdb_effects.recovery_awaits_wal() ? NO_WAL_US : STUCK_US))
		qdb_want_clone("recovery cannot reach a consistent state because required WAL is missing");
}

/* I11: the data stays until another node is the primary of the epoch that this one has promised. */
static void
watch_damage(const QdbGrant *grant)
{
	const char *why = qdb_effects.recovery_tick(qdb_co.state);

	if (why != NULL && grant != NULL && grant->holder != qdb_co.self.member &&
		qdb_shared->promise.epoch == grant->epoch)
		qdb_want_clone(why);
}

void
qdb_ladder_turn(void)
{
	const QdbGrant *grant = qdb_current_grant(qdb_co.state);
	QdbLadder	ladder = {0};

	finish_rewind();
	clean_up(grant);
	watch_damage(grant);
	if (grant != NULL && !qdb_clone_wanted())
		watch_recovery(grant);
	if (!wanted || grant == NULL || grant->epoch != wanted_epoch || qdb_shared->promise.epoch != wanted_epoch ||
		grant->holder == qdb_co.self.member || qdb_clone_wanted() || qdb_resync_running())
		return;
	if (started)
		take_failure();
	ladder.diverged = true;
	ladder.rewind_useless = useless;
	ladder.failures = failures;
	ladder.rewinds = qdb_rewinds_load(wanted_epoch);
	ladder.now_us = qdb_co.now_us;
	ladder.not_before_us = not_before_us;
	switch (qdb_ladder_rung(&ladder))
	{
		case QDB_RUNG_WAIT:
			break;
		case QDB_RUNG_REWIND:
			if (!qdb_resync_may_start())
				break;
			started = true;
			qdb_start_resync(QDB_RESYNC_REWIND);
			break;
		case QDB_RUNG_CLONE:
			qdb_want_clone(useless ? qdb_shared->rewind.reason : "repeated rewinds did not resynchronize the node");
			break;
	}
}
