/*-------------------------------------------------------------------------
 *
 * test_report.c
 *		Unit tests of what a bug report contains, and of the messages that a member keeps for it.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "core/report/text.h"
#include "fixture.h"

static char out[512];
static char buffer[QDB_REPORT_BYTES];
static QdbKeptReport kept;

static bool
becomes(const char *text, const char *expected)
{
	qdb_redact_text(text, out, sizeof(out));
	return strcmp(out, expected != NULL ? expected : text) == 0;
}

static bool
is_logged_as(const char *format, const char *message, const char *expected)
{
	return qdb_redact_message(format, message, out, sizeof(out)) && strcmp(out, expected) == 0;
}

static void
only_listed_settings_show_their_text(void)
{
	CHECK(strcmp(qdb_redact_setting("work_mem", false, "4096"), "4096") == 0);
	CHECK(strcmp(qdb_redact_setting("quantadb.region", true, "east"), "east") == 0);
	CHECK(strcmp(qdb_redact_setting("archive_command", true, "x"), QDB_REMOVED) == 0);
	CHECK(strcmp(qdb_redact_setting("quantadb.unknown", true, "x"), QDB_REMOVED) == 0);
	CHECK(strcmp(qdb_redact_setting("other.pin", false, "1234"), QDB_REMOVED) == 0);
	CHECK(strcmp(qdb_redact_setting("archive_command", true, NULL), "") == 0);
}

static void
a_text_ends_at_its_first_quotation(void)
{
	CHECK(becomes("", NULL));
	CHECK(becomes("node \"n *1\" lacks the members' WAL (0/1A), failover_timeout = 2s", NULL));
	CHECK(becomes("could not open \"pg_wal/0001\": Input/output error", NULL));
	CHECK(becomes("invalid value for parameter \"a\": \"b\" file \"secret\"",
				  "invalid value for parameter \"a\": [removed]"));
	CHECK(becomes("file \"cut off", "file [removed]"));
	CHECK(becomes("\"secret\"", "[removed]"));
	CHECK(becomes("Wert \xc2\xbbsecret\xc2\xab", "Wert [removed]"));
	CHECK(becomes("near 'secret'", "near [removed]"));
	CHECK(becomes("at https://secret/path", "at [removed]"));
	CHECK(becomes("at me:secret@host", "at [removed]"));
	CHECK(becomes("with password=secret", "with [removed]"));
	CHECK(becomes("Key (id)=(secret)", "Key [removed]"));
	CHECK(becomes("one\nSTATEMENT: secret", "[removed]"));
	CHECK(becomes("could not install the configuration: secret", "could not install the configuration: [removed]"));
}

static void
only_listed_events_show_their_reason(void)
{
	qdb_redact_event("seat", "it has the most WAL", out, sizeof(out));
	CHECK(strcmp(out, "it has the most WAL") == 0);
	qdb_redact_event("seat", "it has \"secret\"", out, sizeof(out));
	CHECK(strcmp(out, "it has [removed]") == 0);
	qdb_redact_event("of_a_later_release", "secret", out, sizeof(out));
	CHECK(strcmp(out, QDB_REMOVED) == 0);
}

static void
only_listed_messages_show_their_strings(void)
{
	CHECK(!qdb_redact_message("%s", "[failover] raised by a user", out, sizeof(out)));
	CHECK(!qdb_redact_message("[%s] %s", "[other] secret", out, sizeof(out)));
	CHECK(is_logged_as("[%s] Listening on port %d", "[http] Listening on port 1", "[http] Listening on port 1"));
	CHECK(is_logged_as("[failover] %s", "[failover] a reason", "[failover] a reason"));
	CHECK(is_logged_as("[http] %d in file \"%s\"", "[http] 1 in file \"a\"", "[http] 1 in file \"a\""));
	CHECK(is_logged_as("[router] ending: %s", "[router] ending: secret", "[router] ending: %s"));
	CHECK(is_logged_as("[router] ending: %.*s", "[router] ending: secret", "[router] ending: %.*s"));
}

static void
times_are_in_utc(void)
{
	CHECK(strcmp(qdb_write_utc(-1, out), "1970-01-01T00:00:00.000Z") == 0);
	CHECK(strcmp(qdb_write_utc(INT64_C(1709251199123456), out), "2024-02-29T23:59:59.123Z") == 0);
	CHECK(strcmp(qdb_write_utc(INT64_C(1798761600000000), out), "2027-01-01T00:00:00.000Z") == 0);
}

static void
a_line_is_printable_and_whole(void)
{
	QdbReportText text = {buffer, 8};

	qdb_report_line(&text, "a\n\xff");
	qdb_report_line(&text, "bcd");
	qdb_report_line(&text, "ef");
	qdb_report_line(&text, "%s", "");
	CHECK(strcmp(buffer, "a??\nef\n") == 0 && text.length == 7);
}

static void
the_newest_intact_messages_are_reported(void)
{
	QdbReportText text = {buffer, sizeof(buffer)};

	CHECK(qdb_last_kept_message(&kept) == 0);
	for (int number = 1; number <= QDB_KEPT_MESSAGES + 2; number++)
	{
		QdbKeptMessage *message = &kept.messages[(number - 1) % QDB_KEPT_MESSAGES];

		*message = (QdbKeptMessage) {.number = number};
		snprintf(message->text, sizeof(message->text), "<%d>", number);
		qdb_seal_message(message);
	}
	kept.messages[4].text[0] = 'X';
	strcpy(kept.state, "first\n\nlast\n");
	qdb_seal_kept_state(&kept);
	qdb_report_kept_state(&text, &kept);
	qdb_report_kept_messages(&text, &kept);
	CHECK(qdb_last_kept_message(&kept) == QDB_KEPT_MESSAGES + 2);
	CHECK(strstr(buffer, "first\n\nlast\n\n## Log\n1970-01-01T00:00:00.000Z  [0] <3>\n") != NULL);
	CHECK(strstr(buffer, "5>\n") > strstr(buffer, "<6>") && strstr(buffer, "<2>") == NULL);
	CHECK(strcmp(buffer + text.length - strlen("<1002>\n"), "<1002>\n") == 0);

	kept.state[0] = 'X';
	text.length = 0;
	qdb_report_kept_state(&text, &kept);
	CHECK(strstr(buffer, "damaged") != NULL && strstr(buffer, "last") == NULL);
}

static const Test tests[] = {
	TEST(only_listed_settings_show_their_text),
	TEST(a_text_ends_at_its_first_quotation),
	TEST(only_listed_events_show_their_reason),
	TEST(only_listed_messages_show_their_strings),
	TEST(times_are_in_utc),
	TEST(a_line_is_printable_and_whole),
	TEST(the_newest_intact_messages_are_reported),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
