/*-------------------------------------------------------------------------
 *
 * logins.c
 *		Decide which login gets a backend next, and which one is ended for it.
 *
 * Nothing is known about a client before it has authenticated, except its address and the names that it
 * claims.  Logins that agree in both have the same source.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/logins.h"

#include <stdbool.h>
#include <stddef.h>

/* The cost of a decision grows with the share. */
#define MAX_SHARE	256

typedef struct Rivals
{
	uint32_t	same_address;
	uint32_t	same_source;
	uint32_t	same_names;
} Rivals;

static bool
same_source(const QdbLoginClaim *a, const QdbLoginClaim *b)
{
	return a->address == b->address && a->names == b->names;
}

static Rivals
count_rivals(const QdbLogins *logins, const QdbLoginClaim *claim)
{
	Rivals		rivals = {0, 0, 0};

	for (uint32_t i = 0; i < logins->nrunning; i++)
	{
		rivals.same_address += logins->running[i].address == claim->address;
		rivals.same_source += same_source(&logins->running[i], claim);
		rivals.same_names += logins->running[i].names == claim->names;
	}
	return rivals;
}

static int
compare_rivals(Rivals a, Rivals b)
{
	if (a.same_address != b.same_address)
		return a.same_address > b.same_address ? 1 : -1;
	return (a.same_source > b.same_source) - (a.same_source < b.same_source);
}

/* Looks only at logins of the source of "like", unless that is NULL. */
static int
find_most_silent(const QdbLogins *logins, const QdbLoginClaim *like)
{
	int64_t		longest_us = QDB_LOGIN_PATIENCE_US - 1;
	int			found = -1;

	for (uint32_t i = 0; i < logins->nrunning; i++)
	{
		if (logins->running[i].silent_us > longest_us && (like == NULL || same_source(&logins->running[i], like)))
		{
			longest_us = logins->running[i].silent_us;
			found = (int) i;
		}
	}
	return found;
}

uint32_t
qdb_unreserved_logins(uint32_t share)
{
	return share - share / 4;
}

/* A burst that the server can hold then takes only a few rounds, however slow authentication is. */
uint32_t
qdb_share_without_pool(uint32_t configured, uint32_t max_connections)
{
	uint32_t	quarter = max_connections / 4 < MAX_SHARE ? max_connections / 4 : MAX_SHARE;

	return configured > quarter ? configured : quarter;
}

/*
 * The last quarter is for further sources, and half of that for further names.  A login can also be stuck on the
 * server, for example if its database is locked, and then those with its names are stuck from every address.
 */
static bool
has_room(const QdbLogins *logins, Rivals rivals)
{
	if (rivals.same_source > 0)
		return logins->nrunning < qdb_unreserved_logins(logins->share);
	return logins->nrunning < logins->share - (rivals.same_names > 0 ? logins->share / 8 : 0);
}

/*
 * The login with the fewest running rivals goes first.  The place of a silent login goes to the newest such login,
 * because the older ones may be just as silent.
 */
QdbLoginTurn
qdb_next_login(const QdbLogins *logins)
{
	QdbLoginTurn turn = {-1, -1};
	Rivals		fewest = {UINT32_MAX, UINT32_MAX};
	Rivals		fewest_with_room = fewest;
	int			newest = -1;
	bool		capped;

	for (uint32_t i = 0; i < logins->nwaiting; i++)
	{
		Rivals		rivals = count_rivals(logins, &logins->waiting[i]);

		if (has_room(logins, rivals) && compare_rivals(rivals, fewest_with_room) < 0)
		{
			turn.starts = (int) i;
			fewest_with_room = rivals;
		}
		if (compare_rivals(rivals, fewest) <= 0)
		{
			newest = (int) i;
			fewest = rivals;
		}
	}
	if (turn.starts >= 0 || newest < 0)
		return turn;
	capped = fewest.same_source >= qdb_unreserved_logins(logins->share);
	if ((turn.ends = find_most_silent(logins, capped ? &logins->waiting[newest] : NULL)) >= 0)
		turn.starts = newest;
	return turn;
}
