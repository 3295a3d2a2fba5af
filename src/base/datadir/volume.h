/*-------------------------------------------------------------------------
 *
 * volume.h
 *		Measure and test the file system under the data directory, the WAL or a tablespace.
 *
 * Any call on a volume can hang for good, so the coordinator makes them in threads.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_VOLUME_H
#define QDB_BASE_DATADIR_VOLUME_H

#include "postgres.h"

#include <stdatomic.h>

#define QDB_MAX_TABLESPACES		126
#define QDB_MAX_VOLUMES			(2 + QDB_MAX_TABLESPACES)
#define QDB_VOLUME_PATH_SIZE	64

typedef struct QdbVolumeSpace
{
	uint64		device;
	uint64		inode;			/* of the directory that was measured */
	uint64		size_bytes;		/* 0 if the file system reports none */
	uint64		free_bytes;		/* then UINT64_MAX */
	uint64		used_bytes;
	uint64		inodes;			/* 0 if the file system does not count them */
	uint64		free_inodes;
} QdbVolumeSpace;

/* ---- disk_space.c ---- */

/* Can run in a thread. */
extern bool qdb_measure_volume(const char *path, QdbVolumeSpace *space);
extern bool qdb_lacks_inodes(const QdbVolumeSpace *space);

/* ---- volume_probe.c ---- */

typedef struct QdbVolumeProbe
{
	/* The request. */
	char		path[QDB_VOLUME_PATH_SIZE];
	char		root[QDB_VOLUME_PATH_SIZE]; /* of the databases' directories; empty: only measure */
	bool		is_data_directory;
	bool		thorough;		/* read many pages, and write one */
	uint32		seed;
	uint64		redo;			/* for the caller: of the last restartpoint before the probe */

	/* While the thread runs. */
	atomic_bool measured;		/* space and temporary_bytes are valid */
	atomic_bool progressed;		/* a call has succeeded; the caller may reset this */
	atomic_bool writing;
	atomic_bool done;			/* everything is valid, and the caller may free the probe */

	QdbVolumeSpace space;
	uint64		temporary_bytes;	/* in the data directory, if little is free */
	int			reads;
	int			errors;
	int			error;			/* the last errno */
	bool		write_failed;
	int64		read_us;		/* of the first read; 0 if there was none */
	int			ntablespaces;	/* -1 if unknown */
	Oid			tablespaces[QDB_MAX_TABLESPACES];
} QdbVolumeProbe;

/* Runs a copy of the request.  Returns it in malloc'd memory, or NULL if no thread could be started. */
extern QdbVolumeProbe *qdb_start_volume_probe(const QdbVolumeProbe *request);

#endif							/* QDB_BASE_DATADIR_VOLUME_H */
