/*-------------------------------------------------------------------------
 *
 * vitals.h
 *		What the processes of a member know about the health of its volumes and logins.
 *
 * This has a mapping of its own, which survives crash restarts.  A primary that has stepped down therefore still
 * knows why.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_MONITOR_VITALS_H
#define QDB_BASE_MONITOR_VITALS_H

#include "base/datadir/volume.h"
#include "base/shared.h"

/* The reason in why_not of a standby that cannot replay begins with these words. */
#define QDB_REPLAY_PAUSED_WHY	"replay is paused until disk space is available"

typedef struct QdbVolume
{
	char		name[32];		/* "data", "wal", or "pg_tblspc/" and the OID */
	Oid			tablespace;		/* InvalidOid for the first two */
	QdbVolumeSpace space;
	int64		read_us;		/* the fastest of the last few probes; 0 if unknown */
} QdbVolume;

/* The result of the probes of logins. */
typedef struct QdbLoginFailure
{
	int64		first_us;		/* monotonic; 0 if logins work */
	int64		last_us;
	Oid			database;
	bool		everywhere;		/* not only in that database */
	char		why[QDB_REASON_SIZE];
} QdbLoginFailure;

typedef struct QdbVitals
{
	/* Hints from any process, which only cause probes. */
	pg_atomic_uint32 io_errors;
	pg_atomic_uint32 failed_logins;
	pg_atomic_uint32 failed_database;

	/* Only for the startup process: how often replay has run out of space without getting further. */
	uint32		full_disks;
	XLogRecPtr	full_position;

	/* The rest is protected by qdb_shared->mutex. */
	uint64		paused_boot;	/* in which replay waits for space; startup */
	char		paused_why[QDB_REASON_SIZE];
	QdbLoginFailure logins;		/* quantadb login probe */
	int			nvolumes;		/* coordinator */
	QdbVolume	volumes[QDB_MAX_VOLUMES];
} QdbVitals;

extern QdbVitals *qdb_vitals;

/* Called in _PG_init. */
extern void qdb_make_vitals(void);

/*
 * The latest figures for the data directory, the WAL and each tablespace.  Returns their number, which is 0 unless
 * this is a data node or a witness.  This makes no system call, so it cannot hang on a volume.
 */
extern int	qdb_read_volumes(QdbVolume volumes[QDB_MAX_VOLUMES]);

#endif							/* QDB_BASE_MONITOR_VITALS_H */
