/*-------------------------------------------------------------------------
 *
 * small_files.c
 *		Verify fetched files that hold no relation.
 *
 * PostgreSQL checks these files only when it reads them, so a running server can have a damaged one for long.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "port/pg_crc32c.h"

#include "base/datadir/file.h"
#include "core/wire/frame.h"
#include "resync/small_files.h"
#include "server/server.h"

#define RELATION_MAP	"pg_filenode.map"
#define VERSION_FILE	"PG_VERSION"
#define MAPPING_SIZE	(2 * sizeof(Oid))

static bool
is_named(const char *path, const char *name)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL && strcmp(slash + 1, name) == 0;
}

static bool
has_crc_at(const uint8 *data, uint32 offset)
{
	uint32		crc = qdb_crc32c(0, data, offset);

	return memcmp(&crc, data + offset, sizeof(crc)) == 0;
}

/* A shutdown checkpoint names no active transaction, but prepared ones outlive it. */
QdbStatusCopy
qdb_final_statuses(const ControlFileData *control, const CheckPoint *checkpoint)
{
	QdbStatusCopy copy = {NULL, control->checkPointCopy.oldestXid, checkpoint->oldestActiveXid};

	if (!TransactionIdIsValid(copy.horizon))
		copy.horizon = control->max_prepared_xacts == 0 ? XidFromFullTransactionId(checkpoint->nextXid) : copy.oldest;
	if (TransactionIdPrecedes(copy.horizon, copy.oldest))
		copy.horizon = copy.oldest;
	return copy;
}

bool
qdb_is_needed_by_database(const char *path)
{
	return is_named(path, RELATION_MAP) || is_named(path, VERSION_FILE);
}

bool
qdb_has_needed_file(const char *path)
{
	uint8		bytes[BLCKSZ];
	ssize_t		length;

	if (!qdb_is_needed_by_database(path))
		return false;
	length = qdb_read_file(path, bytes, sizeof(bytes));
	return length < 0 ? errno != ENOENT : length > 0 && !qdb_small_file_is_damaged(path, bytes, length);
}

char *
qdb_other_needed_file(const char *path)
{
	return psprintf("%.*s/%s", (int) (strrchr(path, '/') - path), path,
					is_named(path, RELATION_MAP) ? VERSION_FILE : RELATION_MAP);
}

bool
qdb_small_file_is_damaged(const char *path, const uint8 *data, uint32 length)
{
	char		version[16];
	bool		is_map = is_named(path, RELATION_MAP);

	if (length == 0)
		return false;
	if (is_named(path, VERSION_FILE))
		return length != snprintf(version, sizeof(version), "%d\n", (int) (qdb_server_version() / 10000)) ||
			memcmp(data, version, length) != 0;
	if (!is_map && strncmp(path, "pg_twophase/", 12) != 0 && strcmp(path, "pg_logical/replorigin_checkpoint") != 0)
		return false;
	if (length <= sizeof(pg_crc32c))
		return true;
	length -= sizeof(pg_crc32c);

	/* The CRC of a map follows its last mapping, and may itself be followed by padding. */
	return !has_crc_at(data, is_map ? length - length % MAPPING_SIZE : length) || (is_map && length < MAPPING_SIZE);
}
