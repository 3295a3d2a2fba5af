/*-------------------------------------------------------------------------
 *
 * problems.h
 *		Problems that keep a running server from working as a member.
 *
 * Each worker records the problems of its own part.  They make quantadb_init()
 * and quantadb_join() fail, and appear in a member's why_not column.
 *
 * This is also where the input of the cluster's list of problems is stored
 * (qdb_collect_problems()): the members' reports, and what other processes
 * tell the coordinator.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_PROBLEMS_H
#define QDB_BASE_PROBLEMS_H

#include "core/problems/report.h"
#include "core/state/state.h"

typedef enum QdbPart
{
	QDB_PART_RAFT_PORT,			/* coordinator */
	QDB_PART_REPLICATION_PORT,	/* streamer */
	QDB_PART_HTTP_PORT,			/* http */
	QDB_PART_KEYS,				/* coordinator */
	QDB_PART_SLOTS,				/* streamer */
	QDB_NPARTS
} QdbPart;

/* A background worker that could not be started. */
typedef struct QdbRefusedWorker
{
	char		name[32];
	int64		first_us;
	int64		last_us;		/* 0: unused */
} QdbRefusedWorker;

typedef struct QdbStoredReport
{
	uint64		member;
	int64		until_us;
	bool		xids_exhausted;
	QdbProblemReport report;
} QdbStoredReport;

/* In shared memory, protected by mutex. */
typedef struct QdbProblems
{
	char		why[QDB_NPARTS][QDB_REASON_SIZE];	/* empty: no problem */
	uint32		archive_attempts;	/* begun since the last success */
	QdbRefusedWorker refused[8];
	QdbStoredReport reports[QDB_MAX_MEMBERS];	/* coordinator; under state_lock instead */
} QdbProblems;

/* Passing "" or NULL clears the problem. */
extern void qdb_note_problem(QdbPart part, const char *why);

/* Returns the name of a required worker that is not running, or NULL. */
extern const char *qdb_missing_worker(void);

/*
 * Copies the first problem into why (QDB_REASON_SIZE bytes).  Returns false if
 * there is none.
 */
extern bool qdb_find_problem(char *why);

/* The archiver calls this before each attempt, because a failed one can end the process, and after a success. */
extern void qdb_note_archive_attempt(bool succeeded);

extern void qdb_note_worker_start(const char *name, bool started);

/* Lists the workers that have been waiting for a free slot for a while. */
extern void qdb_list_refused_workers(char names[QDB_REASON_SIZE]);

/* A report that is not repeated by until_us is forgotten. */
extern void qdb_store_problem_report(uint64 member, const QdbProblemReport *report, int64 until_us);

/* Returns a palloc'd copy of that member's report, or NULL if there is no current one. */
extern QdbProblemReport *qdb_copy_problem_report(uint64 member);
extern bool qdb_reports_exhausted_xids(uint64 member);

#endif							/* QDB_BASE_PROBLEMS_H */
