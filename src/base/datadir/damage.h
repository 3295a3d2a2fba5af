/*-------------------------------------------------------------------------
 *
 * damage.h
 *		What this member has found damaged on its disk, and what it needs for the repair.
 *
 * Any process reports here.  The coordinator passes the reports on to the journal, and acts on them
 * (cluster/election/damage.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DAMAGE_H
#define QDB_BASE_DAMAGE_H

#include "base/datadir/durable_file.h"
#include "core/state/state.h"

#include "access/xlogdefs.h"

#define QDB_DAMAGED_DIR			QDB_DIR "/damaged"

/* A file there whose name begins with this has nothing that the cluster lacks.  It is removed if space is needed. */
#define QDB_SPARE_PREFIX		"spare"

/* An empty file: this server has replayed the copy of a database while it recovered from a base backup (I35). */
#define QDB_DOUBTFUL_COPY_FILE	"quantadb.doubtful_copy"

#define QDB_MAX_DAMAGE_EVENTS	16
#define QDB_REDO_FAILED_WHY		"a WAL record could not be applied to this node's data"

typedef enum QdbDamageKind
{
	QDB_DAMAGE_PAGE,
	QDB_DAMAGE_WAL,
	QDB_DAMAGE_FILE,
	QDB_DAMAGE_TABLE,			/* valid pages that differ from the other members' */
	QDB_NDAMAGE_KINDS
} QdbDamageKind;

typedef struct QdbDamageEvent
{
	bool		repaired;
	char		what[QDB_REASON_SIZE];
} QdbDamageEvent;

/* In shared memory, protected by mutex. */
typedef struct QdbDamage
{
	uint64		found[QDB_NDAMAGE_KINDS];
	uint64		repaired[QDB_NDAMAGE_KINDS];
	char		unrepaired[QDB_NDAMAGE_KINDS][QDB_REASON_SIZE];
	char		clone_reason[QDB_REASON_SIZE];

	/* A queue for the journal.  Events that do not fit are only logged and counted. */
	uint64		events_added;
	uint64		events_taken;
	QdbDamageEvent events[QDB_MAX_DAMAGE_EVENTS];

	TimeLineID	wal_timeline;	/* of the range to repair, or 0 */
	XLogRecPtr	wal_from;
	XLogRecPtr	wal_upto;
} QdbDamage;

/* Log, count and journal.  The postmaster can call these before it has shared memory. */
extern void qdb_damage_found(QdbDamageKind kind, const char *what);
extern void qdb_damage_repaired(QdbDamageKind kind, const char *what);

/* In the postmaster, before it starts any child: moves its own reports to shared memory. */
extern void qdb_publish_boot_damage(void);

extern bool qdb_take_damage_event(QdbDamageEvent *event);

/*
 * While this is set, it appears in why_not, and the member is elected only if no other can be.  NULL clears it, as
 * does a restart.
 */
extern void qdb_set_unrepaired(QdbDamageKind kind, const char *why);

/* The last resort.  The clone begins when the other voters can commit without this one. */
extern void qdb_request_clone_for_damage(const char *why);

/* The postmaster sets this before it starts its children. */
extern bool qdb_redo_has_failed;

/*
 * Returns a static reason if queries on this node could return wrong results without an error, or else NULL.
 *
 * That is so if a WAL record could not be applied, even when a later recovery has succeeded (failover/halt.c), or if
 * a file has lost its end (I32).  Until it is repaired, such a node gives its data neither to clients nor to other
 * members, and is elected only if no other member stores tables.
 */
extern const char *qdb_why_tables_are_wrong(void);

/* The same, but NULL on a primary. */
extern const char *qdb_why_data_is_withheld(void);

/* Asks for the repair of a range of WAL.  "from" is the end of a valid record, and "upto" lies on the timeline. */
extern void qdb_want_wal_repair(TimeLineID timeline, XLogRecPtr from, XLogRecPtr upto);
extern bool qdb_take_wal_repair(TimeLineID *timeline, XLogRecPtr *from, XLogRecPtr *upto);

/* Saves damaged bytes in QDB_DAMAGED_DIR, unless that is full.  Logs why it did not. */
extern bool qdb_keep_damaged(const char *name, const void *bytes, size_t length);

#endif							/* QDB_BASE_DAMAGE_H */
