/*-------------------------------------------------------------------------
 *
 * hba_text.h
 *		Split pg_hba.conf into the member's own part and the shared part.
 *
 * A "local" rule and a "host" rule never match the same connection, so the two
 * kinds can be separated without changing what the file means.  Comments belong
 * to the member before the marker line, and to the cluster after it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_CONFIG_HBA_TEXT_H
#define QDB_CORE_CONFIG_HBA_TEXT_H

#include <stdbool.h>

#define QDB_HBA_MARKER	"# The rest of this file is shared by the cluster.  quantadb_share_hba() replaces it.\n"

/*
 * Each part needs room for the text and two more bytes.  Returns 0, or the
 * number of the first line that is neither kind of rule, such as an include
 * directive.
 */
extern int	qdb_split_hba(const char *text, char *own, char *shared);

/* False if the text has only comments, empty lines and local rules. */
extern bool qdb_has_host_rule(const char *text);

/* Some editors begin a UTF-8 file with one, and PostgreSQL takes it for part of the first word. */
extern const char *qdb_skip_byte_order_mark(const char *text);

#endif							/* QDB_CORE_CONFIG_HBA_TEXT_H */
