/*-------------------------------------------------------------------------
 *
 * compare.h
 *		Comparison of the members' tables: what its processes share.
 *
 * The backend that runs quantadb_verify(), on any member, sends one request at a time to
 * some members (run.h, net/service.h).  On each member, the coordinator starts a worker
 * (relay.c), which answers (worker.c).  The primary also
 * runs a comparison by itself (schedule.c, background.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_COMPARE_H
#define QDB_COMPARE_H

#include "net/service.h"
#include "core/compare/message.h"

#define QDB_XACTS_PER_PAGE		(BLCKSZ * 4)

/* A run that has marked the primary continues for at most this long, because writes are refused meanwhile. */
#define QDB_AFTER_MARK_US		(30 * INT64CONST(1000000))

/* The next page of a pass.  Databases and relations are visited in the order of their OIDs. */
typedef struct QdbCompareCursor
{
	Oid			database;		/* 0 at the start */
	Oid			relation;
	uint32		block;
} QdbCompareCursor;

/* The contents of the file quantadb/compared. */
typedef struct QdbCompareProgress
{
	int64		ended_unix_us;	/* the last complete pass; 0 if none */
	int64		scrub_unix_us;	/* the end of the scrub that this pass followed */
	QdbCompareCursor next;
	uint32		crc;
} QdbCompareProgress;

/* Under state_lock, unless noted otherwise. */
typedef struct QdbSharedCompare
{
	/* Each is read and written without a lock; see mark.c. */
	volatile bool mark_is_stored;
	volatile bool has_unsaved_pages;
	pg_atomic_uint64 stays_until_us;

	/* The comparison in the background. */
	QdbCompareProgress progress;
	bool		background_has_succeeded;	/* in its last process */
	pid_t		background_pid; /* if it is the caller, or else 0 */
	bool		has_run;		/* by any process of this node */
} QdbSharedCompare;

extern QdbSharedCompare *qdb_shared_compare;
extern QdbService *qdb_compare_service;

/* ---- relay.c ---- */
extern const struct QdbCoordinatorPart qdb_compare_part;

/* ---- schedule.c ---- */
extern void qdb_schedule_comparison(void);

/* ---- shared.c ---- */
extern void qdb_encode_compare_message(const QdbCompareMessage *contents, QdbMessage *message);

/* Overwrites the payload of the request.  "failure" is NULL if the task has succeeded. */
extern void qdb_send_compare_answer(QdbMessage *request, QdbCompareMessage *answer, const char *failure);
extern void qdb_load_compare_progress(void);
extern QdbCompareProgress qdb_compare_progress(void);
extern void qdb_set_compare_progress(QdbCompareProgress progress, bool saves_now);
extern void qdb_save_cursor(QdbCompareCursor cursor);
extern int64 qdb_end_of_last_scrub(void);
extern bool qdb_is_streaming_standby(uint64 member);

/* ---- background.c ---- */

/* The argument is true if only the status of transactions is compared. */
extern PGDLLEXPORT void qdb_comparison_main(Datum arg);

/* ---- worker.c ---- */
extern PGDLLEXPORT void qdb_compare_main(Datum arg);

/* For a task that reads no catalog.  An error must end the process. */
extern void qdb_answer_in_this_process(QdbCompareMessage *message);

/* ---- sample.c, catalog.c: each turns a request into its answer, or raises an error ---- */
extern void qdb_measure_files(QdbCompareMessage *message);
extern void qdb_sample_pages(QdbCompareMessage *message);
extern void qdb_watch_page(QdbCompareMessage *message);
extern void qdb_answer_from_catalog(QdbCompareMessage *message);

/* ---- save.c ---- */

/* Returns false, after a log message, if the page could not be saved. */
extern bool qdb_save_disputed_page(const QdbCompareItem *item, const char *page);

/* ---- format.c ---- */
extern bool qdb_copies_differ(const char *a, const char *b, uint32 block, bool is_dated_alike);

/* ---- mask.c ---- */
extern bool qdb_is_left_to_page_repair(const QdbCompareItem *item);

/* These overwrite the page. */
extern QdbSample qdb_sample_of_page(char *page, const QdbCompareItem *item, uint64 seed);
extern QdbSample qdb_sample_of_xact_page(char *page, uint32 number, const QdbCompareMessage *request);

/* ---- mark.c ---- */
extern bool qdb_read_if_marked;

extern void qdb_load_differs_mark(void);
extern void qdb_act_on_differs_mark(void);
extern void qdb_stay_primary_for(int64 us);
extern const char *qdb_why_differs_mark_refuses(bool writes);
extern uint64 qdb_differs_mark_id(void);
extern void qdb_set_differs_mark(uint64 request_id, const char *what, bool reclone);
extern void qdb_clear_differs_mark(uint64 id);

#endif							/* QDB_COMPARE_H */
