/*-------------------------------------------------------------------------
 *
 * problems.h
 *		Problems that keep a running server from working as a member.
 *
 * Each worker records the problems of its own part.  They make quantadb_init()
 * and quantadb_join() fail, and appear in a member's why_not column.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_PROBLEMS_H
#define QDB_BASE_PROBLEMS_H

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

/* In shared memory, protected by mutex.  An empty string means no problem. */
typedef struct QdbProblems
{
	char		why[QDB_NPARTS][QDB_REASON_SIZE];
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

#endif							/* QDB_BASE_PROBLEMS_H */
