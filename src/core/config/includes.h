/*-------------------------------------------------------------------------
 *
 * includes.h
 *		Find the files and directories that a configuration file refers to.
 *
 * PostgreSQL's own parsers do not report an empty include_dir or a missing
 * include_if_exists, and cannot run in a thread.  These functions do not
 * validate the text: for a line that PostgreSQL rejects, they may report a
 * name or not.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_CONFIG_INCLUDES_H
#define QDB_CORE_CONFIG_INCLUDES_H

#include <stdbool.h>

/* "name" is as written in the file, without quotes, and is never empty. */
typedef void (*QdbIncludeVisitor) (const char *name, bool directory, void *arg);

/* For the syntax of postgresql.conf.  Overwrites "text". */
extern void qdb_find_config_includes(char *text, QdbIncludeVisitor visit, void *arg);

/* For the syntax of pg_hba.conf and pg_ident.conf, including @file.  Overwrites "text". */
extern void qdb_find_auth_includes(char *text, QdbIncludeVisitor visit, void *arg);

#endif							/* QDB_CORE_CONFIG_INCLUDES_H */
