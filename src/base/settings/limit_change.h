/*-------------------------------------------------------------------------
 *
 * limit_change.h
 *		Compare the limits of limits.c with the configuration, and record others in the WAL.
 *
 * Each array has QDB_NLIMITS elements.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_SETTINGS_LIMIT_CHANGE_H
#define QDB_BASE_SETTINGS_LIMIT_CHANGE_H

#include "base/base.h"

/* The control file in shared memory. */
extern struct ControlFileData *qdb_control_file(void);

/* The values that the files would give this member if its WAL required nothing.  Reads the files. */
extern void qdb_configured_limits(int32 *limits);

/* The values in the control file, which a standby needs at least. */
extern void qdb_recorded_limits(int32 *limits);

/* On the primary, tells the standbys that these values suffice from here on. */
extern void qdb_record_limits(const int32 *limits);

/* Where the last completed checkpoint began. */
extern XLogRecPtr qdb_completed_redo(void);

/* After a checkpoint: would the current sessions and prepared transactions fit?  why has QDB_REASON_SIZE bytes. */
extern bool qdb_usage_fits_limits(const int32 *limits, char *why);

#endif							/* QDB_BASE_SETTINGS_LIMIT_CHANGE_H */
