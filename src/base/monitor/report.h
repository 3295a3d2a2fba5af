/*-------------------------------------------------------------------------
 *
 * report.h
 *		This server's state in a bug report.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_MONITOR_REPORT_H
#define QDB_BASE_MONITOR_REPORT_H

#include "base/status.h"
#include "core/report/text.h"

/* Adds all sections but the log. */
extern void qdb_report_state(QdbReportText *out, const QdbStatus *status);

#endif							/* QDB_BASE_MONITOR_REPORT_H */
