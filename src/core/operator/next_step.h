/*-------------------------------------------------------------------------
 *
 * next_step.h
 *		Decide what the Kubernetes operator does next for one resource.
 *
 * The step follows from what Kubernetes and the members show now, so an operator
 * that is killed continues where it was.  Its only memory is which steps have
 * just failed, and for how long it has waited.  Losing that merely changes when
 * a step is repeated, or a wait is reported.
 *
 * No step chooses a primary or reacts to the loss of one.  A pod is stopped only
 * because its template is outdated, or because the spec asks for fewer pods.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_OPERATOR_NEXT_STEP_H
#define QDB_CORE_OPERATOR_NEXT_STEP_H

#include "core/operator/safeguards.h"

typedef enum QdbOutlook
{
	QDB_OUTLOOK_READY,
	QDB_OUTLOOK_UNREADY,		/* and the operator has nothing to do */
	QDB_OUTLOOK_PROGRESSING,
	QDB_OUTLOOK_STALLED			/* probably needs a person */
} QdbOutlook;

typedef struct QdbNextStep
{
	QdbOperatorStep step;
	QdbApplied	applied;		/* for the steps that write a revision's label */
	int			record_pods;	/* if not 0, first record this number in the
								 * installed revision, as dirty */
	int			pod;			/* index, for the steps that concern a pod */
	bool		tidies;			/* the step brings no change nearer to its end */
	QdbOutlook	outlook;
	const char *reason;			/* of the conditions */
	char		message[QDB_STATUS_TEXT_SIZE];
} QdbNextStep;

/* ---- next_step.c ---- */

extern QdbNextStep qdb_next_operator_step(const QdbSeen *seen);

/* ---- applied.c ---- */

/* The label names its revision, because Helm copies labels to revisions that others make. */
extern void qdb_format_applied(const QdbApplied *applied, int revision, char label[QDB_LABEL_SIZE]);
extern bool qdb_parse_applied(const char *label, int revision, QdbApplied *applied);

/* Bytes in a quantity of Kubernetes, such as "1.5Gi", or -1. */
extern double qdb_parse_quantity(const char *text);

#endif							/* QDB_CORE_OPERATOR_NEXT_STEP_H */
