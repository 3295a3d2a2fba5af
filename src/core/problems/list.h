/*-------------------------------------------------------------------------
 *
 * list.h
 *		A list of problems, and the report in which a member sends its own to the others.
 *
 * A report carries names, severities and anchors as text, so a member also shows the kinds of a later release.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_PROBLEMS_LIST_H
#define QDB_CORE_PROBLEMS_LIST_H

#include "core/problems/kinds.h"
#include "core/problems/report.h"
#include "core/state/state.h"

#define QDB_MAX_PROBLEMS		256

/* A notice is listed for this long after its cause has ended, so that a brief fault can be seen. */
#define QDB_NOTICE_US			INT64_C(20000000)

/* These numbers are part of a report. */
typedef enum QdbSeverity
{
	QDB_SEVERITY_CRITICAL,		/* writes are unavailable */
	QDB_SEVERITY_WARNING,		/* the cluster is degraded */
	QDB_SEVERITY_NOTICE,		/* the cluster still counts as healthy */
	QDB_NSEVERITIES
} QdbSeverity;

#define QDB_PROBLEM_CONSTANT(constant, name, severity, runbook)	QDB_PROBLEM_##constant,
typedef enum QdbProblemKind
{
	QDB_PROBLEM_KINDS(QDB_PROBLEM_CONSTANT) QDB_NPROBLEM_KINDS
} QdbProblemKind;

typedef struct QdbProblem
{
	int			kind;			/* QDB_NPROBLEM_KINDS if only its sender knows it */
	char		name[32];
	uint8_t		severity;
	char		runbook[48];
	uint64_t	member;			/* 0: the whole cluster */
	char		summary[QDB_REASON_SIZE + 128]; /* shown without a login, so it names no object of a user */
	char		detail[QDB_REASON_SIZE];	/* shown only by SQL; can be empty */
	int64_t		seen_us;		/* for qdb_keep_notices() */
} QdbProblem;

/* It has one entry for each name and member, most severe first.  Set n to 0 to begin. */
typedef struct QdbProblemList
{
	int			n;
	QdbProblem	items[QDB_MAX_PROBLEMS];
} QdbProblemList;

/* These keep an entry that is there already.  A full list drops its last one.  detail can be NULL. */
extern void qdb_add_problem(QdbProblemList *list, QdbProblemKind kind, uint64_t member, const char *detail,
							const char *format,...) __attribute__((format(printf, 5, 6)));
extern void qdb_insert_problem(QdbProblemList *list, const QdbProblem *problem);

extern bool qdb_has_problem(const QdbProblemList *list, QdbProblemKind kind, uint64_t member);

/* Adds a name to a list that is separated by commas, if it fits. */
extern void qdb_append_name(char names[QDB_REASON_SIZE], const char *name);

/* Carries the notices of the previous list over until they are QDB_NOTICE_US old. */
extern void qdb_keep_notices(QdbProblemList *list, const QdbProblemList *previous, int64_t now_us);

extern const char *qdb_severity_text(int severity);

/* Returns "healthy", "degraded" or "unavailable". */
extern const char *qdb_health_verdict(const QdbProblemList *list);

/* Encodes as many problems as fit. */
extern void qdb_encode_problems(const QdbProblemList *list, QdbProblemReport *report);

/* Reads the problem at *offset, and advances that.  Returns false at the end, or at bytes that it does not know. */
extern bool qdb_next_problem(const QdbProblemReport *report, uint32_t *offset, QdbProblem *problem);

#endif							/* QDB_CORE_PROBLEMS_LIST_H */
