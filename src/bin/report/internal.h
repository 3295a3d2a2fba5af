/*-------------------------------------------------------------------------
 *
 * internal.h
 *		What the files of quantadb report share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BIN_REPORT_INTERNAL_H
#define QDB_BIN_REPORT_INTERNAL_H

#include "bin/cli.h"
#include "core/report/text.h"

/* ---- sources.c: a description of one server that cannot write its own ---- */

/* Prints an error and returns false if this is not a readable data directory. */
extern bool qdb_report_from_files(QdbReportText *out, const char *directory);

#endif							/* QDB_BIN_REPORT_INTERNAL_H */
