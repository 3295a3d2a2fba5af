/*-------------------------------------------------------------------------
 *
 * list.c
 *		Encode, decode and store the list of user slots.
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

#define FORMAT			1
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

bool
qdb_is_own_slot(const char *name)
{
	return strcmp(name, QDB_MEMBERS_SLOT) == 0 || strcmp(name, QDB_CATALOG_SLOT) == 0 ||
		(QDB_HAS_CONFLICT_SLOT && strcmp(name, QDB_CONFLICT_SLOT) == 0);
}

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

static void
put_number(StringInfo out, uint32 number)
{
	appendBinaryStringInfo(out, (const char *) &number, sizeof(number));
}

void
qdb_slot_list_encode(const QdbSlotList *list, StringInfo out)
{
	put_number(out, FORMAT);
	put_number(out, sizeof(ReplicationSlotPersistentData));
	appendBinaryStringInfo(out, (const char *) &list->cluster, sizeof(list->cluster));
	put_number(out, list->nslots);
	put_number(out, list->ngone);
	put_number(out, list->nfiles);
	appendBinaryStringInfo(out, (const char *) list->slots, list->nslots * sizeof(list->slots[0]));
	appendBinaryStringInfo(out, (const char *) list->gone, list->ngone * sizeof(list->gone[0]));
	for (int i = 0; i < list->nfiles; i++)
	{
		appendBinaryStringInfo(out, list->files[i].name, QDB_SLOT_FILE_NAME);
		put_number(out, list->files[i].length);
		appendBinaryStringInfo(out, list->files[i].data, list->files[i].length);
	}
}

static void
get_bytes(QdbReader *r, void *to, Size length)
{
	const uint8 *bytes = qdb_get_bytes(r, length);

	if (bytes != NULL)
		memcpy(to, bytes, length);
}

static uint32
get_number(QdbReader *r)
{
	uint32		number = 0;

	get_bytes(r, &number, sizeof(number));
	return number;
}

/* Returns a copy, because the input may be unaligned. */
static void *
get_array(QdbReader *r, uint32 count, Size size)
{
	const uint8 *bytes = count <= LIST_MAX_BYTES / size ? qdb_get_bytes(r, count * size) : NULL;
	void	   *array;

	if (bytes == NULL)
	{
		r->failed = true;
		return NULL;
	}
	array = palloc(count * size + 1);
	memcpy(array, bytes, count * size);
	return array;
}

static bool
file_name_ok(const char *name)
{
	const char *rest = strncmp(name, "snapshots/", 10) == 0 ? name + 10 :
	strncmp(name, "mappings/", 9) == 0 ? name + 9 : "";

	return memchr(name, '\0', QDB_SLOT_FILE_NAME) != NULL && rest[0] != '\0' && rest[0] != '.' &&
		strspn(rest, "0123456789ABCDEFabcdefmnps_.-") == strlen(rest);
}

bool
qdb_slot_list_decode(const char *data, Size length, QdbSlotList *list)
{
	QdbReader	r = {.buf = (const uint8 *) data,.size = length};
	uint32		format = get_number(&r);
	uint32		slot_bytes = get_number(&r);
	uint32		nfiles;

	memset(list, 0, sizeof(*list));
	if (r.failed || format != FORMAT || slot_bytes != sizeof(ReplicationSlotPersistentData))
		return false;
	get_bytes(&r, &list->cluster, sizeof(list->cluster));
	list->nslots = get_number(&r);
	list->ngone = get_number(&r);
	nfiles = get_number(&r);
	list->slots = get_array(&r, list->nslots, sizeof(list->slots[0]));
	list->gone = get_array(&r, list->ngone, sizeof(list->gone[0]));
	if (r.failed || nfiles > length)
		return false;
	list->files = palloc0(nfiles * sizeof(QdbSlotFile) + 1);
	for (list->nfiles = 0; list->nfiles < (int) nfiles; list->nfiles++)
	{
		QdbSlotFile *file = &list->files[list->nfiles];
		const uint8 *name = qdb_get_bytes(&r, QDB_SLOT_FILE_NAME);

		if (name == NULL || !file_name_ok((const char *) name))
			return false;
		memcpy(file->name, name, QDB_SLOT_FILE_NAME);
		file->length = get_number(&r);
		file->data = unconstify(char *, (const char *) qdb_get_bytes(&r, file->length));
		if (r.failed)
			return false;
	}
	return qdb_reader_done(&r);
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
