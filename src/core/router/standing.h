/*-------------------------------------------------------------------------
 *
 * standing.h
 *		Decide when sessions with the route auto pass a replica over because it is slow.
 *
 * Only reads show whether a replica is fast enough.  So a router pauses its use of a slow one, and then tries it again.
 * The pause doubles for as long as the replica stays slow.  A hiccup therefore costs it few reads, and a lasting lag
 * delays few.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_STANDING_H
#define QDB_CORE_ROUTER_STANDING_H

#include <stdbool.h>
#include <stdint.h>

/* One read waits for replay at most this long, and the average one that long. */
#define QDB_PATIENCE_US		INT64_C(400000)
#define QDB_SLOW_US			INT64_C(30000)

#define QDB_FIRST_PAUSE_US	INT64_C(100000)
#define QDB_LONG_PAUSE_US	INT64_C(1000000)
#define QDB_MAX_PAUSE_US	INT64_C(5000000)

/* A replica answers no read if it has lacked a commit for this long. */
#define QDB_STALE_US		INT64_C(5000000)

/*
 * A replica reports how many microseconds a request has waited for replay as this parameter, unless that was short.
 * No router relays a replica's parameters.
 */
#define QDB_WAIT_PARAMETER	"quantadb.replay_wait"

typedef struct QdbStanding
{
	int64_t		wait_us;		/* a moving average */
	int64_t		pause_us;		/* the last one, or 0 if it has recovered since */
	int64_t		paused_until_us;
	uint32_t	nfast;			/* reads since then */
	int64_t		closed_until_us;	/* it has not accepted a link; those that it has stay in use */
} QdbStanding;

/* A read on the primary would have cost "detour_us" more, because of the distance. */
extern void qdb_note_wait(QdbStanding *standing, int64_t wait_us, int64_t detour_us, int64_t now_us);

/* A read has given up waiting. */
extern void qdb_note_stall(QdbStanding *standing, int64_t now_us);

extern bool qdb_is_paused(const QdbStanding *standing, int64_t now_us);

/* Is it worth a new backend on another replica? */
extern bool qdb_is_paused_for_long(const QdbStanding *standing, int64_t now_us);

/* "lag_us" is the age of the last heartbeat of the primary that replay has reached, or negative. */
extern bool qdb_is_too_stale(int64_t lag_us, int64_t heartbeat_us);

#endif							/* QDB_CORE_ROUTER_STANDING_H */
