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
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <aio.h>
#include <fcntl.h>
#include <unistd.h>

#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/floor.h"
#include "core/wal/mark.h"
#include "server/server.h"

#define SLOT_DISTANCE	4096
#define SYNC_US			(1000 * 1000)
#define REOPEN_US		(1000 * 1000)

typedef struct FloorSlot
{
	uint64		lsn;
	uint32		timeline;
	uint32		crc;
} FloorSlot;

/* Seeds the checksum, so that a floor ends with its membership, with quantadb_recover(), and with a major upgrade. */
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

static uint32
slot_crc(uint32 owner, const FloorSlot *slot)
{
	return qdb_crc32c(owner, slot, offsetof(FloorSlot, crc));
}

/* Returns the errno of a read that failed, or 0. */
static int
read_slots(int fd, uint32 owner, QdbWalMark *floor)
{
	int			error = 0;

	memset(floor, 0, sizeof(*floor));
	for (int i = 0; i < 2; i++)
	{
		FloorSlot	slot = {0};
		ssize_t		length = pg_pread(fd, &slot, sizeof(slot), i * SLOT_DISTANCE);
		QdbWalMark	mark = {slot.timeline, slot.lsn};

		if (length < 0)
			error = errno;
		else if (slot.crc == slot_crc(owner, &slot) && qdb_mark_precedes(*floor, mark))
			*floor = mark;
	}
	return error;
}

bool
qdb_read_floor(TimeLineID *timeline, XLogRecPtr *record_end)
{
	QdbWalMark	floor = {0};
	int			fd = BasicOpenFile(QDB_FLOOR_FILE, O_RDONLY | O_CLOEXEC | PG_BINARY);
	int			error = fd >= 0 ? read_slots(fd, owner_crc(), &floor) : errno == ENOENT ? 0 : errno;

	if (fd >= 0)
		close(fd);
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

void
qdb_raise_floor(TimeLineID timeline, XLogRecPtr record_end)
{
	static int	fd = -1;
	static int64 opened_us;
	static uint32 owner;
	static QdbWalMark floor;
	static int	next_slot = 0;
	QdbWalMark	mark = {timeline, record_end};
	FloorSlot	slot = {record_end, timeline};

	if (mark.timeline == floor.timeline && mark.lsn == floor.lsn)
		return;

	/* The file may have been lost, or the member may belong to a new cluster. */
	if (fd < 0 || timeline != floor.timeline || qdb_now_us() - opened_us > REOPEN_US)
	{
		if (fd >= 0)
			close(fd);
		opened_us = qdb_now_us();
		owner = owner_crc();
		fd = BasicOpenFile(QDB_FLOOR_FILE, O_RDWR | O_CREAT | O_CLOEXEC | PG_BINARY);
		if (fd < 0)
		{
			note_outcome(false);
			return;
		}
		(void) read_slots(fd, owner, &floor);	/* an unreadable slot is overwritten */
	}
	if (!qdb_mark_precedes(floor, mark))
		return;
	slot.crc = slot_crc(owner, &slot);
	errno = ENOSPC;				/* for a short write */
	note_outcome(pg_pwrite(fd, &slot, sizeof(slot), next_slot * SLOT_DISTANCE) == sizeof(slot));
	floor = mark;
	next_slot = 1 - next_slot;
	qdb_shared->floor_writes++;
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

bool
qdb_remove_floor(void)
{
	return (access(QDB_FLOOR_FILE, F_OK) != 0 && errno == ENOENT) || durable_unlink(QDB_FLOOR_FILE, LOG) == 0;
}
