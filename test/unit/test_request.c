/*
 * test_request.c
 *	Test where a client request ends, and what happens to it if its server is lost.
 */
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "core/router/replay.h"
#include "core/router/request.h"

#include "fixture.h"

static char forwarded[64];			/* to the client, by the last call of play() */

/* The script lists message types: the client's after '>', the server's after '<'.  '!' is a lost server. */
static QdbClientRequest
play(const char *script)
{
	QdbClientRequest request = {0};
	bool		client = true;
	int			n = 0;

	for (; *script != '\0'; script++)
	{
		if (*script == '<' || *script == '>')
			client = *script == '>';
		else if (*script == '!')
			qdb_request_rewind(&request);
		else if (client)
			qdb_request_add_message(&request, *script);
		else if (qdb_request_add_answer(&request, *script))
			forwarded[n++] = *script;
	}
	forwarded[n] = '\0';
	return request;
}

static QdbRequestAction
action_for(const char *script, QdbOutcome outcome)
{
	QdbClientRequest request = play(script);

	return qdb_request_action(&request, outcome, 'I', true);
}

static bool
awaits_nothing(const char *script)
{
	QdbClientRequest request = play(script);

	return qdb_request_awaits_nothing(&request);
}

static void
a_request_ends_where_the_server_sends_ready(void)
{
	CHECK(play("Q").closed && play("F").closed && play("PBDES").closed && play("S").closed);
	CHECK(!play("PBEH").closed);
	CHECK(awaits_nothing("PBEH<12DC") && awaits_nothing("PH<1!") && awaits_nothing("PDH<1tn!<1"));
	CHECK(!awaits_nothing("PBEH<12D") && !awaits_nothing("PBEH<12C>S") && !awaits_nothing("PBEH<12G") && !awaits_nothing("PH<1!<1>B"));
	CHECK(!play("Q<G>dd").closed && play("Q<G>dc").closed && play("Q<G>d<E").closed);
	CHECK(!play("PBES<12G>dSc").closed && play("PBES<12G>dcS").closed && play("PBES<12G>d<E>S").closed);
	CHECK(!play("PQ<E").closed && !play("P<E>Q").closed && play("PQ<E>S").closed && play("PQ<1E").closed);
}

static void
a_client_gets_no_message_twice(void)
{
	play("PDH<1tT>BES<!1tNT2DC");
	CHECK(strcmp(forwarded, "1tTN2DC") == 0);
	play("PDH<1!E");
	CHECK(strcmp(forwarded, "1E") == 0);
}

static void
only_a_request_without_commit_or_results_is_resent(void)
{
	CHECK(action_for("Q<TN", QDB_OUTCOME_NOTHING) == QDB_ACTION_RESEND);
	CHECK(action_for("Q<TD", QDB_OUTCOME_NOTHING) == QDB_ACTION_ROLLED_BACK);
	CHECK(action_for("Q<E", QDB_OUTCOME_NOTHING) == QDB_ACTION_FINISH);
	CHECK(action_for("PBH<12>E", QDB_OUTCOME_NOTHING) == QDB_ACTION_ROLLED_BACK);
	CHECK(action_for("PBEH<12", QDB_OUTCOME_NOTHING) == QDB_ACTION_RESEND);
	for (int facts = 0; facts < 32; facts++)
	{
		QdbClientRequest request = play("Q");

		request.too_long = facts & 1;
		request.cancelled = facts & 2;
		request.crashed = facts & 4;
		request.server_failures = facts & 8 ? 2 : 1;
		for (QdbOutcome outcome = QDB_OUTCOME_NOTHING; outcome <= QDB_OUTCOME_UNKNOWN; outcome++)
		{
			QdbRequestAction next = qdb_request_action(&request, outcome, 'I', !(facts & 16));

			CHECK((next == QDB_ACTION_RESEND) == (facts == 0 && outcome == QDB_OUTCOME_NOTHING));
			CHECK((next >= QDB_ACTION_RESULT_LOST) == (outcome != QDB_OUTCOME_NOTHING));
		}
	}
}

static void
two_signs_make_a_request_a_suspect(void)
{
	for (int signs = 0; signs < 8; signs++)
	{
		QdbClientRequest request = play("Q");
		QdbClientRequest answered = play("PH<1");
		bool		several = (signs & (signs - 1)) != 0;

		request.killed = answered.killed = signs & 1;
		request.ran_long = answered.ran_long = signs & 2;
		request.server_failures = answered.server_failures = signs & 4 ? 2 : 1;
		for (const char *status = "IT"; *status != '\0'; status++)
			CHECK(qdb_request_action(&request, QDB_OUTCOME_NOTHING, *status, true) ==
				  (several ? QDB_ACTION_SUSPECTED : signs == 4 ? QDB_ACTION_ROLLED_BACK : QDB_ACTION_RESEND));
		CHECK(qdb_request_action(&answered, QDB_OUTCOME_NOTHING, 'I', true) != QDB_ACTION_SUSPECTED);
		CHECK(qdb_request_action(&request, QDB_OUTCOME_UNANSWERED, 'I', true) == QDB_ACTION_RESULT_LOST);
	}
}

static void
success_needs_an_answer_to_every_request(void)
{
	CHECK(action_for("Q<!C", QDB_OUTCOME_COMMITTED) == QDB_ACTION_FINISH);
	CHECK(action_for("BEBES<!2C2C", QDB_OUTCOME_COMMITTED) == QDB_ACTION_FINISH);
	CHECK(action_for("BEBES<!2C", QDB_OUTCOME_COMMITTED) == QDB_ACTION_PARTLY_DONE);
	CHECK(action_for("BEQ<!2C", QDB_OUTCOME_COMMITTED) == QDB_ACTION_PARTLY_DONE);
}

static void
comments_are_not_statements(void)
{
	CHECK(!qdb_has_statement("") && !qdb_has_statement("; ;\r\n-- a; b") && !qdb_has_statement("/* a /* b */ c */;"));
	CHECK(qdb_opens_block("-- a\n Begin") && qdb_opens_block("START TRANSACTION") && !qdb_opens_block("DO 'BEGIN END'"));
	CHECK(qdb_has_statement("; -- a\nb") && qdb_has_statement("/* -- */b"));
}

static void
only_a_lone_commit_counts(void)
{
	static const char *const ends[] = {"COMMIT", "commit;", "/* a */ End Work ; -- b", "COMMIT TRANSACTION\n",
	"PREPARE TRANSACTION 'a;b';", "prepare transaction'a'"};
	static const char *const others[] = {"", "COMMITTED", "COMMIT AND CHAIN", "COMMIT WORK AND CHAIN", "ROLLBACK",
		"COMMIT PREPARED 'a'", "COMMIT; BEGIN", "COMMIT; work", "SELECT 1; COMMIT", "PREPARE transaction AS SELECT 1",
	"PREPARE TRANSACTION 'a'; BEGIN", "PREPARE TRANSACTION 'a", "PREPARE TRANSACTION 'a\\'--'; BEGIN", "END'"};

	for (size_t i = 0; i < sizeof(ends) / sizeof(*ends); i++)
		CHECK(qdb_only_commits(ends[i]));
	for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++)
		CHECK(!qdb_only_commits(others[i]));
}

static void
requests_have_the_limits_of_the_server(void)
{
	CHECK(qdb_client_message_fits('Q', 0x3fffffff) && !qdb_client_message_fits('Q', 0x40000000));
	CHECK(qdb_client_message_fits('H', 5) && !qdb_client_message_fits('H', 6));
	CHECK(qdb_client_message_fits('E', 10001) && !qdb_client_message_fits('E', 10002));
}

static void
the_high_byte_of_pins_is_omitted_if_zero(void)
{
	QdbNote		note = {.kind = QDB_NOTE_HOLDS,.holds = {QDB_PIN_SEED | QDB_PIN_LOCK, true}};
	QdbNote		read;
	uint8_t		bytes[512];
	uint32_t	length = sizeof(bytes);

	CHECK(qdb_note_encode(&note, bytes, &length) && length == 4);
	CHECK(qdb_note_decode(bytes, length, &read) && read.holds.pins == note.holds.pins);
	note.holds.pins = QDB_PIN_LOCK;
	CHECK(qdb_note_encode(&note, bytes, &length) && length == 3);
}

/* Release 0.5.0 reads these bytes, although they tell nothing. */
static void
constant_fields_stay_on_the_wire(void)
{
	const uint8_t signature[2 + QDB_RESULT_HASH_SIZE] = {0};
	QdbNote		note = {.kind = QDB_NOTE_HELLO,.hello.client_pid = 7};
	QdbNote		read;
	uint8_t		bytes[512];
	uint32_t	length = sizeof(bytes);

	CHECK(qdb_note_encode(&note, bytes, &length) && bytes[length - 21] == 1);
	CHECK(qdb_note_decode(bytes, length, &read) && read.hello.client_pid == 7);
	bytes[length - 21] = 0;
	CHECK(!qdb_note_decode(bytes, length, &read));

	note = (QdbNote) {.kind = QDB_NOTE_SIGNATURE,.signature = {signature, sizeof(signature)}};
	length = sizeof(bytes);
	CHECK(qdb_note_encode(&note, bytes, &length) && length == 1 + 2 + 4 + sizeof(signature));
	CHECK(qdb_note_decode(bytes, length, &read) && read.signature.length == sizeof(signature));
	note.signature.length--;
	CHECK(!qdb_note_encode(&note, bytes, &length));
}

static void
restore_without_replay_is_short(void)
{
	QdbNote		note = {.kind = QDB_NOTE_RESTORE,.restore.status = 'T'};
	QdbNote		read;
	uint8_t		bytes[64];
	uint32_t	length = sizeof(bytes);

	CHECK(qdb_note_encode(&note, bytes, &length) && length == 11);
	note.restore.nreplayed = 3;
	length = sizeof(bytes);
	CHECK(qdb_note_encode(&note, bytes, &length) && qdb_note_decode(bytes, length, &read) && read.restore.nreplayed == 3);
}

static void
a_replay_compares_what_the_client_or_the_router_relies_on(void)
{
	const uint8_t kinds[] = {QDB_NOTE_STATEMENT, QDB_NOTE_SIGNATURE, QDB_NOTE_SEEN};
	const QdbBytes empty = {NULL, 0};

	for (const char *type = "123CDEHINTVcdnst"; *type != '\0'; type++)
		CHECK(qdb_is_compared_in_replay(*type, empty));
	for (const char *type = "ASq"; *type != '\0'; type++)
		CHECK(!qdb_is_compared_in_replay(*type, empty));
	for (int i = 0; i < 3; i++)
		CHECK(qdb_is_compared_in_replay(QDB_NOTE, (QdbBytes) {&kinds[i], 1}) == (kinds[i] != QDB_NOTE_SEEN));
	CHECK(!qdb_is_compared_in_replay('N', (QdbBytes) {(const uint8_t *) "VLOG", 5}));
	CHECK(qdb_is_compared_error_field('C') && qdb_is_compared_error_field('D') && !qdb_is_compared_error_field('L'));
}

static const char *
statement_named_by(char type, const char *body, uint32_t length)
{
	const char *name;

	if (!qdb_names_statement(type, (QdbBytes) {(const uint8_t *) body, length}, &name))
		return "none";
	return name != NULL ? name : "unknown";
}

static void
a_message_names_its_statement(void)
{
	CHECK(strcmp(statement_named_by('P', "a\0SELECT", 9), "a") == 0);
	CHECK(strcmp(statement_named_by('B', "portal\0b", 9), "b") == 0);
	CHECK(strcmp(statement_named_by('B', "portal\0b", 8), "unknown") == 0);
	CHECK(strcmp(statement_named_by('D', "Sc", 3), "c") == 0);
	CHECK(strcmp(statement_named_by('C', "S", 2), "") == 0);
	CHECK(strcmp(statement_named_by('Q', "EXECUTE d", 10), "") == 0);
	CHECK(strcmp(statement_named_by('C', "Pc", 3), "none") == 0);
	CHECK(strcmp(statement_named_by('C', "", 1), "none") == 0);
	CHECK(strcmp(statement_named_by('E', "c", 2), "none") == 0);
}

static void
the_rest_of_a_copy_starts_no_work(void)
{
	for (const char *type = "dcfHSX"; *type != '\0'; type++)
		CHECK(!qdb_starts_work(*type));
	for (const char *type = "QFPBE"; *type != '\0'; type++)
		CHECK(qdb_starts_work(*type));
}

/* The note has a kind byte, a sized summary, the start time and the sized values, and nothing more. */
static void
the_last_fields_of_a_transcript_note_count_as_values(void)
{
	const uint8_t values[2 * QDB_GENERATED_SIZE] = {7};
	QdbNote		note = {.kind = QDB_NOTE_TRANSCRIPT,.transcript = {.values = {values, sizeof(values)}}};
	QdbNote		read;
	uint8_t		bytes[256];
	uint32_t	length = sizeof(bytes);

	CHECK(qdb_note_encode(&note, bytes, &length) && length == 17 + sizeof(values));
	CHECK(qdb_note_decode(bytes, length, &read) && read.transcript.kind == QDB_REPLAY_NONE);
	note.transcript.kind = QDB_REPLAY_WRITES;
	note.transcript.epoch = 5;
	note.transcript.xid = 900;
	length = sizeof(bytes);
	CHECK(qdb_note_encode(&note, bytes, &length) && bytes[13] == length - 17 && bytes[13] / QDB_GENERATED_SIZE == 2);
	CHECK(qdb_note_decode(bytes, length, &read) && read.transcript.kind == QDB_REPLAY_WRITES && read.transcript.epoch == 5);
	CHECK(read.transcript.xid == 900 && read.transcript.values.length == sizeof(values) && read.transcript.values.data[0] == 7);
	bytes[13]--;
	CHECK(!qdb_note_decode(bytes, length - 1, &read));
}

static void
a_replay_skips_only_primaries_that_never_accepted_writes(void)
{
	static QdbState state = {.ngrants = 4,.grants = {{.epoch = 2,.opened = true}, {.epoch = 3,.opened = true}, {.epoch = 5}, {.epoch = 6,.opened = true}}};

	CHECK(qdb_epochs_adjoin(&state, 2, 3) && qdb_epochs_adjoin(&state, 3, 6) && qdb_epochs_adjoin(&state, 6, 6));
	CHECK(!qdb_epochs_adjoin(&state, 2, 6) && !qdb_epochs_adjoin(&state, 1, 2) && !qdb_epochs_adjoin(&state, 6, 3));
}

static void
a_writer_does_not_overtake_a_reader(void)
{
	CHECK(!qdb_overtakes(QDB_REPLAY_NONE, QDB_REPLAY_READS) && !qdb_overtakes(QDB_REPLAY_NONE, QDB_REPLAY_WRITES));
	CHECK(!qdb_overtakes(QDB_REPLAY_WRITES, QDB_REPLAY_READS) && qdb_overtakes(QDB_REPLAY_WRITES, QDB_REPLAY_WRITES));
	CHECK(qdb_overtakes(QDB_REPLAY_READS, QDB_REPLAY_READS) && qdb_overtakes(QDB_REPLAY_READS, QDB_REPLAY_WRITES));
}

static const Test tests[] = {
	TEST(a_request_ends_where_the_server_sends_ready),
	TEST(a_client_gets_no_message_twice),
	TEST(only_a_request_without_commit_or_results_is_resent),
	TEST(two_signs_make_a_request_a_suspect),
	TEST(success_needs_an_answer_to_every_request),
	TEST(comments_are_not_statements),
	TEST(only_a_lone_commit_counts),
	TEST(requests_have_the_limits_of_the_server),
	TEST(the_high_byte_of_pins_is_omitted_if_zero),
	TEST(constant_fields_stay_on_the_wire),
	TEST(restore_without_replay_is_short),
	TEST(a_replay_compares_what_the_client_or_the_router_relies_on),
	TEST(a_message_names_its_statement),
	TEST(the_rest_of_a_copy_starts_no_work),
	TEST(the_last_fields_of_a_transcript_note_count_as_values),
	TEST(a_replay_skips_only_primaries_that_never_accepted_writes),
	TEST(a_writer_does_not_overtake_a_reader),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
