/*-------------------------------------------------------------------------
 *
 * trial.h
 *		Find out whether this server could start, by starting another one.
 *
 * PostgreSQL checks much of its configuration only at startup, so ALTER SYSTEM
 * and a reload accept values with which the server never starts again.  A trial
 * runs "postgres -C" with this member's files, in a scratch data directory that
 * has a copy of the control file.  That reads the configuration, loads the
 * libraries and sizes shared memory.  Just before it exits, this library adds
 * the remaining steps that depend on the configuration.  A trial opens no
 * socket, starts no worker and reads no data.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CONFIG_TRIAL_H
#define QDB_CONFIG_TRIAL_H

/*
 * The program on disk can be of a later release than the one that starts it, so
 * the meaning of these environment variables must not change.
 */
#define QDB_TRIAL_DIRECTORY		"QUANTADB_TRIAL_DIRECTORY"	/* of the member */
#define QDB_TRIAL_MEMORY		"QUANTADB_TRIAL_MEMORY" /* bytes that it has */
#define QDB_TRIAL_HUGE_MEMORY	"QUANTADB_TRIAL_HUGE_MEMORY"	/* in huge pages */
#define QDB_TRIAL_WORKERS		"QUANTADB_TRIAL_WORKERS"	/* that are required */

typedef enum QdbTrialResult
{
	QDB_TRIAL_RUNNING,
	QDB_TRIAL_STARTS,
	QDB_TRIAL_FAILS,
	QDB_TRIAL_UNKNOWN			/* the trial itself did not work */
} QdbTrialResult;

/* ---- trial_run.c: the coordinator, which runs one trial at a time ---- */

/*
 * "automatic" replaces the contents of postgresql.auto.conf, unless it is NULL.
 * The trial fails if max_worker_processes is below "workers".
 */
extern void qdb_begin_trial(const char *automatic, int workers);

/* Call until the trial has ended.  Unless the server starts, *why is then a palloc'd reason. */
extern QdbTrialResult qdb_poll_trial(char **why);

/* ---- trial_server.c: the postmaster of the trial ---- */

/* Returns false, and does nothing, in any other postmaster. */
extern bool qdb_prepare_trial(void);

#endif							/* QDB_CONFIG_TRIAL_H */
