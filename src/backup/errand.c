/*-------------------------------------------------------------------------
 *
 * errand.c
 *		Run quantadb.backup_verify_command on a standby, for the primary (core/backup/errand.h).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "datatype/timestamp.h"

#include "backup/backup.h"
#include "base/job.h"
#include "cluster/internal.h"

char	   *qdb_verify_command = NULL;
int			qdb_verify_interval_s = 7 * SECS_PER_DAY;

static QdbJob job;
static QdbErrand current;		/* the answer about the latest errand; none if the ID is 0 */
static int64 asked_us;

void
qdb_send_errand(uint64 member, const QdbErrand *errand)
{
	uint8		buf[QDB_ERRAND_BYTES];
	uint32		length = sizeof(buf);

	if (qdb_errand_encode(errand, buf, &length))
		(void) qdb_mesh_send(member, QDB_FRAME_VERIFY, buf, length);
}

static bool
is_willing(void)
{
	return RecoveryInProgress() && qdb_verify_command[0] != '\0' && qdb_verify_interval_s > 0;
}

/* A command that is stopped may exit with 0, so its result is forgotten. */
static void
abandon_errand(void)
{
	if (job.supervisor != 0 && current.id != 0)
	{
		ereport(LOG, (errmsg("[cluster] verification of the backup for the primary was canceled")));
		qdb_stop_job(&job);
	}
	current.id = 0;
}

QdbErrand
qdb_answer_errand(uint64 id)
{
	QdbErrand	answer = {.kind = QDB_ERRAND_RUNNING,.id = id};

	asked_us = qdb_co.now_us;
	if (id == current.id)
		return current;
	abandon_errand();

	/* The next request starts the command, once the previous one has exited. */
	if (job.supervisor != 0)
		return answer;
	if (!is_willing() || !qdb_start_job(&job, "quantadb verify", qdb_verify_command))
		return (QdbErrand) {.kind = QDB_ERRAND_REFUSED,.id = id};
	ereport(LOG, (errmsg("[cluster] starting to verify the newest backup for the primary")));
	current = answer;
	return answer;
}

void
qdb_errand_tick(void)
{
	if (job.supervisor == 0)
		return;
	if (qdb_job_has_ended(&job, &current.status))
		current.kind = QDB_ERRAND_ENDED;
	else if (!is_willing() || qdb_co.now_us - asked_us > QDB_ERRAND_SILENCE_US)
		abandon_errand();
}

bool
qdb_runs_errand(void)
{
	return job.supervisor != 0;
}
