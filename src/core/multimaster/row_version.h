/*-------------------------------------------------------------------------
 *
 * row_version.h
 *		Versions of rows that are written in several regions, and their merge.
 *
 * A version is a vector with the clock of each region's last write to the row.
 * A write takes a clock above all entries, so the greatest entry identifies the
 * write whose values the row has.  The other entries tell which writes that one
 * has seen.  Merging takes the maximum of each entry, so it gives the same
 * result in any order and any number of times.
 *
 * Counter columns take no part in this.  Each region has a running total of what
 * it added, and the value of the column is the sum.  Inserting a deleted key
 * again cancels the totals that the inserting region has seen.
 *
 * If deletes win in the table, the vector also has each region's last delete.  A
 * row exists only if its write had seen all of them, and the greatest such write
 * provides it.  A greater entry may have lost against a delete, so the version
 * names the winner.  Versions are thus ordered by their sets of deletes first, and
 * two whose sets do not include each other merge into a deleted row.
 *
 * An entry claims to include all earlier writes under its name.  A region that
 * may have forgotten some of its writes therefore continues under another name.
 * The "region" of an entry is such a writer: the region's name, optionally
 * followed by "#" and eight hexadecimal digits.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_MULTIMASTER_ROW_VERSION_H
#define QDB_CORE_MULTIMASTER_ROW_VERSION_H

#include "core/state/state.h"

#define QDB_ROW_VERSION_FORMAT		1
#define QDB_DELETE_WINS_FORMAT		2
#define QDB_MAX_ROW_REGIONS			32
#define QDB_MAX_COUNTERS			8
#define QDB_ROW_VERSION_MAX_BYTES	8192
#define QDB_WRITER_SUFFIX_LENGTH	9

/*
 * Clocks are microseconds since 2000.  Values below this one are for rows that
 * existed before their table was shared, which lose against every write.
 */
#define QDB_FIRST_WRITE_CLOCK		(INT64_C(1) << 32)

/* What one region had added to each counter at some time.  Sums wrap around. */
typedef struct QdbTotals
{
	int64_t		clock;			/* of the last addition; 0: none */
	uint64_t	sums[QDB_MAX_COUNTERS];
} QdbTotals;

/*
 * The entry with an empty region holds the values that the counters had when
 * the table was shared.  They count once, however many regions had the row.
 */
typedef struct QdbRegionEntry
{
	char		region[QDB_NAME_SIZE];
	int64_t		clock;			/* of the region's last write; 0: none */
	int64_t		deleted;		/* of its last delete, if deletes win */
	QdbTotals	added;
	QdbTotals	canceled;		/* by a later insert of the same key */
} QdbRegionEntry;

typedef struct QdbRowVersion
{
	bool		live;			/* the winning write was not a delete */
	bool		delete_wins;
	char		source[QDB_NAME_SIZE];	/* of a live row, if deletes win */
	uint32_t	ncounters;
	uint32_t	nentries;
	QdbRegionEntry entries[QDB_MAX_ROW_REGIONS];	/* sorted by region */
} QdbRowVersion;

typedef struct QdbWriteStamp
{
	char		region[QDB_NAME_SIZE];
	int64_t		clock;			/* 0: no write */
} QdbWriteStamp;

typedef struct QdbMergeResult
{
	bool		changed;		/* the version must be stored */
	bool		incoming_wins;	/* the row takes the incoming values */
	bool		concurrent;		/* neither write had seen the other */
	bool		same_write;		/* both have the values of one write */
	bool		initial_differs;	/* in the counters from before the sharing */
	bool		overflows;		/* a counter has left the range of int64 */
	QdbWriteStamp winner;
	QdbWriteStamp loser;		/* set if concurrent */
	QdbWriteStamp lost_increment;	/* one that the winning delete had not
									 * seen */
	bool		both_lose;		/* two rows have each missed a delete, so the
								 * incoming version wins without its row */
	QdbWriteStamp second_loser; /* the incoming write then */
	QdbWriteStamp second_winner;	/* and a delete that it had missed */
} QdbMergeResult;

/* The version of a key that has never existed. */
extern void qdb_version_empty(QdbRowVersion *version, uint32_t ncounters);

/* The version of a row that existed, with these counters, before its table was shared. */
extern void qdb_version_initial(QdbRowVersion *version, const char *region, int64_t clock,
								uint32_t ncounters, const int64_t *counters);

/*
 * Keep only the totals, for a key whose row is no longer the one that the
 * version describes.  Any write then wins against it.
 */
extern void qdb_version_forget_writes(QdbRowVersion *version);

/* Drop the totals, for a table that now has other counters. */
extern void qdb_version_forget_totals(QdbRowVersion *version, uint32_t ncounters);

/* Make deletes win in a new version or one of an earlier sharing, or end that. */
extern void qdb_version_set_delete_wins(QdbRowVersion *version, bool delete_wins);

/* Is this one of the names under which the region writes? */
extern bool qdb_writer_is_of(const char *writer, const char *region);

/* The next four return false if the row would have too many regions. */

/*
 * Like qdb_version_initial(), for a table that is shared again.  The totals
 * remain, and the change of the counters since counts as this writer's.  If
 * deletes win, the row has seen those of the version.
 */
extern bool qdb_version_restart(QdbRowVersion *version, const char *region, int64_t clock, int64_t now, const int64_t *counters);

/* Record a local insert or update, or a delete if live is false. */
extern bool qdb_version_write(QdbRowVersion *version, const char *region, int64_t now, bool live);

/* Record that this region has changed the counters to these values. */
extern bool qdb_version_count(QdbRowVersion *version, const char *region, int64_t now, const int64_t *counters);

/* Merge a peer's version, which has the same counters and option, into the local one. */
extern bool qdb_version_merge(QdbRowVersion *local, const QdbRowVersion *incoming, QdbMergeResult *result);

extern QdbWriteStamp qdb_version_winner(const QdbRowVersion *version);
extern int64_t qdb_version_counter(const QdbRowVersion *version, uint32_t counter);

/* *len is the size of the buffer, and becomes the length used. */
extern bool qdb_version_encode(const QdbRowVersion *version, uint8_t *buf, uint32_t *len);
extern bool qdb_version_decode(const uint8_t *buf, uint32_t len, QdbRowVersion *version);

#endif							/* QDB_CORE_MULTIMASTER_ROW_VERSION_H */
