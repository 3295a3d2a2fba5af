/*-------------------------------------------------------------------------
 *
 * list.c
 *		Search and store the list of user slots.
 *
 * Each list is self-contained: it has all slots, and the files that are needed to decode
 * from their positions.  A member never needs an earlier list.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/fd.h"

#include "base/base.h"
#include "base/datadir/file.h"
#include "core/wal/retain.h"
#include "server/slots.h"
#include "slots/list.h"

#define LOCAL_MARK		"quantadb replica"
#define LIST_MAX_BYTES	(512 * 1024 * 1024)
#define TEMPORARY		"pg_logical/quantadb.tmp"	/* one process writes at a
													 * time */

/* Header of the stored list. */
typedef struct FileHeader
{
	uint32		length;
	uint32		crc;			/* of the data after the header */
} FileHeader;

void
qdb_mark_local(ReplicationSlotPersistentData *data)
{
	strlcpy(NameStr(data->plugin), LOCAL_MARK, NAMEDATALEN);
}

bool
qdb_is_local(const ReplicationSlotPersistentData *data)
{
	return data->database == InvalidOid && strcmp(NameStr(data->plugin), LOCAL_MARK) == 0;
}

const ReplicationSlotPersistentData *
qdb_slot_in_list(const QdbSlotList *list, const char *name)
{
	for (int i = 0; i < list->nslots; i++)
	{
		if (strcmp(NameStr(list->slots[i].name), name) == 0)
			return &list->slots[i];
	}
	return NULL;
}

bool
qdb_slot_list_has_logical(const QdbSlotList *list)
{
	for (int i = 0; i < list->nslots; i++)
	{
		if (list->slots[i].database != InvalidOid)
			return true;
	}
	return false;
}

/* ---- files ---- */

static void
write_file(const char *path, const char *data, Size length, bool sync_name)
{
	if (!qdb_put_file(TEMPORARY, data, length, true, -1))
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not write file \"%s\": %m", TEMPORARY)));
	if (sync_name)
		(void) durable_rename(TEMPORARY, path, ERROR);
	else if (rename(TEMPORARY, path) != 0)
		ereport(ERROR, (errcode_for_file_access(), errmsg("could not rename file \"%s\" to \"%s\": %m", TEMPORARY, path)));
}

void
qdb_slot_file_write(const QdbSlotFile *file)
{
	char		path[MAXPGPATH];
	struct stat st;

	snprintf(path, sizeof(path), "pg_logical/%s", file->name);
	if (stat(path, &st) == 0 && st.st_size >= file->length)
		return;
	write_file(path, file->data, file->length, true);
}

void
qdb_slot_list_save(const char *data, Size length, bool sync_name)
{
	FileHeader	header = {.length = (uint32) length,.crc = qdb_crc32c(0, data, length)};
	char	   *contents = palloc(sizeof(header) + length);

	memcpy(contents, &header, sizeof(header));
	memcpy(contents + sizeof(header), data, length);
	write_file(QDB_SLOT_LIST, contents, sizeof(header) + length, sync_name);
	pfree(contents);
}

/* A joining server is not a member yet, and accepts the list of the member that it was copied from. */
static bool
is_of_this_cluster(const QdbSlotList *list)
{
	return qdb_shared == NULL || !qdb_shared->member ||
		list->cluster == qdb_cluster_hash(qdb_shared->identity.cluster_id);
}

bool
qdb_slot_list_load_any(const char *path, QdbSlotList *list)
{
	FileHeader	header;
	int			fd = OpenTransientFile(path, O_RDONLY | PG_BINARY);
	char	   *data;
	bool		ok;

	memset(list, 0, sizeof(*list));
	list->unknown = fd >= 0 || errno != ENOENT;
	if (fd < 0)
		return false;
	ok = read(fd, &header, sizeof(header)) == sizeof(header) && header.length <= LIST_MAX_BYTES;
	data = ok ? palloc(header.length + 1) : NULL;
	ok = ok && read(fd, data, header.length) == (ssize_t) header.length;
	CloseTransientFile(fd);
	if (!ok)
		return false;
	ok = qdb_crc32c(0, data, header.length) == header.crc && qdb_slot_list_decode(data, header.length, list);
	if (!ok)
		memset(list, 0, sizeof(*list));
	list->unknown = !ok;
	return ok;
}

bool
qdb_slot_list_load(const char *path, QdbSlotList *list)
{
	if (!qdb_slot_list_load_any(path, list))
		return false;
	if (is_of_this_cluster(list))
		return true;
	memset(list, 0, sizeof(*list));
	return false;
}
