/*-------------------------------------------------------------------------
 *
 * tally.c
 *		Add up the sessions of all routers of a node, for its views and metrics and for a drain.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/feed/feed.h"

#include <assert.h>

#include "base/router/pool.h"

static_assert(QDB_ROUTER_NCOUNTS <= QDB_FEED_MAX_COUNTS);

typedef struct Earlier
{
	bool		connected;
	bool		reported;
	QdbFeedReport last;
} Earlier;

static Earlier earlier[QDB_MAX_PREDECESSORS];

static bool
counts_sessions(QdbRouterCount count)
{
	return count == QDB_ROUTER_CLIENTS || count == QDB_ROUTER_WAITING || count == QDB_ROUTER_RELEASED ||
		count == QDB_ROUTER_PINNED || count == QDB_ROUTER_QUEUED;
}

/* The exceptions describe one process. */
static bool
counts_events(QdbRouterCount count)
{
	return !counts_sessions(count) && count != QDB_ROUTER_LISTENS && count != QDB_ROUTER_READY_LINKS &&
		count != QDB_ROUTER_MEMORY && count != QDB_ROUTER_MEMORY_LIMIT;
}

void
qdb_expect_report(int predecessor, bool connected)
{
	earlier[predecessor] = (Earlier) {.connected = connected};
}

bool
qdb_has_reported(int predecessor)
{
	return earlier[predecessor].reported;
}

void
qdb_take_report(int predecessor, const QdbFeedReport *report)
{
	earlier[predecessor].last = *report;
	earlier[predecessor].reported = true;
	for (QdbRouterCount count = 0; count < QDB_ROUTER_NCOUNTS; count++)
	{
		if (counts_events(count))
			pg_atomic_fetch_add_u64(qdb_router_count(count), report->counts[count]);
	}
	qdb_tick_soon();
}

static void
add_sessions(QdbFeedReport *sum, const QdbFeedReport *part)
{
	for (QdbRouterCount count = 0; count < QDB_ROUTER_NCOUNTS; count++)
		sum->counts[count] += counts_sessions(count) ? part->counts[count] : 0;
	for (uint32 i = 0; i < sum->nservers; i++)
	{
		for (uint32 j = 0; j < part->nservers; j++)
		{
			if (sum->servers[i].member == part->servers[j].member)
				sum->servers[i].sessions += part->servers[j].sessions;
		}
	}
}

static void
count_all_sessions(QdbFeedReport *sum)
{
	qdb_count_sessions(sum);
	for (int i = 0; i < QDB_MAX_PREDECESSORS; i++)
	{
		if (earlier[i].reported)
			add_sessions(sum, &earlier[i].last);
	}
}

void
qdb_publish_counts(void)
{
	QdbFeedReport sum = {0};

	count_all_sessions(&sum);
	for (QdbRouterCount count = 0; count < QDB_ROUTER_NCOUNTS; count++)
	{
		if (counts_sessions(count))
			pg_atomic_write_u64(qdb_router_count(count), sum.counts[count]);
	}
	pg_atomic_write_u64(qdb_router_count(QDB_ROUTER_MEMORY), qdb_session_memory());
	for (uint32 i = 0; i < sum.nservers; i++)
		qdb_publish_node_sessions(i, sum.servers[i].member, sum.servers[i].sessions);
}

bool
qdb_give_counts(QdbFeedReport *report)
{
	bool		has_events = false;

	count_all_sessions(report);
	report->ncounts = QDB_ROUTER_NCOUNTS;
	for (QdbRouterCount count = 0; count < QDB_ROUTER_NCOUNTS; count++)
	{
		if (counts_events(count))
			has_events |= (report->counts[count] = pg_atomic_exchange_u64(qdb_router_count(count), 0)) != 0;
	}
	return has_events;
}

void
qdb_add_earlier_census(QdbCensus *census, int64 order_us)
{
	for (const Earlier *router = earlier; router < earlier + QDB_MAX_PREDECESSORS; router++)
	{
		if (router->reported)
			qdb_add_census(census, &router->last.census);
		census->behind += router->connected && (!router->reported || router->last.order_us != order_us);
	}
}
