/*-------------------------------------------------------------------------
 *
 * config.h
 *		Keep the cluster's configuration on this member, and compare the members.
 *
 * core/config/cluster_config.h describes the text.  All returned strings are palloc'd.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CONFIG_CONFIG_H
#define QDB_CONFIG_CONFIG_H

#include "base/base.h"
#include "core/config/cluster_config.h"

struct HbaLine;
struct Port;
struct config_generic;

/* ---- store.c ---- */

extern QdbConfigVersion qdb_version_of_config(const char *text);

/* Durably stores a text under its version.  Logs a failure and returns false. */
extern bool qdb_save_config(const char *text);

/* Returns NULL if this member does not have that version. */
extern char *qdb_load_config(const QdbConfigVersion *version);

/* Removes the texts that can no longer become the cluster's. */
extern void qdb_prune_configs(const QdbConfigVersion *current);

/* Durably renames a file whose contents are durable.  Both paths name a directory.  Logs a failure. */
extern bool qdb_rename_synced_file(const char *from, const char *to);

/* ---- validate.c ---- */

/* Raises an error if the parameter must not be set or reset for the whole cluster. */
extern void qdb_require_shareable(const char *name);

/* Raises an error if this server could not use the value, or would ignore it. */
extern void qdb_validate_parameter(const char *name, const char *value);

/*
 * Returns NULL, or why this member cannot use a text.  Checks the entries in which a committed text differs from
 * "installed", or if that is NULL, those that a proposal changes.
 */
extern char *qdb_why_config_fails(const char *text, const char *installed);

/* Calls a function outside a transaction.  Returns NULL, or the message of its error. */
extern char *qdb_catch_error(void (*function) (const char *a, const char *b), const char *a, const char *b);

/* ---- hba.c ---- */

/* The shared rules in a text, or NULL if it has none. */
extern char *qdb_rules_of_config(const char *text);

/* Splits this server's pg_hba.conf (core/config/hba_text.h).  Raises errors. */
extern void qdb_read_own_hba(char **own, char **shared);

/*
 * Raises an error if pg_hba.conf would be invalid with these shared rules.
 * "visit" may be NULL; it sees each rule of that file in order.
 */
extern void qdb_validate_rules(const char *rules, void (*visit) (const struct HbaLine *line, void *arg), void *arg);

/* Replaces the shared rules in pg_hba.conf.  Raises errors. */
extern void qdb_install_rules(const char *rules);

/* ---- install.c ---- */

/* The text that was last installed completely, or an empty string. */
extern char *qdb_installed_config(void);

/* The same, but NULL instead of "" if the file is unreadable.  Changes must be based on this one. */
extern char *qdb_read_installed_config(void);

/* Writes a text to the server's configuration files.  Returns NULL, or why that failed. */
extern char *qdb_install_config(const char *text);

/* Then makes it the text that qdb_installed_config() returns.  Returns NULL, or why that failed. */
extern char *qdb_mark_config_installed(const char *text);

/*
 * What postgresql.auto.conf would contain with this text, or NULL if it would not
 * change.  Returns false if the file has a syntax error.
 */
extern bool qdb_preview_auto_file(const char *text, char **contents);

/* ---- pending.c ---- */

/* Does this process run with a value that only a restart can change to the configured one? */
extern bool qdb_awaits_new_value(const struct config_generic *setting);

/* A list of the parameters that are not in effect as configured, or an empty string.  Reads the files. */
extern char *qdb_pending_parameters(void);

/* Would a restart of this member alone change one of them? */
extern bool qdb_needs_restart(void);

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

/* The rules of this server's pg_hba.conf in that form, which lacks their options. */
extern char *qdb_describe_own_rules(void);

/* ---- joining.c ---- */

/* Implements why_not_join of QdbFeature. */
extern const char *qdb_why_not_join(uint64 primary, const char **hint);

/* ---- inner_tablespaces.c ---- */

#define QDB_INNER_TABLESPACES	"tablespaces_in_data_directory"

/* Reads pg_tblspc again.  Returns true if the list has changed. */
extern bool qdb_find_inner_tablespaces(void);

/* The OIDs that were found last, or "none". */
extern const char *qdb_inner_tablespaces(void);

/* ---- logins.c ---- */

extern Size qdb_logins_size(void);
extern void qdb_logins_startup(void);
extern void qdb_note_login(const struct Port *port);

/*
 * Returns true if the pg_hba.conf rules in config would certainly refuse a
 * client that is logged in here, and describes that client in who.
 */
extern bool qdb_find_refused_login(const char *config, char *who, size_t size);

/* ---- lockout.c ---- */

extern void qdb_remember_login_rule(const struct Port *port);

/* Error unless this session could certainly log in again under these shared rules. */
extern void qdb_require_admission(const char *rules);

#endif							/* QDB_CONFIG_CONFIG_H */
