/*-------------------------------------------------------------------------
 *
 * logins.h
 *		Decide which login gets a backend next, and which one is ended for it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_LOGINS_H
#define QDB_CORE_ROUTER_LOGINS_H

#include <stdint.h>

/* After this time without a response to the server, a login yields to one that waits. */
#define QDB_LOGIN_PATIENCE_US	INT64_C(3000000)

typedef struct QdbLoginClaim
{
	uint32_t	address;		/* a hash */
	uint32_t	names;			/* a hash of the user and the database */
	int64_t		silent_us;		/* for how long its client has owed a response */
} QdbLoginClaim;

/* The logins of one router on one server.  The waiting ones are in order of arrival. */
typedef struct QdbLogins
{
	uint32_t	share;			/* of backends */
	uint32_t	nrunning;
	uint32_t	nwaiting;
	const QdbLoginClaim *running;
	const QdbLoginClaim *waiting;
} QdbLogins;

/* Indexes, or -1. */
typedef struct QdbLoginTurn
{
	int			starts;
	int			ends;
} QdbLoginTurn;

/* How many backends of a share any login can get. */
extern uint32_t qdb_unreserved_logins(uint32_t share);
extern uint32_t qdb_share_without_pool(uint32_t configured, uint32_t max_connections);
extern QdbLoginTurn qdb_next_login(const QdbLogins *logins);

#endif							/* QDB_CORE_ROUTER_LOGINS_H */
