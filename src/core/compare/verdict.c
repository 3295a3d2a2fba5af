/*-------------------------------------------------------------------------
 *
 * verdict.c
 *		Decide which members differ in a page.
 *
 *-------------------------------------------------------------------------
 */
#include "core/compare/verdict.h"

static bool
is_readable(const QdbSample *sample)
{
	return sample->state == QDB_SAMPLE_PAGE || sample->state == QDB_SAMPLE_EMPTY;
}

/* Equal LSNs prove nothing, because replay gives its LSN to a page with any contents. */
bool
qdb_samples_agree(const QdbSample *a, const QdbSample *b)
{
	return is_readable(a) && a->state == b->state && a->digest == b->digest;
}

bool
qdb_samples_are_comparable(const QdbSample *samples, int n, const QdbSample *again, uint64_t from, uint64_t upto)
{
	if (again->state != samples[0].state || again->lsn != samples[0].lsn || again->digest != samples[0].digest)
		return false;

	/* The primary does not notice a page that was added and truncated between its reads. */
	for (int i = 1; i < n; i++)
	{
		if (samples[i].lsn != again->lsn && samples[i].lsn > from && samples[i].lsn <= upto)
			return false;
	}
	return true;
}

QdbPageVerdict
qdb_judge_samples(const QdbSample *samples, int n, bool comparable)
{
	QdbPageVerdict verdict = {0};
	QdbMemberSet readable = 0;
	QdbMemberSet largest = 0;
	int			copies;

	for (int i = 0; i < n; i++)
	{
		QdbMemberSet same = 0;

		for (int j = 0; j < n; j++)
			same |= qdb_samples_agree(&samples[i], &samples[j]) ? QDB_ONLY(j) : 0;
		if (__builtin_popcount(same) > __builtin_popcount(largest))
			largest = same;
		readable |= same;
		verdict.unreadable |= samples[i].state == QDB_SAMPLE_UNREADABLE ? QDB_ONLY(i) : 0;
		verdict.no_file |= samples[i].state == QDB_SAMPLE_NO_FILE ? QDB_ONLY(i) : 0;
	}

	/* A member that has not answered counts, because it might side with the minority. */
	copies = n - __builtin_popcount(verdict.unreadable | verdict.no_file);
	if (comparable && copies > 1 && 2 * __builtin_popcount(largest) > copies)
		verdict.outvoted = readable & ~largest;
	else if (comparable && largest != readable)
		verdict.undecided = readable;
	else
		verdict.unconfirmed = readable;
	return verdict;
}

void
qdb_spare_authors(QdbPageVerdict *verdict, const QdbSample *samples, int n, const QdbReign *reigns, int nreigns)
{
	QdbMemberSet readable = 0;
	uint64_t	newest = 0;
	bool		is_emptied = false;

	for (int i = 0; i < n; i++)
	{
		if (!is_readable(&samples[i]))
			continue;
		readable |= QDB_ONLY(i);
		if (samples[i].lsn > newest)
			newest = samples[i].lsn;
		is_emptied |= samples[i].state == QDB_SAMPLE_EMPTY && (verdict->outvoted & QDB_ONLY(i)) == 0;
	}

	/* If the majority has an empty page, that can date from any time after the newest LSN. */
	for (int i = 0; i < nreigns; i++)
	{
		if (newest <= reigns[i].upto && (newest > reigns[i].from || reigns[i].from == 0 || is_emptied))
			verdict->authors |= verdict->outvoted & QDB_ONLY(reigns[i].member);
	}
	if (verdict->authors == 0)
		return;
	verdict->outvoted = 0;
	verdict->undecided = readable;
}
