/*-------------------------------------------------------------------------
 *
 * members.h
 *		The members' configurations, and the clients logged in to this server.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CONFIG_MEMBERS_H
#define QDB_CONFIG_MEMBERS_H

#include "base/base.h"
#include "core/config/differences.h"

struct Port;

/* ---- differences_shmem.c ---- */

extern void qdb_configs_shmem_request(void);
extern void qdb_configs_shmem_startup(void);

/* Called by the coordinator. */
extern void qdb_store_config(uint64 member, const char *config, Size length);

/* Returns a palloc'd copy of what the member last sent, or an empty string. */
extern char *qdb_copy_config(uint64 member);

/* Implements qdb_member_differences(). */
extern int	qdb_count_differences(uint64 member, char names[QDB_REASON_SIZE]);

/* ---- describe.c ---- */

extern char *qdb_ignore_differences;

/* Returns a palloc'd description of this process's settings and the authentication files. */
extern char *qdb_describe_own_config(bool reload_failed);

/* ---- inner_tablespaces.c ---- */

#define QDB_INNER_TABLESPACES	"tablespaces_in_data_directory"

/* Reads pg_tblspc again.  Returns true if the list has changed. */
extern bool qdb_find_inner_tablespaces(void);

/* The OIDs that were found last, or "none". */
extern const char *qdb_inner_tablespaces(void);

/* ---- logins.c ---- */

extern Size qdb_logins_size(void);
extern void qdb_logins_startup(void);
extern void qdb_install_config_hooks(void);

/*
 * Returns true if the pg_hba.conf rules in config would certainly refuse a
 * client that is logged in here, and describes that client in who.
 */
extern bool qdb_find_refused_login(const char *config, char *who, size_t size);

/* ---- lockout.c ---- */

extern void qdb_remember_login_rule(const struct Port *port);

/* Error unless this session could certainly log in again under these shared rules. */
extern void qdb_require_admission(const char *rules);

/* ---- switchover_check.c ---- */

/* Implements qdb_switchover_is_unsafe(). */
extern bool qdb_find_switchover_harm(uint64 target, char why[QDB_REASON_SIZE]);

#endif							/* QDB_CONFIG_MEMBERS_H */
