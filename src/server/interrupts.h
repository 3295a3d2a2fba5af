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
 * The handler runs with interrupts held, and with no LWLock or spinlock.  It must not raise an error, and must
 * tolerate calls that nobody has requested.  A process has one handler, and further calls are cheap.  Returns
 * false if this version of PostgreSQL does not allow a handler.
 */
extern bool qdb_handle_interrupts(void (*handler) (void));

/* Harmless to a process that has no handler, or that has exited. */
extern void qdb_interrupt_backend(pid_t pid);

#endif							/* QDB_SERVER_INTERRUPTS_H */
