/*-------------------------------------------------------------------------
 *
 * floor.c
 *		Store the position up to which this member has flushed valid WAL (I29).
 *
 * An invalid record below the floor is damage, whereas one above it can be a write that a power failure has torn.  The
 * file is written after each flush of WAL, so every version of it is true, and no commit has to wait for its sync.
 * After a crash of the server it is current; after a power failure it can be a second old.
 *
 * The file has two slots in different blocks, which are written in turn.  The higher valid one counts.  There is one
 * writer at a time: the walreceiver on a standby, the streamer on a primary.
 *
 * The file is created with two valid slots, so it is lost if either is invalid or missing.  Before such a file is
 * written again, "floor.lost" is created.  That remains until the member has all WAL that it may have acknowledged.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <aio.h>
#include <fcntl.h>
#include <unistd.h>

#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "base/datadir/floor.h"

#define SYNC_US			(1000 * 1000)
#define REOPEN_US		(1000 * 1000)

/* A floor ends with its membership, with quantadb_recover(), and with a major upgrade. */
static uint32
owner_crc(void)
{
	QdbIdentity identity = {0};
	uint32		crc = qdb_server_version() / 10000;

	if (IsUnderPostmaster)
		identity = qdb_shared->identity;
	else if (!qdb_identity_load(&identity))
		return 0;
	crc = qdb_crc32c(crc, identity.cluster_id, strlen(identity.cluster_id));
	return qdb_crc32c(crc, &identity.incarnation, sizeof(identity.incarnation));
}

static int
read_file(uint32 owner, QdbWalMark *floor, int *error)
{
	int			fd = BasicOpenFile(QDB_FLOOR_FILE, O_RDONLY | O_CLOEXEC | PG_BINARY);
	int			valid;

	if (fd < 0)
	{
		*error = errno == ENOENT ? 0 : errno;
		memset(floor, 0, sizeof(*floor));
		return 0;
	}
	valid = qdb_read_floor_slots(fd, owner, floor, error);
	close(fd);
	return valid;
}

bool
qdb_floor_is_lost(void)
{
	QdbWalMark	floor;
	int			error;

	return read_file(0, &floor, &error) < 2 || qdb_file_presence(QDB_FLOOR_LOST_FILE) != QDB_ABSENT;
}

bool
qdb_read_floor(TimeLineID *timeline, XLogRecPtr *record_end)
{
	QdbWalMark	floor;
	int			error;

	(void) read_file(owner_crc(), &floor, &error);
	*timeline = error == 0 ? floor.timeline : 0;
	*record_end = error == 0 ? floor.lsn : InvalidXLogRecPtr;
	errno = error;
	return *timeline != 0;
}

/* Commits do not stop for this.  The floor only stays behind. */
static void
note_outcome(bool ok)
{
	static bool failing = false;

	if (!ok && !failing)
		ereport(LOG, (errcode_for_file_access(), errmsg("[storage] could not write file \"%s\": %m", QDB_FLOOR_FILE),
					  errdetail("Until that succeeds, this node cannot tell damage in new WAL from the end of WAL.")));
	failing = !ok;
}

/* Returns a descriptor of a file with two valid slots, or -1 after logging a failure. */
static int
open_for_writing(uint32 owner, QdbWalMark *floor)
{
	int			fd = BasicOpenFile(QDB_FLOOR_FILE, O_RDWR | O_CREAT | O_CLOEXEC | PG_BINARY);
	int			error;

	if (fd >= 0 && qdb_read_floor_slots(fd, owner, floor, &error) == 2)
		return fd;
	if (fd >= 0 &&
		(qdb_file_presence(QDB_FLOOR_LOST_FILE) == QDB_PRESENT || qdb_write_file(QDB_FLOOR_LOST_FILE, "", 0)) &&
		qdb_write_floor_slot(fd, 0, owner, *floor) && qdb_write_floor_slot(fd, 1, owner, *floor))
		return fd;
	note_outcome(false);
	if (fd >= 0)
		close(fd);
	return -1;
}

void
qdb_raise_floor(TimeLineID timeline, XLogRecPtr record_end)
{
	static int	fd = -1;
	static int64 opened_us;
	static TimeLineID opened_for;
	static uint32 owner;
	static QdbWalMark floor;
	static int	next_slot = 0;
	QdbWalMark	mark = {timeline, record_end};

	if (mark.timeline == floor.timeline && mark.lsn == floor.lsn)
		return;

	/* The file may have been lost, or the member may belong to a new cluster. */
	if (timeline != opened_for || qdb_now_us() - opened_us > REOPEN_US)
	{
		if (fd >= 0)
			close(fd);
		opened_us = qdb_now_us();
		opened_for = timeline;
		owner = owner_crc();
		fd = open_for_writing(owner, &floor);
	}
	if (fd < 0 || !qdb_mark_precedes(floor, mark))
		return;
	note_outcome(qdb_write_floor_slot(fd, next_slot, owner, mark));
	floor = mark;
	next_slot = 1 - next_slot;
	qdb_shared->floor_writes++;
}

void
qdb_renew_floor(void)
{
	QdbWalMark	floor;
	int			fd = open_for_writing(owner_crc(), &floor);

	if (fd >= 0)
		close(fd);
}

/* The slot is written only if the writer has not got that far, so it is idle. */
void
qdb_complete_floor(TimeLineID timeline, XLogRecPtr record_end)
{
	QdbWalMark	mark = {timeline, record_end};
	QdbWalMark	floor;
	uint32		owner = owner_crc();
	int			fd = open_for_writing(owner, &floor);
	bool		ok;

	if (fd < 0)
		return;
	ok = (!qdb_mark_precedes(floor, mark) || qdb_write_floor_slot(fd, 0, owner, mark)) && pg_fsync(fd) == 0;
	note_outcome(ok);
	close(fd);
	if (ok)
		qdb_discard_file(QDB_FLOOR_LOST_FILE);
}

void
qdb_floor_tick(void)
{
	static struct aiocb request = {.aio_fildes = -1,.aio_sigevent.sigev_notify = SIGEV_NONE};
	static int64 next_us = 0;
	static uint32 synced_writes = 0;

	if (request.aio_fildes >= 0)
	{
		errno = aio_error(&request);
		if (errno == EINPROGRESS)
			return;
		note_outcome(aio_return(&request) == 0);
		close(request.aio_fildes);
		request.aio_fildes = -1;
	}
	if (!enableFsync || synced_writes == qdb_shared->floor_writes || qdb_now_us() < next_us)
		return;
	next_us = qdb_now_us() + SYNC_US;
	synced_writes = qdb_shared->floor_writes;
	request.aio_fildes = BasicOpenFile(QDB_FLOOR_FILE, O_RDWR | O_CLOEXEC | PG_BINARY);
	if (request.aio_fildes >= 0 && aio_fsync(O_DSYNC, &request) == 0)
		return;
	note_outcome(false);
	if (request.aio_fildes >= 0)
		close(request.aio_fildes);
	request.aio_fildes = -1;
}
