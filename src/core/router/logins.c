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

typedef struct Rivals
{
	uint32_t	same_address;
	uint32_t	same_source;
} Rivals;

static bool
same_source(const QdbLoginClaim *a, const QdbLoginClaim *b)
{
	return a->address == b->address && a->names == b->names;
}

static Rivals
count_rivals(const QdbLogins *logins, const QdbLoginClaim *claim)
{
	Rivals		rivals = {0, 0};

	for (uint32_t i = 0; i < logins->nrunning; i++)
	{
		rivals.same_address += logins->running[i].address == claim->address;
		rivals.same_source += same_source(&logins->running[i], claim);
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

/*
 * The login with the fewest running rivals goes first, and no source gets the last quarter of the share.  The
 * place of a silent login goes to the newest such login, because the older ones may be just as silent.
 */
QdbLoginTurn
qdb_next_login(const QdbLogins *logins)
{
	QdbLoginTurn turn = {-1, -1};
	Rivals		fewest = {UINT32_MAX, UINT32_MAX};
	int			oldest = -1;
	int			newest = -1;
	bool		capped;

	if (logins->nwaiting == 0)
		return turn;
	for (uint32_t i = 0; i < logins->nwaiting; i++)
	{
		Rivals		rivals = count_rivals(logins, &logins->waiting[i]);
		int			order = compare_rivals(rivals, fewest);

		if (order > 0)
			continue;
		if (order < 0)
			oldest = (int) i;
		newest = (int) i;
		fewest = rivals;
	}
	capped = fewest.same_source >= logins->share - logins->share / 4;
	if (!capped && logins->nrunning < logins->share)
		turn.starts = oldest;
	else if ((turn.ends = find_most_silent(logins, capped ? &logins->waiting[newest] : NULL)) >= 0)
		turn.starts = newest;
	return turn;
}
