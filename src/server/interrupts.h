/*-------------------------------------------------------------------------
 *
 * interrupts.h
 *		Run a function within CHECK_FOR_INTERRUPTS() of a backend, at the request of another process.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_INTERRUPTS_H
#define QDB_SERVER_INTERRUPTS_H

/*
 * The handler runs with interrupts held, and with no LWLock or spinlock.  It must tolerate calls that nobody has
 * requested, and may raise an error only where the query could be canceled.  Further calls for it are cheap.
 * Returns false if this version of PostgreSQL does not allow a handler.
 */
extern bool qdb_handle_interrupts(void (*handler) (void));

/* Safe in a signal handler. */
extern void qdb_interrupt_self(void);

/* Harmless to a process that has no handler, or that has exited. */
extern void qdb_interrupt_backend(pid_t pid);

/* The same without a search, for an index of ProcGlobal->allProcs. */
extern void qdb_interrupt_proc(int index);

#endif							/* QDB_SERVER_INTERRUPTS_H */
