/*-------------------------------------------------------------------------
 *
 * storage.c
 *		Find out on which device a directory is, and whether it is encrypted.
 *
 * This recognizes what quantadb-wait-for-storage does: fscrypt, and dm-crypt directly or below LVM.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "miscadmin.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "base/datadir/listing.h"
#include "core/config/exposure.h"
#include "failover/failover.h"

/* Is this block device, given by its directory in /sys, a dm-crypt device or built only on such? */
static bool
is_crypt_device(const char *device)
{
	char		path[MAXPGPATH];
	char		uuid[256] = "";
	QdbListing	slaves = {path, QDB_RETURN_FAILURE};
	int			below = 0;
	int			encrypted = 0;

	snprintf(path, sizeof(path), "%s/dm/uuid", device);
	if (qdb_read_file(path, uuid, sizeof(uuid) - 1) > 0 &&
		(strncmp(uuid, "CRYPT-LUKS", 10) == 0 || strncmp(uuid, "CRYPT-PLAIN-", 12) == 0))
		return true;
	snprintf(path, sizeof(path), "%s/slaves", device);
	while (qdb_next_name(&slaves))
	{
		below++;
		encrypted += is_crypt_device(slaves.path);
	}
	return qdb_end_listing(&slaves) && below > 0 && encrypted == below;
}

static QdbStorage
examine(const char *directory)
{
	QdbStorage	storage = {.exists = true};
	char		path[MAXPGPATH];
	struct statx st;

	strlcpy(path, directory, sizeof(path));
	while (statx(AT_FDCWD, path, 0, STATX_TYPE, &st) != 0)
	{
		storage.exists = false;
		if (strlen(path) <= 1)
			return storage;
		get_parent_directory(path);
	}
	storage.device = makedev(st.stx_dev_major, st.stx_dev_minor);
	snprintf(path, sizeof(path), "/sys/dev/block/%u:%u", st.stx_dev_major, st.stx_dev_minor);
	storage.encrypted = (st.stx_attributes & STATX_ATTR_ENCRYPTED) != 0 || is_crypt_device(path);
	return storage;
}

bool
qdb_data_is_encrypted(void)
{
	return examine(DataDir).encrypted;
}

const char *
qdb_why_location_is_exposed(const char *location)
{
	QdbStorage	wanted = examine(location);
	QdbStorage	data = examine(DataDir);

	return qdb_why_exposed(&wanted, &data, examine("/").device);
}
