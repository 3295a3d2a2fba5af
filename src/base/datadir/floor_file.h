/*-------------------------------------------------------------------------
 *
 * floor_file.h
 *		The format and the creation of the file that floor.c describes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_DATADIR_FLOOR_FILE_H
#define QDB_BASE_DATADIR_FLOOR_FILE_H

#include "base/datadir/durable_file.h"
#include "core/wal/mark.h"

#define QDB_FLOOR_FILE		QDB_DIR "/floor"
#define QDB_FLOOR_LOST_FILE	QDB_FLOOR_FILE ".lost"

/* Returns the number of valid slots.  Sets *error to the errno of a read that failed, or 0. */
extern int	qdb_read_floor_slots(int fd, uint32 owner, QdbWalMark *floor, int *error);
extern bool qdb_write_floor_slot(int fd, int number, uint32 owner, QdbWalMark mark);

/* Before an identity is stored: gives an empty floor to a member that has never had one.  Logs a failure. */
extern void qdb_begin_floor(void);

/* In the postmaster, when the WAL is replaced.  Durable.  Logs a failure. */
extern bool qdb_reset_floor(void);

#endif							/* QDB_BASE_DATADIR_FLOOR_FILE_H */
