/*-------------------------------------------------------------------------
 *
 * test_slot_list.c
 *		Unit tests for the encoding of the list of replication slots.
 *
 *-------------------------------------------------------------------------
 */
#include "slots/list_codec.h"

#include "core/state/state.h"
#include "fixture.h"

/* The offsets of the numbers in the header. */
enum
{
	FORMAT_AT = 0,
	SLOT_SIZE_AT = 4,
	NSLOTS_AT = 16,
	NGONE_AT = 20,
	NFILES_AT = 24
};

static ReplicationSlotPersistentData slots[] = {
	{.name = {"orders"},.database = 5,.restart_lsn = 0x3000028,.confirmed_flush = 0x3000100,.plugin = {"pgoutput"}},
	{.name = {"archive"},.restart_lsn = 0x2000000}
};
static NameData gone = {"old"};

static StringInfoData
encode_with(QdbSlotFile file)
{
	QdbSlotList list = {.cluster = 77,.nslots = 2,.slots = slots,.ngone = 1,.gone = &gone,.nfiles = 1,.files = &file};
	StringInfoData bytes;

	initStringInfo(&bytes);
	qdb_slot_list_encode(&list, &bytes);
	return bytes;
}

static StringInfoData
encode_example(void)
{
	return encode_with((QdbSlotFile) {"snapshots/0-3000028.snap", 4, "snap"});
}

/* The copy has no spare bytes, so that the sanitizer sees a read past its end. */
static bool
is_accepted(const char *data, int length)
{
	QdbSlotList list;

	return qdb_slot_list_decode(memcpy(palloc(length), data, length), length, &list);
}

static void
a_list_is_decoded_at_any_alignment(void)
{
	StringInfoData bytes = encode_example();
	char	   *unaligned = memcpy((char *) palloc(bytes.len + 1) + 1, bytes.data, bytes.len);
	QdbSlotList list;

	CHECK(qdb_slot_list_decode(unaligned, bytes.len, &list));
	CHECK(list.cluster == 77 && list.nslots == 2 && list.ngone == 1 && list.nfiles == 1 && !list.unknown);
	CHECK(list.slots[0].confirmed_flush == 0x3000100 && memcmp(list.slots, slots, sizeof(slots)) == 0);
	CHECK(strcmp(NameStr(list.gone[0]), "old") == 0);
	CHECK(strcmp(list.files[0].name, "snapshots/0-3000028.snap") == 0);
	CHECK(list.files[0].length == 4 && memcmp(list.files[0].data, "snap", 4) == 0);
}

static void
an_empty_list_is_valid(void)
{
	QdbSlotList list = {.cluster = 77};
	StringInfoData bytes;

	initStringInfo(&bytes);
	qdb_slot_list_encode(&list, &bytes);
	memset(&list, 0xff, sizeof(list));
	CHECK(qdb_slot_list_decode(bytes.data, bytes.len, &list));
	CHECK(list.cluster == 77 && list.nslots == 0 && list.ngone == 0 && list.nfiles == 0 && !list.unknown);
}

static void
a_list_of_another_length_is_refused(void)
{
	StringInfoData bytes = encode_example();

	for (int length = 0; length <= bytes.len + 1; length++)
		CHECK(is_accepted(bytes.data, length) == (length == bytes.len));
}

static void
a_list_with_a_wrong_number_is_refused(void)
{
	static const uint32 wrong[] = {0, 3, 1 << 26, PG_INT32_MAX, PG_UINT32_MAX};
	const int	file_length_at = encode_example().len - strlen("snap") - sizeof(uint32);
	const int	offsets[] = {FORMAT_AT, SLOT_SIZE_AT, NSLOTS_AT, NGONE_AT, NFILES_AT, file_length_at};

	for (int i = 0; i < lengthof(offsets); i++)
	{
		for (int k = 0; k < lengthof(wrong); k++)
		{
			StringInfoData bytes = encode_example();

			memcpy(bytes.data + offsets[i], &wrong[k], sizeof(uint32));
			CHECK(!is_accepted(bytes.data, bytes.len));
		}
	}
}

static bool
accepts_name(const char *name)
{
	QdbSlotFile file = {.data = ""};
	StringInfoData bytes;

	memcpy(file.name, name, strnlen(name, sizeof(file.name)));
	bytes = encode_with(file);
	return is_accepted(bytes.data, bytes.len);
}

static void
a_list_names_only_snapshots_and_mappings(void)
{
	static const char *const refused[] = {
		"", "snapshots/", "snapshots/..", "snapshots/a/b", "mappings/../a", "/snapshots/a", "replorigin_checkpoint"
	};

	CHECK(accepts_name("mappings/map-5-4000-0_3000028-2e6-2e7"));
	for (int i = 0; i < lengthof(refused); i++)
		CHECK(!accepts_name(refused[i]));
	CHECK(accepts_name(psprintf("mappings/%070d", 0)));
	CHECK(!accepts_name(psprintf("mappings/%071d", 0)));
}

static const Test tests[] = {
	TEST(a_list_is_decoded_at_any_alignment),
	TEST(an_empty_list_is_valid),
	TEST(a_list_of_another_length_is_refused),
	TEST(a_list_with_a_wrong_number_is_refused),
	TEST(a_list_names_only_snapshots_and_mappings),
};

int
main(void)
{
	return run_tests(tests, (int) lengthof(tests));
}
