/*-------------------------------------------------------------------------
 *
 * region_status.h
 *		Summarize the members of each region, for quantadb_regions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_REGION_REGION_STATUS_H
#define QDB_CORE_REGION_REGION_STATUS_H

#include "core/state/state.h"

/* What this node knows of one member.  Negative numbers are unknown. */
typedef struct QdbRegionNode
{
	const QdbMember *member;
	bool		active;			/* is the primary, or is streaming */
	const QdbMember *upstream;	/* NULL if it is not streaming */
	int64_t		lag_bytes;
	int64_t		lag_us;			/* age of the oldest WAL that it lacks */
	int64_t		seen_ago_us;
} QdbRegionNode;

typedef struct QdbRegionStatus
{
	const char *name;			/* points into a member */
	const char *role;			/* primary, standby or no_data */
	bool		has_data;		/* not only witnesses and routers */
	int			nodes;
	int			voters;
	int			active_nodes;	/* not counting witnesses */
	int			streams;		/* that enter the region */
	const QdbMember *relay;		/* NULL if none */

	/* Of the member that is furthest ahead; negative if unknown. */
	int64_t		lag_bytes;
	int64_t		lag_us;

	int64_t		seen_ago_us;	/* the latest contact; negative if none */
} QdbRegionStatus;

/*
 * Fills one entry for each region, sorted by name, and returns their number.
 * Members without a region are left out.  primary is the current or last
 * primary.  regions has room for nnodes entries.
 */
extern int	qdb_summarize_regions(const QdbRegionNode *nodes, int nnodes, uint64_t primary,
								  QdbRegionStatus *regions);

#endif							/* QDB_CORE_REGION_REGION_STATUS_H */
