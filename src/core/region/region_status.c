/*-------------------------------------------------------------------------
 *
 * region_status.c
 *		Summarize the members of each region, for quantadb_regions.
 *
 * The lag of a region is that of its most advanced member, because that is what
 * would be lost if only this region survived.  Witnesses do not count: they
 * cannot become the primary.
 *
 *-------------------------------------------------------------------------
 */
#include "core/region/region_status.h"

#include <string.h>

static int64_t
least_known(int64_t a, int64_t b)
{
	return a < 0 || (b >= 0 && b < a) ? b : a;
}

static int
count_followers(const QdbRegionNode *nodes, int nnodes, const QdbMember *member)
{
	int			n = 0;

	for (int i = 0; i < nnodes; i++)
		n += nodes[i].upstream == member;
	return n;
}

static QdbRegionStatus
summarize(const QdbRegionNode *nodes, int nnodes, uint64_t primary, const char *name)
{
	QdbRegionStatus region = {.name = name,.lag_bytes = -1,.lag_us = -1,.seen_ago_us = -1};
	bool		has_primary = false;
	int			most_followers = -1;

	for (int i = 0; i < nnodes; i++)
	{
		const QdbRegionNode *node = &nodes[i];
		const QdbMember *member = node->member;
		bool		enters = node->upstream != NULL && strcmp(node->upstream->region, name) != 0;

		if (strcmp(member->region, name) != 0)
			continue;
		has_primary |= member->id == primary;
		region.nodes++;
		region.voters += member->role == QDB_ROLE_VOTER;
		region.streams += enters;
		region.seen_ago_us = least_known(region.seen_ago_us, node->seen_ago_us);
		if (member->witness)
			continue;
		region.has_data = true;
		region.active_nodes += node->active;
		region.lag_bytes = least_known(region.lag_bytes, node->lag_bytes);
		region.lag_us = least_known(region.lag_us, node->lag_us);
		if (enters && count_followers(nodes, nnodes, member) > most_followers)
		{
			most_followers = count_followers(nodes, nnodes, member);
			region.relay = member;
		}
	}
	region.role = has_primary ? "primary" : region.has_data ? "standby" : "no_data";
	if (has_primary)
		region.relay = NULL;
	return region;
}

int
qdb_summarize_regions(const QdbRegionNode *nodes, int nnodes, uint64_t primary, QdbRegionStatus *regions)
{
	const char *previous = "";

	for (int n = 0;; n++)
	{
		const char *next = NULL;

		for (int i = 0; i < nnodes; i++)
		{
			const char *name = nodes[i].member->region;

			if (strcmp(name, previous) > 0 && (next == NULL || strcmp(name, next) < 0))
				next = name;
		}
		if (next == NULL)
			return n;
		regions[n] = summarize(nodes, nnodes, primary, next);
		previous = next;
	}
}
