/*-------------------------------------------------------------------------
 *
 * retain.c
 *		From where on WAL is kept for the other members.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/retain.h"

uint64_t
qdb_retain_needs(uint64_t needs, uint64_t redo, bool follows, uint64_t fork)
{
	if (follows)
		return redo != 0 ? redo : needs;
	if (needs == 0)
		needs = redo;
	return fork != 0 && needs > fork ? fork : needs;
}

uint64_t
qdb_known_wal_end(uint64_t reported, uint64_t replayed, uint64_t stored)
{
	if (stored != 0)
		return reported > stored ? reported : stored;
	return replayed != 0 && reported > replayed ? reported : 0;
}

uint64_t
qdb_needs_to_return(uint64_t needs, uint64_t wal_end, bool has_promised, uint64_t fork)
{
	return wal_end > needs && (has_promised || wal_end <= fork) ? wal_end : needs;
}

uint64_t
qdb_retain_from(const uint64_t *needs, int n, uint64_t end, uint64_t limit, uint64_t needed)
{
	uint64_t	least = end > limit ? end - limit : 0;
	uint64_t	from = end;

	for (int i = 0; i < n; i++)
	{
		if (needs[i] < from)
			from = needs[i];
	}
	if (from < least)
		from = least;
	return from < needed ? from : needed;
}

uint64_t
qdb_retain_unarchived(uint64_t from, uint64_t archived, uint64_t end, const QdbWalRoom *room)
{
	/* WAL that is given up is removed only at the next restartpoint. */
	uint64_t	reserve = room->min_free_bytes + 2 * room->max_wal_bytes;

	if (archived == 0 || archived >= from || room->free_bytes <= reserve || room->free_bytes <= room->volume_bytes / 10)
		return from;

	/* PostgreSQL would invalidate the slot, which also holds the WAL of other members. */
	if (room->slot_limit != 0 && end - archived > room->slot_limit / 2)
		return from;
	return archived;
}

bool
qdb_last_segment_is_superseded(uint64_t begin, uint64_t end, int age, uint64_t needed, uint64_t segment_size)
{
	return age > QDB_KEPT_TIMELINES && end < needed && begin != 0 && end - begin < segment_size;
}

bool
qdb_history_file_is_superseded(uint64_t end, int age, uint64_t needed)
{
	return age > QDB_MAX_GRANTS && end < needed;
}
