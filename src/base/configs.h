/*-------------------------------------------------------------------------
 *
 * configs.h
 *		The members' configurations, and the clients that are logged in here.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_CONFIGS_H
#define QDB_BASE_CONFIGS_H

#include "base/base.h"
#include "core/config.h"

struct Port;

/* ---- configs.c ---- */

extern void qdb_configs_shmem_request(void);
extern void qdb_configs_shmem_startup(void);

/* Coordinator. */
extern void qdb_store_config(uint64 member, const char *config, Size length);

/* As that member last sent it, palloc'd; empty if it has not. */
extern char *qdb_copy_config(uint64 member);

/* The settings in which a member differs from the primary, or without one from this node. */
extern int	qdb_member_differences(uint64 member, char names[QDB_REASON_SIZE]);

/* ---- own_config.c ---- */

/* From this process's settings and the authentication files; palloc'd. */
extern char *qdb_describe_own_config(void);

/* ---- logins.c ---- */

extern Size qdb_logins_size(void);
extern void qdb_logins_startup(void);
extern void qdb_note_login(const struct Port *port);

/* Is a client logged in here whom the rules in that configuration would certainly refuse?  If so, who. */
extern bool qdb_find_refused_login(const char *config, char *who, size_t size);

/* ---- harm.c ---- */

/* On the primary: would a switchover to this member do damage that waiting or a repair avoids? */
extern bool qdb_switchover_harm(uint64 target, char why[QDB_REASON_SIZE]);

#endif							/* QDB_BASE_CONFIGS_H */
