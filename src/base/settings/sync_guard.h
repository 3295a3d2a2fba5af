/*-------------------------------------------------------------------------
 *
 * sync_guard.h
 *		Protect the settings that make commits wait for a quorum.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_SETTINGS_SYNC_GUARD_H
#define QDB_BASE_SETTINGS_SYNC_GUARD_H

/* Called in the postmaster, before it forks. */
extern void qdb_guard_settings(void);

/* Returns NULL if commits are acknowledged only after a quorum has them. */
extern const char *qdb_why_commits_do_not_wait(void);

/* Is the setting given on the command line, which overrides all files? */
extern bool qdb_is_on_command_line(const char *name);

#endif							/* QDB_BASE_SETTINGS_SYNC_GUARD_H */
