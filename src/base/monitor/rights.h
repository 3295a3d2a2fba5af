/*-------------------------------------------------------------------------
 *
 * rights.h
 *		Check the role of an SQL function's caller.
 *
 * A grant on all functions of a schema includes ours.  So every function that is not meant for everybody begins with
 * one of these checks.  "what" continues the message, as in "must be superuser to ...".
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_RIGHTS_H
#define QDB_BASE_RIGHTS_H

extern void qdb_require_superuser(const char *what);
extern void qdb_require_admin(const char *what);

/* A member of quantadb_admin has the privileges of pg_monitor. */
extern void qdb_require_monitor(const char *what);

#endif							/* QDB_BASE_RIGHTS_H */
