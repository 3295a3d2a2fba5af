/*-------------------------------------------------------------------------
 *
 * repair_worker.c
 *		Check a range of this member's WAL, and replace what is damaged.
 *
 * A repair counts only when the local files have passed the check again.
 *
 * Process: "quantadb wal check", one for each job.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "postmaster/bgworker.h"
#include "tcop/tcopprot.h"

#include "wal/repair.h"

/* Is called before each step that can raise an error, so that the coordinator learns of the damage. */
static void
publish(const QdbWalJob *job, const QdbWalDamage *result, XLogRecPtr reached)
{
	SpinLockAcquire(&qdb_shared->mutex);
	if (qdb_wal_repair->serial == job->serial)
	{
		qdb_wal_repair->result = *result;
		qdb_wal_repair->reached = reached;
	}
	SpinLockRelease(&qdb_shared->mutex);
}

/* Replaces the records after check->end, unless that was just done to no effect. */
static bool
repair(const QdbWalJob *job, const QdbHistory *history, const QdbWalCheck *check)
{
	static XLogRecPtr stored_upto = InvalidXLogRecPtr;
	QdbWalDamage damage = {.from = check->end,.noticed = check->position - 1};
	QdbWalCopy	copy;
	char		path[MAXPGPATH];

	/* A trim may have removed the WAL. */
	qdb_exit_if_canceled(job);
	qdb_segment_path(history, damage.noticed, path);
	snprintf(damage.what, sizeof(damage.what), "WAL from %X/%X to %X/%X in \"%s\": %s",
			 LSN_FORMAT_ARGS(check->end), LSN_FORMAT_ARGS(check->position), path, check->error);
	qdb_note_wal_damage(&damage);
	damage.outcome = QDB_REPAIR_FAILED;
	publish(job, &damage, InvalidXLogRecPtr);
	(void) qdb_extend_segment(job, path);
	if (check->end >= stored_upto)
		damage.outcome = qdb_fetch_wal_copy(check, history, job->limit, &copy);
	if (damage.outcome != QDB_REPAIR_SOUND)
	{
		qdb_note_wal_damage(&damage);
		publish(job, &damage, InvalidXLogRecPtr);
		return false;
	}
	qdb_store_wal_copy(job, history, &copy);
	stored_upto = copy.end;
	pfree(copy.bytes);
	return true;
}

/* A file can be cut off after the last record.  Recovery reads whole pages, and fails on a part of one. */
static void
check_size(const QdbWalJob *job, const QdbHistory *history, XLogRecPtr position)
{
	char		path[MAXPGPATH];
	char	   *what;

	qdb_segment_path(history, position, path);
	if (!qdb_extend_segment(job, path))
		return;
	what = psprintf("WAL file \"%s\" is too short", path);
	qdb_damage_found(QDB_DAMAGE_WAL, what);
	qdb_damage_repaired(QDB_DAMAGE_WAL, what);
}

static void
run_job(const QdbWalJob *job)
{
	static const QdbWalDamage sound = {.outcome = QDB_REPAIR_SOUND};
	QdbHistory	history = qdb_require_history(job->timeline);
	XLogRecPtr	from = job->from;
	XLogRecPtr	upto = job->upto;
	XLogRecPtr	start;
	QdbWalCheck check;

	if (qdb_segment_was_removed(&history, from))
	{
		from = Max(qdb_segment_end(from), qdb_oldest_wal(&history));
		upto += from - job->from;
	}
	qdb_begin_local_check(&check, &history, from, job->oldest);
	start = check.position;
	while (!qdb_check_local_wal(&check, &history, upto, job->limit))
	{
		qdb_note_sound_wal(start, qdb_segment_start(check.end));
		if (qdb_segment_was_removed(&history, check.position - 1))
		{
			publish(job, &sound, qdb_segment_end(check.position - 1));
			return;
		}
		if (!repair(job, &history, &check))
			return;

		/* A missing or short file is damaged up to its end. */
		upto = Max(upto, qdb_segment_end(check.position - 1));
		qdb_wal_check_retry(&check);
	}
	qdb_note_sound_wal(start, check.end);
	if (check.position == job->limit)
		check_size(job, &history, job->limit - 1);
	publish(job, &sound, check.end >= upto ? check.end : job->limit);
}

void
qdb_wal_repair_main(Datum arg)
{
	QdbWalJob	job;

	StaticAssertStmt(sizeof(job) <= BGW_EXTRALEN, "the job does not fit");
	memcpy(&job, MyBgworkerEntry->bgw_extra, sizeof(job));
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	run_job(&job);
}
