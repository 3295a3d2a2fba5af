/*-------------------------------------------------------------------------
 *
 * compare.h
 *		Comparison of the members' tables: what its processes share.
 *
 * The backend that runs quantadb_verify(), on any member, sends one request at a time to
 * some members (run.h).  The coordinators carry requests and answers (relay.c).  On each
 * member, a worker that is started on demand answers (worker.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_COMPARE_H
#define QDB_COMPARE_H

#include "base/base.h"
#include "core/compare/message.h"

#define QDB_XACTS_PER_PAGE		(BLCKSZ * 4)

/* All under state_lock. */
typedef struct QdbSharedCompare
{
	/* The run on this node.  Members are indexed as in its QdbRun. */
	Latch	   *caller;			/* NULL if there is none */
	uint64		members[QDB_MAX_MEMBERS];
	QdbMemberSet unsent;
	QdbMemberSet awaited;
	QdbCompareMessage request;
	QdbCompareMessage answers[QDB_MAX_MEMBERS];

	/* The request that this node's worker is to replace with an answer. */
	Latch	   *worker;
	uint64		job_member;		/* who has asked; 0 if there is no job */
	QdbCompareMessage job;
} QdbSharedCompare;

extern QdbSharedCompare *qdb_shared_compare;

/* ---- relay.c ---- */
extern const struct QdbCoordinatorPart qdb_compare_part;

/* ---- worker.c ---- */
extern PGDLLEXPORT void qdb_compare_main(Datum arg);

/* ---- sample.c, catalog.c: each turns a request into its answer, or raises an error ---- */
extern void qdb_measure_files(QdbCompareMessage *message);
extern void qdb_sample_pages(QdbCompareMessage *message);
extern void qdb_watch_page(QdbCompareMessage *message);
extern void qdb_answer_from_catalog(QdbCompareMessage *message);

/* ---- mask.c ---- */
extern bool qdb_is_left_to_page_repair(const QdbCompareItem *item);

/* These overwrite the page. */
extern QdbSample qdb_sample_of_page(char *page, const QdbCompareItem *item, uint64 seed);
extern QdbSample qdb_sample_of_xact_page(char *page, uint32 number, const QdbCompareMessage *request);

/* ---- mark.c ---- */
extern void qdb_load_differs_mark(void);
extern uint64 qdb_differs_mark_id(void);
extern void qdb_set_differs_mark(uint64 request_id, const char *what, bool reclone);
extern void qdb_clear_differs_mark(uint64 id);

#endif							/* QDB_COMPARE_H */
