/*-------------------------------------------------------------------------
 *
 * views.h
 *		The rows that both SQL and HTTP show.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_VIEWS_H
#define QDB_BASE_VIEWS_H

#include "base/rows.h"
#include "base/status.h"

/* The texts point into what was described. */
typedef struct QdbViewRow
{
	int			n;
	QdbValue	values[QDB_MAX_COLUMNS];
} QdbViewRow;

extern QdbViewRow qdb_describe_node(const QdbStatus *status, const QdbNodeStatus *node, TimestampTz now);
extern QdbViewRow qdb_describe_region(const QdbRegionStatus *region, TimestampTz now);
extern QdbViewRow qdb_describe_event(const QdbState *state, uint64 number);
extern QdbViewRow qdb_describe_entry(const QdbJournalEntry *entry);
extern QdbViewRow qdb_describe_rehearsal(const QdbState *state, const char *name, const QdbRehearsal *rehearsal);

/* Only a client that has logged in may get the details, which can name objects of users. */
extern QdbViewRow qdb_describe_problem(const QdbState *state, const QdbProblem *problem, bool with_detail);

/* Returns a palloc'd link to the problem's section of the runbook. */
extern char *qdb_runbook_link(const QdbProblem *problem);

/* The number of the oldest entry of the journal. */
extern uint64 qdb_oldest_event(const QdbState *state);

#endif							/* QDB_BASE_VIEWS_H */
