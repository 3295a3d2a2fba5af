/* sql.h - what the SQL functions share; inside of this folder only */
#ifndef QDB_SQL_H
#define QDB_SQL_H

#include "base/monitor/rights.h"
#include "base/nontransactional.h"
#include "base/rows.h"
#include "base/status.h"
#include "core/state/overlap.h"

/* Error unless the library was preloaded. */
extern void qdb_require_loaded(void);

/* The same, and this server runs no witness. */
extern void qdb_require_no_witness(void);

/* The same, and this server is a member. */
extern void qdb_require_member(void);

/* Sends the request to the coordinator; error unless it was done. */
extern void qdb_run_request(QdbRequest *request, int timeout_ms, const char *what);

/* Commits a command in Raft; error unless it was done. */
extern void qdb_run_command(QdbCommand *command, const char *what);

/* The name of a node, for a request; an error where it is none. */
extern void qdb_node_argument(char *node, const struct varlena *name);

/* Raises an error if another operation excludes it. */
extern void qdb_record_dissolution(void);

/* Only warns of a failure, because the cluster exists by then and the caller needs its tokens. */
extern void qdb_record_adoption(void);

extern char *qdb_create_join_token(const char *role, int64 ttl_seconds);

/* ---- ready.c ---- */

/* Throws an error if a setting, worker, port or certificate is unsuitable. */
extern void qdb_require_ready(void);

/* The subset needed to host a witness: workers, ports and certificates. */
extern void qdb_require_reachable(void);

/* Throws an error if a joining server advertises a loopback address to a remote peer. */
extern void qdb_require_common_address(const char *peer);

/* ---- leave.c ---- */

/* Error unless the caller may make this member leave. */
extern void qdb_check_leave(void);

/* Makes a removed member an ordinary standby with these settings. */
extern void qdb_leave_as_standby(const char *primary_conninfo, const char *primary_slot_name);

/* ---- alter_system.c ---- */

extern bool qdb_may_alter_system(void);

/* value NULL: reset. */
extern void qdb_alter_system(const char *name, const char *value);

/* ---- tokens.c ---- */

extern void qdb_set_token_creator(char *name);	/* of QDB_NAME_SIZE bytes */
extern uint64 qdb_token_id_argument(const struct varlena *argument, const char *prefix, const char *view);

/* ---- views.c ---- */

/* Begins a set for QDB_PUT_ROW, and returns whether this server is a member. */
extern bool qdb_begin_set(FunctionCallInfo fcinfo);

/* As quantadb_settings shows it; NULL if it has no value. */
extern char *qdb_show_setting(const QdbClusterSettings *settings, const QdbSettingInfo *info);

/* ---- promote_snapshot.c ---- */

/* Where the call is the whole statement, its snapshot keeps no rows from now on. */
extern void qdb_stop_holding_rows(FunctionCallInfo fcinfo);

/* The same, but only on a standby. */
extern void qdb_stop_holding_replay(FunctionCallInfo fcinfo);

/* ---- text.c ---- */

/* For the state, which is UTF-8; error where the text is not valid in the database's encoding. */
extern char *qdb_utf8(const char *text);
extern char *qdb_utf8_argument(const struct varlena *value);

/* Error where one of the first n arguments is NULL; it says which. */
extern void qdb_require_arguments(FunctionCallInfo fcinfo, int n);

/* An error where it is none. */
extern char *qdb_cluster_name_argument(const struct varlena *value);

/* Months count as 30 days. */
extern int64 qdb_interval_us(const Interval *interval);

#endif							/* QDB_SQL_H */
