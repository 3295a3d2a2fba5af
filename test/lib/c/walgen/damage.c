/*
 * damage.c
 *		List every single damage of a layout, and apply one.
 */
#include "walgen.h"

#include "access/xlogrecord.h"

#define SECTOR		512

Damage		damage;
const char *const damage_names[DAMAGE_KINDS] = {
	"no damage", "flipped bit", "zeroed sector", "misplaced sector", "short file", "missing file",
	"flipped bit on the source", "failed call", "kill"
};

static List *damages;

static void
add(DamageKind kind, const WalFile *file, uint64 at, int bit)
{
	Damage	   *item;
	ListCell   *cell;

	if (file != NULL && at >= file->size)
		return;
	foreach(cell, damages)
	{
		item = lfirst(cell);
		if (item->at == at && item->kind == kind && item->file == file && item->bit == bit)
			return;
	}
	item = palloc(sizeof(Damage));
	*item = (Damage) {kind, file, at, bit};
	damages = lappend(damages, item);
}

/* Damages both sides of a boundary, as far as they are in this file. */
static void
add_boundary(const WalFile *file, uint64 offset)
{
	for (int back = 0; back <= MAXIMUM_ALIGNOF; back += MAXIMUM_ALIGNOF)
	{
		uint64		at = offset - back;

		add(FLIPPED_BIT, file, at, at / 8 % 8);
		add(ZEROED_SECTOR, file, at - at % SECTOR, 0);
		add(MISPLACED_SECTOR, file, at - at % SECTOR, 0);
	}
	add(SHORT_FILE, file, offset, 0);
}

static void
add_page(const WalFile *file, uint64 offset)
{
	add_boundary(file, offset);
	add(FLIPPED_BIT, file, offset + offsetof(XLogPageHeaderData, xlp_info), 0);
	add(FLIPPED_BIT, file, offset + offsetof(XLogPageHeaderData, xlp_info), 3);
	for (int field = 4; field < (offset == 0 ? SizeOfXLogLongPHD : 20); field += 4)
		add(FLIPPED_BIT, file, offset + field, 1);
}

static void
add_segment(const WalFile *file)
{
	const Timeline *timeline = file->timeline == wal->extra.id ? &wal->extra : &wal->timelines[file->timeline];

	add_page(file, 0);
	add_boundary(file, SEGMENT - XLOG_BLCKSZ);
	add_boundary(file, SEGMENT);
	for (int i = 0; i < timeline->nrecords; i++)
	{
		uint64		start = timeline->starts[i] - file->start;
		uint64		end = timeline->ends[i] - file->start;

		add_boundary(file, start);
		add_boundary(file, end);
		add(FLIPPED_BIT, file, start + 3, 6);	/* a length that cannot be allocated */
		add(FLIPPED_BIT, file, start + offsetof(XLogRecord, xl_prev), 3);
		add_page(file, end - end % XLOG_BLCKSZ);
		add_boundary(file, TYPEALIGN64(XLOG_BLCKSZ, end));
	}
}

/* Every bit and every length, except within the comment of a line. */
static void
add_history(const WalFile *file)
{
	add(ZEROED_SECTOR, file, 0, 0);
	for (int at = 0; at < file->size; at++)
	{
		if (at > 2 && (islower((unsigned char) file->bytes[at]) || file->bytes[at] == ' '))
			continue;
		add(SHORT_FILE, file, at, 0);
		for (int bit = 0; bit < 8; bit++)
			add(FLIPPED_BIT, file, at, bit);
	}
}

List *
list_damages(bool of_source, int calls)
{
	const Timeline *source = &wal->timelines[wal->grant->timeline];

	damages = NIL;
	for (int i = 0; i < calls; i++)
	{
		add(FAILED_CALL, NULL, i, 0);
		add(KILLED_AT_CALL, NULL, i, 0);
	}
	for (int i = 0; of_source && i < source->nrecords; i++)
	{
		add(SOURCE_BIT, NULL, source->starts[i] + 2, 4);	/* the record seems to be incomplete */
		add(SOURCE_BIT, NULL, source->ends[i] - MAXIMUM_ALIGNOF, 0);
	}
	for (const WalFile *file = files; file < files + nfiles; file++)
	{
		add(MISSING_FILE, file, 0, 0);
		if (file->start == 0)
			add_history(file);
		else
			add_segment(file);
	}
	return damages;
}

/* The file as the current case begins with it.  *size is -1 if it is missing. */
const char *
damaged_contents(const WalFile *file, int *size)
{
	char	   *bytes;

	*size = file->size;
	if (file != damage.file)
		return file->bytes;
	bytes = memcpy(palloc(file->size), file->bytes, file->size);
	if (damage.kind == FLIPPED_BIT)
		bytes[damage.at] ^= 1 << damage.bit;
	else if (damage.kind == ZEROED_SECTOR)
		memset(bytes + damage.at, 0, Min(SECTOR, file->size));
	else if (damage.kind == MISPLACED_SECTOR)
		memcpy(bytes + damage.at, file->bytes + (damage.at == 0 ? XLOG_BLCKSZ : 0), SECTOR);
	else
		*size = damage.kind == SHORT_FILE ? (int) damage.at : -1;
	return bytes;
}

char *
describe_damage(void)
{
	return psprintf("%s %s at 0x%llX.%d", damage_names[damage.kind],
					damage.file != NULL ? damage.file->path : node->failed_call,
					(unsigned long long) damage.at, damage.bit);
}
