/*-------------------------------------------------------------------------
 *
 * stat_replication.c
 *		Show each stream as a row of pg_stat_replication, with its member's
 *		name.
 *
 * The view joins the walsender entries with pg_stat_activity by PID.  A
 * regular walsender is a process and has one entry of each kind.  Here one
 * process serves all members, so each stream gets its own backend status
 * entry, with a PID that the kernel never assigns.  A signal sent to that PID
 * reaches no process.
 *
 * We take entries from the end of the server's array, while the server
 * allocates them from the start.  A stream also occupies a walsender entry, so
 * there is one walsender fewer that could need a status entry.  If a process
 * takes the entry anyway, the stream gets another one.
 *
 * backend_xmin comes from a real process, and all feedback is applied to the
 * xmin of this one (feedback.c).  The stream with the oldest feedback is
 * therefore shown with our own PID.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <sys/socket.h>

#include "miscadmin.h"
#include "replication/walsender_private.h"
#include "storage/ipc.h"
#include "utils/backend_status.h"
#include "utils/timestamp.h"

#include "server/process.h"
#include "wal/streamer.h"

static const QdbStream *held_by = NULL; /* the stream shown with our PID */

static void
fill(PgBackendStatus *entry, const SockAddr *address, const char *name)
{
	entry->st_clientaddr = *address;
	strlcpy(entry->st_appname, name, NAMEDATALEN);
}

/* Overwrite the whole entry.  A PID of 0 frees it. */
static void
write_entry(PgBackendStatus *entry, int pid, const SockAddr *address, const char *name)
{
	TimestampTz now = GetCurrentTimestamp();

	PGSTAT_BEGIN_WRITE_ACTIVITY(entry);
	entry->st_procpid = pid;
	entry->st_backendType = B_WAL_SENDER;
	entry->st_proc_start_timestamp = now;
	entry->st_xact_start_timestamp = 0;
	entry->st_activity_start_timestamp = 0;
	entry->st_state_start_timestamp = 0;
	entry->st_databaseid = InvalidOid;
	entry->st_userid = MyBEEntry->st_userid;
	entry->st_ssl = false;
	entry->st_gss = false;
	entry->st_state = STATE_UNDEFINED;
	entry->st_progress_command = PROGRESS_COMMAND_INVALID;
	entry->st_progress_command_target = InvalidOid;
	entry->st_query_id = 0;
	entry->st_clienthostname[0] = '\0';
	entry->st_activity_raw[0] = '\0';
	fill(entry, address, name);
	PGSTAT_END_WRITE_ACTIVITY(entry);
}

static void
read_address(const QdbStream *stream, SockAddr *address)
{
	memset(address, 0, sizeof(*address));
	address->salen = sizeof(address->addr);
	if (getpeername(qdb_channel_fd(stream->channel), (struct sockaddr *) &address->addr, &address->salen) != 0)
		memset(address, 0, sizeof(*address));
}

static void
read_name(const QdbStream *stream, char *name)
{
	const QdbMember *member;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	member = qdb_member_by_id(&qdb_shared->state, stream->member);
	strlcpy(name, member != NULL ? member->name : "", NAMEDATALEN);
	LWLockRelease(qdb_shared->state_lock);
}

static void
set_pid(const QdbStream *stream, int pid)
{
	WalSnd	   *walsnd = &WalSndCtl->walsnds[stream->walsnd];

	SpinLockAcquire(&walsnd->mutex);
	walsnd->pid = pid;
	SpinLockRelease(&walsnd->mutex);
}

static bool
has_entry(const QdbStream *stream)
{
	return stream->shown > 0 && qdb_status_entry(stream->shown)->st_procpid == stream->shown_pid;
}

/* Also frees entries left behind by a previous instance of this process. */
static void
hide_all(int code, Datum arg)
{
	for (int i = 0; i < MaxBackends; i++)
		if (qdb_status_entry(i)->st_procpid > QDB_NO_PID)
			qdb_status_entry(i)->st_procpid = 0;
}

/*
 * qdb_show_stream
 *		Called periodically for each stream that has a walsender entry.
 */
void
qdb_show_stream(QdbStream *stream)
{
	static bool registered = false;
	SockAddr	address;
	char		name[NAMEDATALEN];

	if (has_entry(stream))
		return;
	if (!registered)
	{
		on_shmem_exit(hide_all, (Datum) 0);
		registered = true;
	}
	stream->shown = 0;
	stream->shown_pid = QDB_NO_PID + 1 + (int) (stream->member % 1000000);
	for (int i = MaxBackends - 1; i > 0 && stream->shown == 0; i--)
		if (qdb_status_entry(i)->st_procpid == 0 && qdb_status_entry_is_free(i))
			stream->shown = i;
	if (stream->shown == 0)
		return;
	read_address(stream, &address);
	read_name(stream, name);
	write_entry(qdb_status_entry(stream->shown), stream->shown_pid, &address, name);
	if (held_by != stream)
		set_pid(stream, stream->shown_pid);
}

/* Must be called before the stream's walsender entry is freed. */
void
qdb_hide_stream(QdbStream *stream)
{
	SockAddr	nowhere = {0};

	if (held_by == stream)
		qdb_show_oldest(NULL);
	if (has_entry(stream) && qdb_status_entry_is_free(stream->shown))
		write_entry(qdb_status_entry(stream->shown), 0, &nowhere, "");
	stream->shown = 0;
}

/*
 * qdb_show_oldest
 *		Set the stream whose feedback determines our xmin, or NULL if none.
 */
void
qdb_show_oldest(const QdbStream *stream)
{
	SockAddr	address = {0};
	char		name[NAMEDATALEN] = "";

	if (stream == held_by)
		return;
	if (held_by != NULL && held_by->walsnd >= 0)
		set_pid(held_by, held_by->shown_pid);
	held_by = stream;
	if (stream != NULL)
	{
		read_address(stream, &address);
		read_name(stream, name);
		set_pid(stream, MyProcPid);
	}
	PGSTAT_BEGIN_WRITE_ACTIVITY(MyBEEntry);
	fill(MyBEEntry, &address, name);
	PGSTAT_END_WRITE_ACTIVITY(MyBEEntry);
}
