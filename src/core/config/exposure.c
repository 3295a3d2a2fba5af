/*-------------------------------------------------------------------------
 *
 * exposure.c
 *		Decide whether a tablespace's location is less protected than the data directory.
 *
 *-------------------------------------------------------------------------
 */
#include "core/config/exposure.h"

#include <stddef.h>

/* A directory that someone has prepared on a volume of its own is accepted, because a provider may encrypt that. */
const char *
qdb_why_exposed(const QdbStorage *location, const QdbStorage *data, uint64_t root_device)
{
	bool		on_root = location->device == root_device;

	if (location->encrypted)
		return NULL;
	if (data->encrypted && (!location->exists || on_root || location->device == data->device))
		return "is not encrypted, unlike the data directory";
	if (!location->exists && on_root && data->device != root_device)
		return "does not exist and would be on the root file system, unlike the data directory";
	return NULL;
}
