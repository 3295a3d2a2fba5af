/*
 * walgen.h
 *		Run the code that scans, trims and stages WAL against generated and damaged pg_wal directories.
 *
 * test/targets.mk links this module with the extension's object files, and redirects each function X for which
 * the module defines __wrap_X.  A backend of a server without the extension loads the result, and so provides
 * PostgreSQL's WAL reader.  The code under test runs in a scratch directory.
 */
#ifndef WALGEN_H
#define WALGEN_H

#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_control.h"

#include "failover/failover.h"

#define SEGMENT			((uint64) wal_segment_size)
#define MAX_SEGMENTS	16
#define MAX_TIMELINES	12
#define MAX_RECORDS		128
#define MAX_FILES		64
#define MAX_CALLS		8192

/* Replace a function, whatever its arguments. */
#define RETURNS(type, name, value)	type __wrap_##name() { return value; }
#define IGNORED(name)				void __wrap_##name() {}

/* ---- generate.c: the true WAL of a cluster ---- */

/* Where a switch point, or the end of WAL, lies. */
typedef enum Place
{
	IN_PAGE, BEFORE_PAGE, AT_PAGE, AFTER_PAGE, BEFORE_SEGMENT, AT_SEGMENT, AFTER_SEGMENT, AFTER_SWITCH,
	AFTER_LONG_RECORD, PLACES
} Place;

/* The timelines that lead to the node's own. */
typedef enum Past
{
	ONE_TIMELINE, TWO_TIMELINES, SKIPPED_TIMELINE, EMPTY_TIMELINE, THREE_TIMELINES, PASTS
} Past;

/* Where the current primary's history leaves the node's WAL. */
typedef enum Future
{
	SAME_PRIMARY, FORK_AT_END, FORK_AHEAD, FORK_BEHIND, FORK_FROM_PARENT, FUTURES
} Future;

/* What follows the last whole record.  None of these is damage. */
typedef enum Tail
{
	NO_TAIL, HALF_RECORD, TORN_WRITE, UNOPENED_TIMELINE, HALF_FIRST_SEGMENT, PROMOTED_BY_HAND, TAILS
} Tail;

typedef QdbWalMark Point;

/* The bytes and records include those of the ancestors. */
typedef struct Timeline
{
	TimeLineID	id;
	TimeLineID	parent;
	XLogRecPtr	begin;
	XLogRecPtr	opened;			/* end of the epoch record */
	XLogRecPtr	end;
	XLogRecPtr	local_end;		/* of the node's acknowledged part; 0: none */
	XLogRecPtr	limit;			/* of the part in the primary's history; 0: none */
	char	   *bytes;			/* from Wal.base on */
	char	   *history;
	int			nrecords;
	XLogRecPtr	starts[MAX_RECORDS];
	XLogRecPtr	ends[MAX_RECORDS];
} Timeline;

typedef struct Wal
{
	char	   *description;
	Future		future;
	Tail		tail;
	bool		recycled;
	bool		was_primary;
	bool		has_history_copy;
	XLogRecPtr	base;
	Timeline	timelines[MAX_TIMELINES];
	Timeline	extra;			/* of UNOPENED_TIMELINE and PROMOTED_BY_HAND */
	CheckPoint	checkpoint;		/* the first record */
	Point		first;			/* its end */
	Point		replayed;
	Point		common;			/* end of what the node shares with the primary */
	Point		end;			/* of what the node has acknowledged */
	QdbState	state;
	QdbGrant   *grant;			/* of the current primary */
} Wal;

extern Wal *wal;
extern Wal *generate_wal(int layout, uint64 seed, XLogRecPtr base);

/* ---- directory.c: the node's files ---- */

typedef struct WalFile
{
	char		path[64];
	TimeLineID	timeline;
	XLogRecPtr	start;			/* 0 for a history file */
	char	   *bytes;
	int			size;
} WalFile;

extern WalFile files[MAX_FILES];
extern int	nfiles;

extern void plan_directory(const Wal *older);
extern void write_directory(void);
extern void write_file(const char *path, const void *bytes, int size);
extern int	read_file(const char *path, void *bytes, int size);
extern const char *find_destroyed(bool may_trim);
extern const char *find_diverged(void);
extern XLogRecPtr replayable_end(TimeLineID tip);

/* ---- damage.c ---- */

typedef enum DamageKind
{
	NO_DAMAGE, FLIPPED_BIT, ZEROED_SECTOR, MISPLACED_SECTOR, SHORT_FILE, MISSING_FILE, SOURCE_BIT, FAILED_CALL,
	KILLED_AT_CALL, DAMAGE_KINDS
} DamageKind;

typedef struct Damage
{
	DamageKind	kind;
	const WalFile *file;		/* NULL unless a local file is damaged */
	uint64		at;				/* offset, LSN on the source, or number of the call */
	int			bit;
} Damage;

extern Damage damage;
extern const char *const damage_names[DAMAGE_KINDS];

extern List *list_damages(bool of_source, int calls);
extern const char *damaged_contents(const WalFile *file, int *size);
extern char *describe_damage(void);

/* ---- calls.c: file calls ---- */

extern void close_directories(void);
extern void leave_unsynced(const char *path);
extern bool was_synced(const char *path);
extern bool has_unsynced_write(const char *path);

/* ---- server.c: the server around the code under test ---- */

typedef struct Inode
{
	uint64		number;
	bool		synced;
	bool		written;		/* since the last sync */
	bool		dropped;		/* a sync of written pages failed */
} Inode;

/* The state of one case, which outlives its processes. */
typedef struct NodeState
{
	Point		replayed;
	Point		reported;
	ControlFileData control;
	bool		skips_floor;
	bool		syncs_fail;
	int			processes;
	bool		done;			/* the last process completed its operation */
	bool		restarted;
	bool		wants_clone;
	bool		removal_unsynced;
	XLogRecPtr	scanned_from;	/* a rewind fetches the pages of these records */
	XLogRecPtr	scanned_to;
	char		why[QDB_REASON_SIZE];
	char		violation[512];
	char		failed_call[128];
	int			ninodes;
	Inode		inodes[4 * MAX_FILES];
	int			ncalls;
	uint32		stacks[MAX_CALLS];	/* hash of each call's stack */
} NodeState;

extern NodeState *node;

extern void reset_node(void);
extern void set_replayed(Point replayed, DBState state);
extern void become_member(void);
extern void violation(const char *format,...) pg_attribute_printf(1, 2);

/* ---- process.c ---- */

extern bool under_test;			/* file calls are counted, and can fail */

extern bool run_process(bool (*operation) (void));
extern void end_process(void) __attribute__((noreturn));

/* ---- checks.c ---- */

/* Returns false if the operation was refused. */
typedef bool (*Check) (void);

extern bool check_report(void);
extern bool check_report_without_floor(void);
extern bool check_start(void);
extern bool check_trim(void);
extern bool check_promotion(void);
extern bool check_rewind(void);

/* ---- main.c ---- */

extern bool verbose;
extern bool is_removed(const char *rule);

#endif
