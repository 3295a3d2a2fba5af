/*-------------------------------------------------------------------------
 *
 * test_refusal.c
 *		Refusals carry a code, and can be exchanged with 0.5.0, which knows none.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/wire/join.h"
#include "fixture.h"

static void
a_code_holds_whatever_the_words(void)
{
	QdbStreamRefusal stream = {.text = "could not read",.code = QDB_REFUSED_WAL_REMOVED};
	static QdbJoinResult join = {.why = "autres mots",.code = QDB_REFUSED_BAD_TOKEN};
	uint32_t	length = sizeof(bytes);

	CHECK(qdb_refusal_encode(&stream, bytes, &length) && qdb_refusal_decode(bytes, length, &stream));
	CHECK(qdb_refusal_code(stream.code, stream.text) == QDB_REFUSED_WAL_REMOVED);
	length = sizeof(bytes);
	CHECK(qdb_join_result_encode(&join, bytes, &length) && qdb_join_result_decode(bytes, length, &join));
	CHECK(qdb_refusal_code(join.code, join.why) == QDB_REFUSED_BAD_TOKEN);
}

static void
the_previous_release_can_decode_them(void)
{
	QdbStreamRefusal stream = {.retry = true,.text = "no"};
	static QdbJoinResult join = {.why = "no",.code = QDB_REFUSED_LOW_LIMIT};
	uint32_t	length = sizeof(bytes);
	QdbReader	reader = {.buf = bytes};
	char		text[QDB_PEM_MAX];

	CHECK(qdb_refusal_encode(&stream, bytes, &length));
	reader.size = length;
	CHECK(qdb_get_u8(&reader) == 1);
	qdb_get_string(&reader, text, sizeof(text));
	CHECK(qdb_reader_done(&reader));

	/* The member, the reason and two certificates. */
	length = sizeof(bytes);
	CHECK(qdb_join_result_encode(&join, bytes, &length));
	reader = (QdbReader) {.buf = bytes,.size = length};
	CHECK(qdb_get_u64(&reader) == 0);
	for (int i = 0; i < 3; i++)
		qdb_get_string(&reader, text, sizeof(text));
	CHECK(qdb_reader_done(&reader));
}

#define MEANS(text, code)	CHECK(qdb_refusal_code(QDB_REFUSED_NO_CODE, text) == QDB_REFUSED_##code)

static void
the_texts_of_the_previous_release_are_understood(void)
{
	MEANS("WAL segment 000000010000000000000003 has been removed; re-clone this node", WAL_REMOVED);
	MEANS("WAL after 0/3000000 is damaged on the sender, which is repairing it", WAL_DAMAGED);
	MEANS("could not read file \"base/5/16384\": Input/output error", DATA_DAMAGED);
	MEANS("the data is damaged on node \"n1\": quantadb verify has found that it differs", DATA_DAMAGED);
	MEANS("its max_connections is below the cluster's required value of 100", LOW_LIMIT);
	MEANS(qdb_result_text(QDB_TOO_MANY), CLUSTER_FULL);
	MEANS(qdb_result_text(QDB_BAD_TOKEN), BAD_TOKEN);
	MEANS("this node is not the primary", NO_CODE);
	MEANS("the worker has exited: could not open a socket", NO_CODE);
}

static const Test tests[] = {
	TEST(a_code_holds_whatever_the_words),
	TEST(the_previous_release_can_decode_them),
	TEST(the_texts_of_the_previous_release_are_understood),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
