/*-------------------------------------------------------------------------
 *
 * self_restart.h
 *		Restart the whole server, including the postmaster.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_SELF_RESTART_H
#define QDB_BASE_SELF_RESTART_H

/* Called by the postmaster before it starts any child, and after qdb_register_ending(). */
extern void qdb_prepare_self_restart(void);

/* Begins a fast shutdown, after which the server starts again.  False with errno set. */
extern bool qdb_restart_server(void);

/* Makes a shutdown fast (SIGINT) or immediate (SIGQUIT).  A restart that this process requested still follows. */
extern bool qdb_escalate_shutdown(int signo);

#endif							/* QDB_BASE_SELF_RESTART_H */
