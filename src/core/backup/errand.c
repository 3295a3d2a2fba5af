/*-------------------------------------------------------------------------
 *
 * errand.c
 *		Choose the standby that verifies a backup, and encode the messages about that.
 *
 *-------------------------------------------------------------------------
 */
#include "core/backup/errand.h"

#include <string.h>

#include "core/wire/walk.h"

static void
walk_errand(QdbWalker *w, void *fields)
{
	QdbErrand  *errand = fields;

	qdb_walk_format(w, 1);
	qdb_walk_u8(w, &errand->kind);
	qdb_walk_u64(w, &errand->id);
	qdb_walk_i32(w, &errand->status);
	if (errand->kind > QDB_ERRAND_ENDED || errand->id == 0)
		w->bad = true;
}

bool
qdb_errand_encode(const QdbErrand *errand, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_errand, errand, buf, len);
}

bool
qdb_errand_decode(const uint8_t *buf, uint32_t len, QdbErrand *errand)
{
	return qdb_decode(walk_errand, buf, len, errand, sizeof(*errand));
}

/* The store is usually near the primary, and commits wait for voters. */
static int
cost(const QdbMember *member, const char *region, uint64_t failed)
{
	return 4 * (member->id == failed) + 2 * (strcmp(member->region, region) != 0) + (member->role == QDB_ROLE_VOTER);
}

int
qdb_choose_verifier(const QdbMember *const *standbys, int n, const char *region, uint64_t failed)
{
	int			best = -1;

	for (int i = 0; i < n; i++)
	{
		if (standbys[i]->witness || standbys[i]->router)
			continue;
		if (best < 0 || cost(standbys[i], region, failed) < cost(standbys[best], region, failed))
			best = i;
	}
	return best;
}
