/*-------------------------------------------------------------------------
 *
 * kept_report.h
 *		The messages and the state that a server keeps for a bug report.
 *
 * The server log can be anywhere and in any format, and it mixes QuantaDB's messages with statements and rows.  So each
 * process also copies QuantaDB's messages, redacted, into memory that survives a crash restart.  The file
 * quantadb/report carries them over a restart, and lets the program quantadb describe a server that is down.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_MONITOR_KEPT_REPORT_H
#define QDB_BASE_MONITOR_KEPT_REPORT_H

#include "base/status.h"
#include "core/report/text.h"

extern void qdb_install_kept_report(void);	/* _PG_init */

/* A log hook that calls no other, and needs no shared memory of PostgreSQL. */
extern void qdb_keep_message(ErrorData *error);

/* Returns the current state and the kept messages, palloc'd. */
extern QdbReportText qdb_make_report(const QdbStatus *status);

/* In the HTTP worker: starts to write the file if something has happened.  Never waits for the disk. */
extern void qdb_save_report_if_due(void);

#endif							/* QDB_BASE_MONITOR_KEPT_REPORT_H */
