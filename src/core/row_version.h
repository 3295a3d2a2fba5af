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
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROW_VERSION_H
#define QDB_CORE_ROW_VERSION_H

#include "core/state.h"

#define QDB_ROW_VERSION_FORMAT		1
#define QDB_MAX_ROW_REGIONS			32
#define QDB_MAX_COUNTERS			8
#define QDB_ROW_VERSION_MAX_BYTES	8192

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
	QdbTotals	added;
	QdbTotals	canceled;		/* by a later insert of the same key */
} QdbRegionEntry;

typedef struct QdbRowVersion
{
	bool		live;			/* the greatest write was not a delete */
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
	QdbWriteStamp winner;
	QdbWriteStamp loser;		/* set if concurrent */
	QdbWriteStamp lost_increment;	/* one that the winning delete had not
									 * seen */
} QdbMergeResult;

/* The version of a key that has never existed. */
extern void qdb_version_empty(QdbRowVersion *version, uint32_t ncounters);

/* The version of a row that existed, with these counters, before its table was shared. */
extern void qdb_version_initial(QdbRowVersion *version, const char *region, int64_t clock,
								uint32_t ncounters, const int64_t *counters);

/* The next three return false if the row would have too many regions. */

/* Record a local insert or update, or a delete if live is false. */
extern bool qdb_version_write(QdbRowVersion *version, const char *region, int64_t now, bool live);

/* Record that this region has changed the counters to these values. */
extern bool qdb_version_count(QdbRowVersion *version, const char *region, int64_t now, const int64_t *counters);

/* Merge a peer's version, which has the same number of counters, into the local one. */
extern bool qdb_version_merge(QdbRowVersion *local, const QdbRowVersion *incoming, QdbMergeResult *result);

extern QdbWriteStamp qdb_version_winner(const QdbRowVersion *version);
extern int64_t qdb_version_counter(const QdbRowVersion *version, uint32_t counter);

/* *len is the size of the buffer, and becomes the length used. */
extern bool qdb_version_encode(const QdbRowVersion *version, uint8_t *buf, uint32_t *len);
extern bool qdb_version_decode(const uint8_t *buf, uint32_t len, QdbRowVersion *version);

#endif							/* QDB_CORE_ROW_VERSION_H */
