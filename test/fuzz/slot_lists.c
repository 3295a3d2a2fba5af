/*-------------------------------------------------------------------------
 *
 * slot_lists.c
 *		The target for the list of replication slots, which needs the server's headers.
 *
 *-------------------------------------------------------------------------
 */
#include "slots/list_codec.h"

#include "fuzz.h"

/* Replay creates this file below pg_logical. */
static bool
stays_in_its_directory(const char *name)
{
	const char *slash = strchr(name, '/');

	return slash != NULL && name[0] != '/' && name[0] != '.' && slash[1] != '.' && strchr(slash + 1, '/') == NULL;
}

void
slot_lists(const uint8_t *data, size_t size)
{
	QdbSlotList list;
	StringInfoData again;

	if (qdb_slot_list_decode((const char *) data, size, &list))
	{
		for (int i = 0; i < list.nfiles; i++)
			REQUIRE(strlen(list.files[i].name) < QDB_SLOT_FILE_NAME && stays_in_its_directory(list.files[i].name));
		initStringInfo(&again);
		qdb_slot_list_encode(&list, &again);
		REQUIRE(again.len == size && memcmp(again.data, data, size) == 0);
	}
	free_allocated();
}

#ifdef REPLAY

static void
write_list(const char *dir, const char *name, const QdbSlotList *list)
{
	StringInfoData bytes;

	initStringInfo(&bytes);
	qdb_slot_list_encode(list, &bytes);
	seed(dir, "slot_lists", name, bytes.data, bytes.len);
	free_allocated();
}

void
write_slot_list_seeds(const char *dir)
{
	static ReplicationSlotPersistentData slot = {.name = {"orders"},.database = 5,.plugin = {"pgoutput"}};
	static NameData gone = {"old"};
	static QdbSlotFile files[] = {{"snapshots/0-3000028.snap", 4, "snap"}, {"mappings/map-5-4000-0_1-2-3", 3, "map"}};

	write_list(dir, "empty", &(QdbSlotList) {.cluster = 77});
	write_list(dir, "logical", &(QdbSlotList) {77, 1, &slot, 1, &gone, lengthof(files), files});
}
#endif
