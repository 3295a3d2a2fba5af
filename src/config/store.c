/*-------------------------------------------------------------------------
 *
 * store.c
 *		Keep versions of the cluster's configuration in files.
 *
 * A file is named after its version and digest, so that two concurrent proposals
 * do not overwrite each other.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include <openssl/evp.h>

#include "base/datadir/file.h"
#include "base/datadir/listing.h"
#include "storage/fd.h"
#include "utils/builtins.h"

#define PREFIX		"config-"

QdbConfigVersion
qdb_version_of_config(const char *text)
{
	QdbConfigVersion version = {0};
	QdbConfigEntry header;

	if (!qdb_find_entry(text, QDB_HEADER_ENTRY, &header))
		return version;
	version.number = header.version;
	if (EVP_Digest(text, strlen(text), version.digest, NULL, EVP_sha256(), NULL) != 1)
		elog(ERROR, "could not compute a SHA-256 digest");
	return version;
}

static char *
path_of(const QdbConfigVersion *version)
{
	char		hex[2 * QDB_CONFIG_DIGEST_SIZE + 1] = "";

	(void) hex_encode((const void *) version->digest, sizeof(version->digest), hex);
	return psprintf(QDB_DIR "/" PREFIX "%llu-%s", (unsigned long long) version->number, hex);
}

bool
qdb_save_config(const char *text)
{
	QdbConfigVersion version = qdb_version_of_config(text);

	return qdb_write_file(path_of(&version), text, strlen(text));
}

char *
qdb_load_config(const QdbConfigVersion *version)
{
	char	   *text = qdb_read_whole_file(path_of(version), NULL);
	QdbConfigVersion found = qdb_version_of_config(text != NULL ? text : "");

	return qdb_same_config(&found, version) ? text : NULL;
}

void
qdb_prune_configs(const QdbConfigVersion *current)
{
	QdbListing	dir = {QDB_DIR, QDB_LOG_FAILURE};
	const char *kept = path_of(current);

	while (qdb_next_name(&dir))
	{
		if (strncmp(dir.name, PREFIX, strlen(PREFIX)) == 0 && strcmp(dir.path, kept) != 0 &&
			strtoull(dir.name + strlen(PREFIX), NULL, 10) <= current->number)
			qdb_discard_file(dir.path);
	}
}

/* durable_rename() would take four syncs. */
bool
qdb_rename_synced_file(const char *from, const char *to)
{
	char	   *directory = pstrdup(to);

	get_parent_directory(directory);
	if (rename(from, to) == 0)
		return fsync_fname_ext(directory, true, false, LOG) == 0;
	ereport(LOG, (errcode_for_file_access(),
				  errmsg("[cluster] could not rename file \"%s\" to \"%s\": %m", from, to)));
	return false;
}
