/*-------------------------------------------------------------------------
 *
 * list_codec.c
 *		Encode and decode the list of user slots.  This needs the server's structs, but no running server.
 *
 *-------------------------------------------------------------------------
 */
#include "slots/list_codec.h"

#include "core/wire/frame.h"

#define FORMAT			1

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
	const uint8 *bytes = count <= r->size / size ? qdb_get_bytes(r, count * size) : NULL;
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
