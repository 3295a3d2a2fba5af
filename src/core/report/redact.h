/*-------------------------------------------------------------------------
 *
 * redact.h
 *		What a bug report may contain.
 *
 * Everything is left out unless a list in redact.c allows it.  Add to a list only after finding out where each string
 * of that text comes from: it must not be able to quote a row, a statement, a setting or the output of a command.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_REPORT_REDACT_H
#define QDB_CORE_REPORT_REDACT_H

#include <stdbool.h>
#include <stddef.h>

#define QDB_REMOVED		"[removed]"

/* Returns the value or QDB_REMOVED.  is_text is false for a number, a Boolean and an enumeration. */
extern const char *qdb_redact_setting(const char *name, bool is_text, const char *value);

/* Copies a reason of the engine, such as why_not, up to the first thing that it might have quoted from elsewhere. */
extern void qdb_redact_text(const char *text, char *out, size_t size);

extern void qdb_redact_event(const char *event, const char *reason, char *out, size_t size);

/*
 * "format" is the untranslated literal from which the message was made, so no user can choose it.  Returns false if the
 * message is not QuantaDB's.  If its arguments are not known to be safe, the result is the format itself.
 */
extern bool qdb_redact_message(const char *format, const char *message, char *out, size_t size);

#endif							/* QDB_CORE_REPORT_REDACT_H */
