/*-------------------------------------------------------------------------
 *
 * slots.c
 *		Rules for the positions of replication slots and subscriptions.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/slots.h"

#include <stdio.h>
#include <string.h>

static bool
precedes(uint32_t a, uint32_t b)
{
	return (int32_t) (a - b) < 0;
}

uint32_t
qdb_older_xid(uint32_t a, uint32_t b)
{
	if (a == 0 || b == 0)
		return a == 0 ? b : a;
	return precedes(a, b) ? a : b;
}

bool
qdb_slot_moved(const QdbSlotPosition *published, const QdbSlotPosition *now, uint64_t written)
{
	uint64_t	has = published->confirmed != 0 ? published->confirmed : published->restart;

	return has <= written &&
		(published->restart != now->restart || published->confirmed != now->confirmed || published->catalog_xmin != now->catalog_xmin);
}

bool
qdb_slot_went_back(const QdbSlotPosition *published, const QdbSlotPosition *now)
{
	return now->restart < published->restart || now->confirmed < published->confirmed ||
		(published->confirmed != 0 && published->catalog_xmin != 0 && now->catalog_xmin != 0 &&
		 precedes(now->catalog_xmin, published->catalog_xmin));
}

bool
qdb_slot_was_recreated(const QdbSlotPosition *before, const QdbSlotPosition *now)
{
	bool		logical = before->confirmed != 0;

	return qdb_slot_went_back(before, now) && (logical || now->restart == 0);
}

QdbSlotPosition
qdb_slot_follow(const QdbSlotPosition *own, const QdbSlotPosition *published)
{
	QdbSlotPosition next = *published;

	if (own->restart > next.restart)
		next.restart = own->restart;
	if (own->confirmed > next.confirmed)
		next.confirmed = own->confirmed;
	if (own->catalog_xmin != 0 && next.catalog_xmin != 0 && precedes(next.catalog_xmin, own->catalog_xmin))
		next.catalog_xmin = own->catalog_xmin;
	return next;
}

uint64_t
qdb_report_flush(QdbReports *reports, uint64_t remote, uint64_t local, uint64_t quorum)
{
	uint32_t	done = 0;
	uint64_t	last = reports->nwaiting > 0 ? reports->waiting[reports->nwaiting - 1].remote : reports->allowed;

	if (remote > last)
	{
		/*
		 * If the array is full, merge into the newest entry.  That delays a
		 * report, but never makes one too early.
		 */
		if (reports->nwaiting == QDB_REPORTS)
			reports->nwaiting--;
		reports->waiting[reports->nwaiting].remote = remote;
		reports->waiting[reports->nwaiting].local = local;
		reports->nwaiting++;
	}
	while (done < reports->nwaiting && reports->waiting[done].local <= quorum)
		reports->allowed = reports->waiting[done++].remote;
	reports->nwaiting -= done;
	memmove(reports->waiting, reports->waiting + done, reports->nwaiting * sizeof(reports->waiting[0]));
	return reports->allowed;
}

void
qdb_name_lost_slots(QdbSlotsLost *lost, const char *const *names, int n)
{
	size_t		capacity = sizeof(lost->names) - sizeof(" and 2147483647 more");
	size_t		length = 0;

	memset(lost, 0, sizeof(*lost));
	lost->known = true;
	for (int i = 0; i < n; i++)
	{
		if (length + strlen(", ") + strlen(names[i]) > capacity)
		{
			snprintf(lost->names + length, sizeof(lost->names) - length, " and %d more", n - i);
			return;
		}
		length += (size_t) snprintf(lost->names + length, sizeof(lost->names) - length, "%s%s", i > 0 ? ", " : "", names[i]);
	}
}

const char *
qdb_slot_outlook(const QdbSlotOutlook *outlook)
{
	if (outlook->lost)
		return outlook->replica ? "would be lost here: this node lacks WAL that the slot needs" : "is lost: drop the slot and create it again";
	if (outlook->undecodable)
		return "would be lost here: wal_level is lower than logical; restarting this server raises it";
	if (!outlook->published)
		return outlook->replica ? "stays on this node" : "would be missing: the slot has not been copied to the replicas";
	return outlook->replica ? "would go on here" : "goes on";
}
