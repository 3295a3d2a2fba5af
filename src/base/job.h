/*-------------------------------------------------------------------------
 *
 * job.h
 *		Run a shell command in the background, without ever waiting for it.
 *
 * The command and all processes that it started end when the caller stops the
 * job or exits, however it exits.  The exception is a job that starts servers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_JOB_H
#define QDB_BASE_JOB_H

#include <sys/types.h>

/*
 * Starts a program with default signal handling, and returns as fork() does in the parent.  The program receives
 * death_signal, unless that is 0, when the caller exits.  prepare runs in the child and must not call ereport().  If it
 * returns false or the program cannot be executed, the child exits with status 127.
 */
extern pid_t qdb_spawn(const char *program, const char *const argv[], int death_signal, bool (*prepare) (void));

#define QDB_JOB_MAX_ARGUMENTS	8
#define QDB_JOB_OUTPUT_SIZE		512

typedef struct QdbJob
{
	pid_t		supervisor;		/* 0: not running */
	int			socket;
	bool		starts_servers; /* set by the caller: processes that leave the
								 * process group keep running */

	/* The caller can also set these. */
	const char *const *arguments;	/* $1 and so on, ended by NULL; not in shared memory */
	bool		exclusive;		/* it waits for the end of any other such job, even
								 * of an earlier server process */
	bool		captures;		/* its output goes to "output", not to the log */

	char		output[QDB_JOB_OUTPUT_SIZE];	/* the last bytes, once it has ended */
} QdbJob;

/* title is shown by ps.  On failure, returns false with errno set. */
extern bool qdb_start_job(QdbJob *job, const char *title, const char *command);

/* Asks the job to end.  It still has to be collected with qdb_job_has_ended. */
extern void qdb_stop_job(const QdbJob *job);

/* Returns true once, when the job has ended.  *status is then a status of wait(). */
extern bool qdb_job_has_ended(QdbJob *job, int *status);

#endif							/* QDB_BASE_JOB_H */
