/*-------------------------------------------------------------------------
 *
 * status_gaps.c
 *		Have a member cloned that has lost a file of pg_xact or pg_multixact, or the end of one.
 *
 * A checkpoint names the entries that rows can need.  But pg_resetwal leaves gaps among them, which all members have.
 * So each member notes from which entry on its files are complete, and only a later gap is damage.  A rewind or clone
 * removes the note, and so cannot be repeated without end.
 *
 * The server's errors are only a reason to look, because a damaged row can name any transaction.
 *
 * Process: postmaster, startup, coordinator, backends.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/commits.h"

#include <sys/stat.h>

#include "access/xlog.h"
#include "utils/memutils.h"
#include "utils/resowner.h"

#include "base/callbacks.h"
#include "base/datadir/damage.h"
#include "base/datadir/file.h"
#include "base/datadir/statuses.h"
#include "base/settings/limit_change.h"
#include "failover/own_wal.h"
#include "failover/stage.h"
#include "server/hooks.h"
#include "server/stored.h"

#define NOTE_FILE		QDB_DIR "/statuses"
#define NOTE_FORMAT		"format=1 commits=%llu offsets=%llu members=%llu\n"

typedef struct Note
{
	unsigned long long complete_from[QDB_NSTATUS_KINDS];
} Note;

static emit_log_hook_type next_log = NULL;
static const RmgrData *next_commits;
static const RmgrData *next_multixacts;

/* The server has failed to read such a file, and the transaction has not been aborted yet. */
static bool has_failed = false;

static bool
has_tables(void)
{
	return qdb_shared->member && !qdb_shared->removed && !qdb_is_witness();
}

/* A file that cannot be examined may well be complete. */
static bool
is_incomplete(const QdbStatusRange *part, char *path)
{
	struct stat file;

	qdb_status_path(part, qdb_status_page_of(part, part->first), path);
	return stat(path, &file) == 0 ? file.st_size < qdb_status_file_bytes(part) : errno == ENOENT;
}

static bool
read_note(Note *note)
{
	return qdb_scan_file(NOTE_FILE, false, NOTE_FORMAT, &note->complete_from[0], &note->complete_from[1],
						 &note->complete_from[2]) == QDB_NSTATUS_KINDS;
}

static void
write_note(void)
{
	CheckPoint	checkpoint = qdb_control_file()->checkPointCopy;
	Note		note;
	Note		old;
	char		text[128];
	TransactionId horizon = TransamVariables->oldestClogXid;

	/* A truncation can have passed the checkpoint's newest transaction. */
	if (TransactionIdFollows(horizon, XidFromFullTransactionId(checkpoint.nextXid)))
		checkpoint.nextXid = FullTransactionIdFromEpochAndXid(0, horizon);
	for (int kind = 0; kind < QDB_NSTATUS_KINDS; kind++)
	{
		QdbStatusRange rest = qdb_needed_statuses(kind, &checkpoint);
		QdbStatusRange part;
		char		path[QDB_STATUS_PATH_SIZE];

		note.complete_from[kind] = rest.first;
		while (qdb_take_status_segment(&rest, &part))
		{
			if (is_incomplete(&part, path))
				note.complete_from[kind] = part.end;
		}
	}
	if (read_note(&old) && memcmp(&old, &note, sizeof(note)) == 0)
		return;
	snprintf(text, sizeof(text), NOTE_FORMAT, note.complete_from[0], note.complete_from[1], note.complete_from[2]);

	/* A failure is logged, and only lets the next start miss a gap. */
	(void) qdb_write_file(NOTE_FILE, text, strlen(text));
}

static bool
find_gap(const CheckPoint *checkpoint, char *path)
{
	Note		note;

	if (!read_note(&note))
		return false;
	for (int kind = 0; kind < QDB_NSTATUS_KINDS; kind++)
	{
		QdbStatusRange rest = qdb_needed_statuses(kind, checkpoint);
		QdbStatusRange part;

		if (qdb_status_range_has(&rest, note.complete_from[kind]) || note.complete_from[kind] == rest.end)
			rest.first = note.complete_from[kind];
		while (qdb_take_status_segment(&rest, &part))
		{
			if (is_incomplete(&part, path))
				return true;
		}
	}
	return false;
}

static bool
may_have_truncated(const CheckPoint *checkpoint)
{
	QdbWalPath *path = qdb_local_wal_path(qdb_newest_timeline(checkpoint->ThisTimeLineID));
	XLogReaderState *reader;
	char	   *message;
	bool		found = false;

	if (path == NULL)
		return true;
	reader = qdb_wal_reader(path);
	XLogBeginRead(reader, qdb_record_start(checkpoint->redo));
	while (!found && XLogReadRecord(reader, &message) != NULL)
		found = qdb_record_truncates_statuses(reader);
	qdb_wal_reader_free(reader);
	return found || path->read_error != 0;
}

/* Without another data node, the request only shows the damage. */
static void
request_clone(const char *why)
{
	if (qdb_shared->damage.clone_reason[0] != '\0')
		return;
	qdb_damage_found(QDB_DAMAGE_FILE, why);
	qdb_request_clone_for_damage(why);
}

static void
report_gap(const char *path)
{
	char		why[QDB_REASON_SIZE];

	snprintf(why, sizeof(why), "file \"%s\" is missing or too short", path);
	request_clone(why);
}

/* ---- postmaster ---- */

/* The control file of a backup is newer than its other files. */
void
qdb_check_status_files_at_start(void)
{
	CheckPoint	logged;
	char		path[QDB_STATUS_PATH_SIZE];

	if (!has_tables() || qdb_file_exists(BACKUP_LABEL_FILE) || qdb_stage_pending() ||
		!find_gap(&qdb_control_file()->checkPointCopy, path))
		return;
	logged = qdb_logged_checkpoint(qdb_control_file());
	if (find_gap(&logged, path) && !may_have_truncated(&logged))
		report_gap(path);
}

void
qdb_forget_status_files(void)
{
	qdb_discard_file(NOTE_FILE);
}

/* ---- coordinator ---- */

/* Each start renews the note, so that its numbers do not wrap around. */
void
qdb_note_status_files_once(void)
{
	static bool is_noted = false;

	if (is_noted || !has_tables() || qdb_shared->damage.clone_reason[0] != '\0' ||
		(qdb_shared->node_state != QDB_NODE_PRIMARY && qdb_shared->node_state != QDB_NODE_REPLICA))
		return;
	is_noted = true;
	write_note();
}

/* ---- startup process ---- */

/*
 * The flush keeps a later recovery from becoming consistent before this record.  The note is for a primary that has
 * crashed before its checkpoints knew of the truncation (postgres.md 163).
 */
static void
redo_statuses(XLogReaderState *record)
{
	bool		truncates = qdb_record_truncates_statuses(record) && has_tables();

	if (truncates)
		XLogFlush(record->EndRecPtr);
	(XLogRecGetRmid(record) == RM_CLOG_ID ? next_commits : next_multixacts)->rm_redo(record);
	if (truncates && qdb_shared->damage.clone_reason[0] == '\0')
		write_note();
}

/* ---- backends ---- */

/* The horizons advance before files are removed, so they are read again after a gap has been found. */
static bool
find_current_gap(char *path)
{
	CheckPoint	needed = qdb_control_file()->checkPointCopy;
	CheckPoint	now;

	if (TransactionIdFollows(TransamVariables->oldestClogXid, needed.oldestXid))
		needed.oldestXid = TransactionIdOlder(TransamVariables->oldestClogXid,
											  XidFromFullTransactionId(needed.nextXid));
	qdb_read_multixact_counters(&now);
	needed.oldestMulti = now.oldestMulti;
	return find_gap(&needed, path);
}

/* The error was raised under a lock, which is now released. */
static void
check_after_abort(ResourceReleasePhase phase, bool is_commit, bool is_top_level, void *arg)
{
	char		path[QDB_STATUS_PATH_SIZE];
	char		again[QDB_STATUS_PATH_SIZE];

	if (!has_failed || phase != RESOURCE_RELEASE_AFTER_LOCKS || is_commit)
		return;
	has_failed = false;
	if (find_current_gap(path) && find_current_gap(again) && strcmp(path, again) == 0)
		report_gap(path);
}

static void
observe(const ErrorData *error, const char *description)
{
	static bool is_registered = false;

	if (error->saved_errno == EIO && error->sqlerrcode == ERRCODE_IO_ERROR)
		request_clone(description);
	if (!is_registered)
		RegisterResourceReleaseCallback(check_after_abort, NULL);
	is_registered = has_failed = true;
}

static bool
names_status_file(const char *text)
{
	return text != NULL && (strstr(text, "pg_xact/") != NULL || strstr(text, "pg_multixact/") != NULL);
}

static void
on_message(ErrorData *error)
{
	if (error->elevel >= ERROR && error->elevel < PANIC && error->filename != NULL &&
		strcmp(error->filename, "slru.c") == 0 && IsTransactionState() && has_tables())
	{
		/* PostgreSQL 19 names the file in the message, and earlier versions in the detail. */
		const char *description = names_status_file(error->message) ? error->message : error->detail;

		if (names_status_file(description))
			observe(error, description);
	}
	if (next_log != NULL)
		next_log(error);
}

void
qdb_install_status_gap_check(void)
{
	const RmgrData own = {.rm_redo = redo_statuses};

	qdb_wrap_log(QDB_LAYER_COMMIT_STATUS, on_message, &next_log);
	next_commits = qdb_wrap_rmgr(QDB_LAYER_COMMIT_STATUS, RM_CLOG_ID, &own);
	next_multixacts = qdb_wrap_rmgr(QDB_LAYER_COMMIT_STATUS, RM_MULTIXACT_ID, &own);
}
