/*-------------------------------------------------------------------------
 *
 * text_checksum.h
 *		A checksum line for small text files that earlier releases wrote without one.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_TEXT_CHECKSUM_H
#define QDB_CORE_TEXT_CHECKSUM_H

#include <stdbool.h>
#include <stddef.h>

/* The text ends with a newline, and its buffer has room for 13 more bytes. */
extern void qdb_append_checksum(char *text, size_t size);

/* False if the checksum is wrong or the last line is incomplete.  The caller must check for missing lines. */
extern bool qdb_text_is_intact(const char *text);

#endif							/* QDB_CORE_TEXT_CHECKSUM_H */
