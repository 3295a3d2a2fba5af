/*-------------------------------------------------------------------------
 *
 * rights.h
 *		As whom our code runs, and with which settings.  See docs/internals/multimaster-rights.md.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_MULTIMASTER_RIGHTS_H
#define QDB_MULTIMASTER_RIGHTS_H

#include "executor/execdesc.h"

#include "multimaster/engine.h"

/* One execution of a statement on a user's table. */
typedef struct QdbTableQuery
{
	Oid			relid;
	const QdbStatement *statement;
	ParamListInfo parameters;
	bool		copies;			/* its rows can be older than a constraint */
	HeapTuple	result;			/* the first row, or NULL */
	TupleDesc	descriptor;		/* of that row */
} QdbTableQuery;

typedef struct QdbSessionUser
{
	Oid			login;
	bool		login_is_superuser;
	Oid			role;			/* of SET ROLE, or InvalidOid */
	bool		role_is_superuser;
} QdbSessionUser;

/* owner_query.c; the caller has locked the table, and has become its owner */
extern PlannedStmt *qdb_plan_table_query(const QdbTableQuery *query);
extern uint64 qdb_run_table_query(QdbTableQuery *query, PlannedStmt *plan, Snapshot snapshot);
extern char *qdb_table_value(Oid relid, const char *sql, Snapshot snapshot);

/* command_rights.c */
extern void qdb_describe_rights(StringInfo object);
extern QdbSessionUser qdb_adopt_rights(JsonbContainer *entry);
extern void qdb_set_session_user(const QdbSessionUser *session);

/* user_code.c */
extern bool qdb_acts_on_behalf(void);
extern int	qdb_watch_user_code(void);
extern void qdb_start_own_query(QueryDesc *query);

/* fixed_settings.c */
extern void qdb_use_fixed_settings(void);
extern void qdb_use_worker_settings(void);
extern char *qdb_with_fixed_settings(const char *conninfo);
extern const char *qdb_first_remote_command(int server_version);
extern char *qdb_first_remote_query(int server_version, const char *query);

#endif							/* QDB_MULTIMASTER_RIGHTS_H */
