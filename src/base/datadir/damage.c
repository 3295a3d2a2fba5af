/*-------------------------------------------------------------------------
 *
 * damage.c
 *		Record the damage that this member has found on its disk.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "base/datadir/listing.h"
#include "base/feature.h"

#define KEPT_BYTES		(INT64CONST(64) * 1024 * 1024)

bool		qdb_redo_has_failed = false;

static QdbDamage boot_damage;

static void
add_event(QdbDamage *damage, QdbDamageKind kind, const QdbDamageEvent *event)
{
	(event->repaired ? damage->repaired : damage->found)[kind]++;
	if (damage->events_added - damage->events_taken < QDB_MAX_DAMAGE_EVENTS)
		damage->events[damage->events_added++ % QDB_MAX_DAMAGE_EVENTS] = *event;
}

static void
report(QdbDamageKind kind, bool repaired, const char *what)
{
	QdbDamageEvent event = {.repaired = repaired};

	ereport(LOG, (errmsg("[storage] damage %s: %s", repaired ? "repaired" : "found", what)));
	strlcpy(event.what, what, sizeof(event.what));
	if (!IsUnderPostmaster)
	{
		add_event(&boot_damage, kind, &event);
		return;
	}
	SpinLockAcquire(&qdb_shared->mutex);
	add_event(&qdb_shared->damage, kind, &event);
	SpinLockRelease(&qdb_shared->mutex);
	qdb_wake_coordinator();
}

void
qdb_damage_found(QdbDamageKind kind, const char *what)
{
	report(kind, false, what);
}

void
qdb_damage_repaired(QdbDamageKind kind, const char *what)
{
	report(kind, true, what);
}

void
qdb_publish_boot_damage(void)
{
	QdbDamage  *damage = &qdb_shared->damage;

	memcpy(damage->found, boot_damage.found, sizeof(damage->found));
	memcpy(damage->repaired, boot_damage.repaired, sizeof(damage->repaired));
	memcpy(damage->events, boot_damage.events, sizeof(damage->events));
	damage->events_added = boot_damage.events_added;
	memset(&boot_damage, 0, sizeof(boot_damage));
}

bool
qdb_take_damage_event(QdbDamageEvent *event)
{
	QdbDamage  *damage = &qdb_shared->damage;
	bool		found;

	SpinLockAcquire(&qdb_shared->mutex);
	found = damage->events_taken < damage->events_added;
	if (found)
		*event = damage->events[damage->events_taken++ % QDB_MAX_DAMAGE_EVENTS];
	SpinLockRelease(&qdb_shared->mutex);
	return found;
}

static void
set_text(char *shared, const char *text)
{
	SpinLockAcquire(&qdb_shared->mutex);
	strlcpy(shared, text != NULL ? text : "", QDB_REASON_SIZE);
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_set_unrepaired(QdbDamageKind kind, const char *why)
{
	set_text(qdb_shared->damage.unrepaired[kind], why);
}

void
qdb_request_clone_for_damage(const char *why)
{
	set_text(qdb_shared->damage.clone_reason, why);
}

const char *
qdb_why_tables_are_wrong(void)
{
	const char *why = qdb_redo_has_failed ? QDB_REDO_FAILED_WHY : NULL;

	if (!qdb_shared->member)
		return NULL;
	qdb_ask_features(why, why_tables_are_wrong);
	return why;
}

const char *
qdb_why_data_is_withheld(void)
{
	return RecoveryInProgress() ? qdb_why_tables_are_wrong() : NULL;
}

void
qdb_want_wal_repair(TimeLineID timeline, XLogRecPtr from, XLogRecPtr upto)
{
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared->damage.wal_timeline = timeline;
	qdb_shared->damage.wal_from = from;
	qdb_shared->damage.wal_upto = upto;
	SpinLockRelease(&qdb_shared->mutex);
}

bool
qdb_take_wal_repair(TimeLineID *timeline, XLogRecPtr *from, XLogRecPtr *upto)
{
	SpinLockAcquire(&qdb_shared->mutex);
	*timeline = qdb_shared->damage.wal_timeline;
	*from = qdb_shared->damage.wal_from;
	*upto = qdb_shared->damage.wal_upto;
	qdb_shared->damage.wal_timeline = 0;
	SpinLockRelease(&qdb_shared->mutex);
	return *timeline != 0;
}

/* Returns -1, and sets errno, on failure. */
static int64
kept_bytes(bool removes_spares)
{
	QdbListing	dir = {QDB_DAMAGED_DIR, QDB_RETURN_FAILURE,.with_status = true};
	int64		sum = 0;

	while (qdb_next_name(&dir))
	{
		if (!removes_spares || strncmp(dir.name, QDB_SPARE_PREFIX, strlen(QDB_SPARE_PREFIX)) != 0)
			sum += Max(dir.status.st_size, BLCKSZ);
		else if (unlink(dir.path) != 0)
			(void) qdb_fail_listing(&dir, "remove file", dir.path);
	}
	if (qdb_end_listing(&dir))
		return sum;
	return errno == ENOENT ? MakePGDirectory(QDB_DAMAGED_DIR) : -1;
}

bool
qdb_keep_damaged(const char *name, const void *bytes, size_t length)
{
	char		path[MAXPGPATH];
	int64		kept;

	snprintf(path, sizeof(path), QDB_DAMAGED_DIR "/%s." INT64_FORMAT, name, qdb_unix_us());
	if ((kept = kept_bytes(false)) >= KEPT_BYTES)
		kept = kept_bytes(true);
	if (kept >= KEPT_BYTES)
		ereport(LOG, (errmsg("[storage] not saving \"%s\" because the directory has reached its size limit", path),
					  errhint("Remove the files that you no longer need from that directory.")));
	else if (kept < 0 || !qdb_put_file(path, bytes, length, true, -1))
		ereport(LOG, (errcode_for_file_access(), errmsg("[storage] could not write file \"%s\": %m", path)));
	else
		return true;
	return false;
}
