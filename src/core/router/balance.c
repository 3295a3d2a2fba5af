/*-------------------------------------------------------------------------
 *
 * balance.c
 *		Decide on which replica a read-only session runs.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/balance.h"

static bool
is_better(const QdbReadTarget *a, const QdbReadTarget *b)
{
	if (a->shunned != b->shunned)
		return b->shunned;
	if (a->local != b->local)
		return a->local;
	return a->readers < b->readers;
}

int
qdb_choose_replica(const QdbReadTarget *targets, uint32_t n, uint32_t avoided, uint32_t start)
{
	int			best = -1;

	for (uint32_t step = 0; step < n; step++)
	{
		uint32_t	i = (start % n + step) % n;

		if (targets[i].replica && (avoided & 1U << i) == 0 && (best < 0 || is_better(&targets[i], &targets[best])))
			best = (int) i;
	}
	return best;
}

int
qdb_choose_rebalance_target(const QdbReadTarget *targets, uint32_t n)
{
	uint32_t	avoided = 0;

	for (uint32_t i = 0; i < n; i++)
	{
		if (targets[i].shunned || !targets[i].settled || targets[i].full)
			avoided |= 1U << i;
	}
	return qdb_choose_replica(targets, n, avoided, 0);
}

int
qdb_choose_refuge(const QdbReadTarget *targets, uint32_t n)
{
	uint32_t	avoided = 0;

	for (uint32_t i = 0; i < n; i++)
	{
		if (targets[i].shunned || targets[i].full)
			avoided |= 1U << i;
	}
	return qdb_choose_replica(targets, n, avoided, 0);
}

int
qdb_choose_nearby_replica(const QdbReadTarget *targets, uint32_t n, bool has_region, uint32_t start)
{
	uint32_t	avoided = 0;

	for (uint32_t i = 0; i < n; i++)
	{
		if (targets[i].shunned || (has_region && !targets[i].local))
			avoided |= 1U << i;
	}
	return qdb_choose_replica(targets, n, avoided, start);
}

/* With a difference of one, the session would move back and forth. */
bool
qdb_should_rebalance(const QdbReadTarget *from, const QdbReadTarget *to)
{
	if (!from->replica)
		return true;
	if (from->local != to->local)
		return to->local;
	return from->readers >= to->readers + 2;
}
