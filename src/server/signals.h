/*-------------------------------------------------------------------------
 *
 * signals.h
 *		Signal handlers that run before those of the server.
 *
 * The server's handlers take one argument or three, depending on its version.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_SIGNALS_H
#define QDB_SERVER_SIGNALS_H

#include <signal.h>

typedef void (*QdbSignalHandler) (int signo, siginfo_t *info, void *context);

/* Installs a handler with the mask and flags of the current one, which is saved in *next. */
static inline void
qdb_wrap_signal(int signo, QdbSignalHandler handler, struct sigaction *next)
{
	struct sigaction action;

	(void) sigaction(signo, NULL, next);
	action = *next;
	action.sa_flags |= SA_SIGINFO;
	action.sa_sigaction = handler;
	(void) sigaction(signo, &action, NULL);
}

static inline void
qdb_pass_signal(const struct sigaction *next, int signo, siginfo_t *info, void *context)
{
	if ((next->sa_flags & SA_SIGINFO) != 0)
		next->sa_sigaction(signo, info, context);
	else
		next->sa_handler(signo);
}

#endif							/* QDB_SERVER_SIGNALS_H */
