/*-------------------------------------------------------------------------
 *
 * budget.c
 *		Decide how much memory a router may use, and which sessions end if it has too little.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/budget.h"

#define MIN_DEFAULT_BYTES	(INT64_C(64) * 1024 * 1024)

/* A failed allocation ends the router, so a hard limit must also hold the allocator's overhead and free lists. */
QdbBudget
qdb_plan_budget(int64_t configured, int64_t memory, int64_t mappable)
{
	int64_t		total = memory / 4 > MIN_DEFAULT_BYTES ? memory / 4 : MIN_DEFAULT_BYTES;
	QdbBudget	budget;

	if (configured > 0)
		total = configured;
	if (total > mappable / 3)
		total = mappable / 3;
	budget.logins = total / 4;
	budget.sessions = total - budget.logins;
	return budget;
}

/* A single role can have four fifths of the share, the next one four fifths of the rest, and so on. */
bool
qdb_crowds_others(int64_t role_bytes, int64_t used, int64_t share)
{
	return role_bytes / 4 > share - used;
}

static int
compare_groups(const void *a, const void *b)
{
	const QdbConsumer *first = a;
	const QdbConsumer *second = b;

	if (first->group != second->group)
		return first->group > second->group ? 1 : -1;
	return (first->bytes > second->bytes) - (first->bytes < second->bytes);
}

static int
compare_ranks(const void *a, const void *b)
{
	const QdbConsumer *first = a;
	const QdbConsumer *second = b;

	return (first->rank < second->rank) - (first->rank > second->rank);
}

/*
 * The next victim is always the largest consumer of the largest group.  So the rank of a consumer is what its
 * group has left once the larger ones have ended.  Freeing a sixteenth of the share keeps these sorts rare.
 */
uint32_t
qdb_choose_victims(QdbConsumer *consumers, uint32_t n, int64_t share, QdbSort sort)
{
	int64_t		used = 0;
	uint32_t	nvictims = 0;

	sort(consumers, n, sizeof(QdbConsumer), compare_groups);
	for (uint32_t i = 0; i < n; i++)
	{
		bool		continues = i > 0 && consumers[i - 1].group == consumers[i].group;

		consumers[i].rank = consumers[i].bytes + (continues ? consumers[i - 1].rank : 0);
		used += consumers[i].bytes;
	}
	if (used <= share)
		return 0;
	sort(consumers, n, sizeof(QdbConsumer), compare_ranks);
	while (nvictims < n && used > share - share / 16)
		used -= consumers[nvictims++].bytes;
	return nvictims;
}
