/*-------------------------------------------------------------------------
 *
 * exposure.h
 *		Decide whether a tablespace's location is less protected than the data directory.
 *
 * A standby cannot see the primary's storage.  But the tablespace's rows also pass through its own WAL, so the data
 * directory shows the protection that the owner wants on this machine, and is a place that has it.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_CONFIG_EXPOSURE_H
#define QDB_CORE_CONFIG_EXPOSURE_H

#include <stdbool.h>
#include <stdint.h>

/* For a directory that does not exist, the other fields describe the one in which it would be created. */
typedef struct QdbStorage
{
	bool		exists;
	bool		encrypted;		/* in a way that can be recognized */
	uint64_t	device;
} QdbStorage;

/* Returns NULL, or what is wrong with the location, as the rest of a sentence. */
extern const char *qdb_why_exposed(const QdbStorage *location, const QdbStorage *data, uint64_t root_device);

#endif							/* QDB_CORE_CONFIG_EXPOSURE_H */
