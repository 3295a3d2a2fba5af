/*-------------------------------------------------------------------------
 *
 * shared.c
 *		The shared memory of the comparison, and what its schedule depends on.
 *
 * The position of the pass in the background is saved every few seconds, without a sync.  If it is lost, a pass begins
 * again.
 *
 *-------------------------------------------------------------------------
 */
#include "compare/compare.h"

#include "datatype/timestamp.h"

#include "base/datadir/file.h"
#include "base/status.h"
#include "repair/repair.h"

#define PROGRESS_FILE	QDB_DIR "/compared"
#define SAVE_US			(5 * USECS_PER_SEC)

QdbSharedCompare *qdb_shared_compare = NULL;
QdbService *qdb_compare_service = NULL;

void
qdb_encode_compare_message(const QdbCompareMessage *contents, QdbMessage *message)
{
	message->length = QDB_COMPARE_BYTES;
	if (!qdb_compare_encode(contents, message->payload, &message->length))
		elog(ERROR, "could not encode a message of task %d", contents->task);
}

void
qdb_send_compare_answer(QdbMessage *request, QdbCompareMessage *answer, const char *failure)
{
	answer->is_answer = true;
	answer->failed = failure != NULL;
	if (failure != NULL)
	{
		answer->nitems = 0;
		strlcpy(answer->text, failure, sizeof(answer->text));
	}
	qdb_encode_compare_message(answer, request);
	qdb_put_message(qdb_compare_service, request->reply_to, request);
}

static uint32
checksum(const QdbCompareProgress *progress)
{
	return qdb_crc32c(0, progress, offsetof(QdbCompareProgress, crc));
}

void
qdb_load_compare_progress(void)
{
	QdbCompareProgress progress;
	ssize_t		n = qdb_read_file(PROGRESS_FILE, &progress, sizeof(progress));

	if (n == sizeof(progress) && progress.crc == checksum(&progress))
		qdb_shared_compare->progress = progress;
	else if (n >= 0 || errno != ENOENT)
		ereport(LOG, (errmsg("[storage] ignoring unreadable or invalid file \"%s\"", PROGRESS_FILE)));
}

QdbCompareProgress
qdb_compare_progress(void)
{
	QdbCompareProgress progress;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	progress = qdb_shared_compare->progress;
	LWLockRelease(qdb_shared->state_lock);
	return progress;
}

int64
qdb_end_of_last_scrub(void)
{
	int64		ended_us;

	SpinLockAcquire(&qdb_shared->mutex);
	ended_us = qdb_shared_repair->progress.ended_unix_us;
	SpinLockRelease(&qdb_shared->mutex);
	return ended_us;
}

bool
qdb_is_streaming_standby(uint64 member)
{
	QdbPeerStatus peer = qdb_peer_status(member);

	return peer.connected && strcmp(peer.state, qdb_node_state_text(QDB_NODE_REPLICA)) == 0;
}

void
qdb_set_compare_progress(QdbCompareProgress progress, bool saves_now)
{
	static int64 saved_us = 0;

	progress.crc = checksum(&progress);
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	qdb_shared_compare->progress = progress;
	LWLockRelease(qdb_shared->state_lock);
	if (!saves_now && qdb_now_us() - saved_us < SAVE_US)
		return;
	saved_us = qdb_now_us();
	if (!qdb_replace_file(PROGRESS_FILE, &progress, sizeof(progress)))
		ereport(LOG, (errcode_for_file_access(), errmsg("[storage] could not write file \"%s\": %m", PROGRESS_FILE)));
}

void
qdb_save_cursor(QdbCompareCursor cursor)
{
	QdbCompareProgress progress = qdb_compare_progress();

	progress.next = cursor;
	qdb_set_compare_progress(progress, false);
}
