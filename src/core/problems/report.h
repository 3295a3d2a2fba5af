/*-------------------------------------------------------------------------
 *
 * report.h
 *		The payload of QDB_FRAME_PROBLEMS.
 *
 * It is a sequence of problems, each with its length in front.  A reader skips what a later release has appended to
 * a problem.  A member without problems sends one empty report, and then none.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_PROBLEMS_REPORT_H
#define QDB_CORE_PROBLEMS_REPORT_H

#include <stdint.h>

#define QDB_PROBLEM_REPORT_BYTES	4096

typedef struct QdbProblemReport
{
	uint32_t	length;
	uint8_t		bytes[QDB_PROBLEM_REPORT_BYTES];
} QdbProblemReport;

#endif							/* QDB_CORE_PROBLEMS_REPORT_H */
