/*-------------------------------------------------------------------------
 *
 * floor_file.c
 *		The format and the creation of the file that floor.c describes.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/floor_file.h"

#include <unistd.h>

#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "base/datadir/secret_files.h"
#include "core/wire/frame.h"

#define RAFT_MARK_FILE	QDB_RAFT_DIR "/raft.mark"
#define SLOT_DISTANCE	4096

typedef struct FloorSlot
{
	uint64		lsn;
	uint32		timeline;
	uint32		owner;
	uint32		unused;
	uint32		crc;
} FloorSlot;

static uint32
slot_crc(const FloorSlot *slot)
{
	return qdb_crc32c(SLOT_DISTANCE, slot, offsetof(FloorSlot, crc));
}

int
qdb_read_floor_slots(int fd, uint32 owner, QdbWalMark *floor, int *error)
{
	int			valid = 0;

	*error = 0;
	memset(floor, 0, sizeof(*floor));
	for (int i = 0; i < 2; i++)
	{
		FloorSlot	slot = {0};
		ssize_t		length = pg_pread(fd, &slot, sizeof(slot), i * SLOT_DISTANCE);
		QdbWalMark	mark;

		/* A read can overlap with a write of another process. */
		if (length == sizeof(slot) && slot.crc != slot_crc(&slot))
			length = pg_pread(fd, &slot, sizeof(slot), i * SLOT_DISTANCE);
		if (length < 0)
			*error = errno;
		if (length != sizeof(slot) || slot.crc != slot_crc(&slot))
			continue;
		valid++;
		mark = qdb_mark(slot.timeline, slot.lsn);
		if (slot.owner == owner && qdb_mark_precedes(*floor, mark))
			*floor = mark;
	}
	return valid;
}

bool
qdb_write_floor_slot(int fd, int number, uint32 owner, QdbWalMark mark)
{
	FloorSlot	slot = {mark.lsn, mark.timeline, owner};

	slot.crc = slot_crc(&slot);
	errno = ENOSPC;				/* for a short write */
	return pg_pwrite(fd, &slot, sizeof(slot), number * SLOT_DISTANCE) == sizeof(slot);
}

static bool
create_floor(void)
{
	char		bytes[SLOT_DISTANCE + sizeof(FloorSlot)] = {0};
	FloorSlot	slot = {0};

	slot.crc = slot_crc(&slot);
	memcpy(bytes, &slot, sizeof(slot));
	memcpy(bytes + SLOT_DISTANCE, &slot, sizeof(slot));
	if (!qdb_write_file(QDB_FLOOR_FILE, bytes, sizeof(bytes)))
		return false;
	qdb_discard_file(QDB_FLOOR_LOST_FILE);
	return true;
}

/* Releases that keep no floor keep no mark of the Raft log either. */
void
qdb_begin_floor(void)
{
	if (qdb_file_presence(QDB_FLOOR_FILE) == QDB_ABSENT &&
		(IsUnderPostmaster || qdb_file_presence(RAFT_MARK_FILE) == QDB_ABSENT))
		(void) create_floor();
}

/* On a full disk, a lost floor is better than a server that does not start. */
bool
qdb_reset_floor(void)
{
	return create_floor() || qdb_file_presence(QDB_FLOOR_FILE) == QDB_ABSENT ||
		durable_unlink(QDB_FLOOR_FILE, LOG) == 0;
}
