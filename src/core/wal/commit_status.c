/*-------------------------------------------------------------------------
 *
 * commit_status.c
 *		Decide which copy of a page of pg_xact is damaged.
 *
 * Only commits are compared, because a transaction that a crash has ended can have any other status.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/commit_status.h"

#include <string.h>

#define XACTS_PER_BYTE	4
#define COMMITTED		1

static bool
is_final(const QdbStatusCopy *copy, uint32_t xid)
{
	return xid - copy->oldest < copy->horizon - copy->oldest;
}

static bool
has_committed(const QdbStatusCopy *copy, uint32_t index)
{
	return ((copy->page[index / XACTS_PER_BYTE] >> (index % XACTS_PER_BYTE * 2)) & 3) == COMMITTED;
}

static bool
is_blank(const QdbStatusCopy *copy, uint32_t size)
{
	return copy->page[0] == 0 && memcmp(copy->page, copy->page + 1, size - 1) == 0;
}

QdbStatusVerdict
qdb_judge_status_page(const QdbStatusCopy *source, const QdbStatusCopy *second, const QdbStatusCopy *third,
					  uint32_t size, uint32_t first, uint32_t *xid)
{
	bool		differ = false;
	bool		for_source = false;
	bool		for_second = false;
	bool		third_votes = !is_blank(third, size);

	if (memcmp(source->page, second->page, size) == 0 || is_blank(second, size))
		return QDB_STATUS_USABLE;
	for (uint32_t i = 0; i < size * XACTS_PER_BYTE; i++)
	{
		if (has_committed(source, i) == has_committed(second, i) ||
			!is_final(source, first + i) || !is_final(second, first + i))
			continue;
		if (!differ)
			*xid = first + i;
		differ = true;
		if (!third_votes || !is_final(third, first + i))
			continue;
		if (has_committed(third, i) == has_committed(source, i))
			for_source = true;
		else
			for_second = true;
	}
	if (!differ)
		return QDB_STATUS_USABLE;
	if (is_blank(source, size))
		return QDB_STATUS_DAMAGED;
	if (for_source == for_second)
		return QDB_STATUS_UNDECIDED;
	return for_source ? QDB_STATUS_USABLE : QDB_STATUS_DAMAGED;
}
