/*-------------------------------------------------------------------------
 *
 * test_includes.c
 *		Unit tests of the search for included files.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/config/includes.h"
#include "core/state/state.h"
#include "fixture.h"

typedef void (*Finder) (char *text, QdbIncludeVisitor visit, void *arg);

static char found[1024];

static void
note(const char *name, bool directory, void *arg)
{
	size_t		used = strlen(found);

	CHECK(name[0] != '\0');
	snprintf(found + used, sizeof(found) - used, directory ? "[%s]" : "<%s>", name);
}

/* Every prefix is tried too, in memory of its exact size, because a file can be half written. */
static bool
finds(Finder find, const char *text, const char *expected)
{
	for (size_t length = 0; length <= strlen(text); length++)
	{
		char	   *copy = strndup(text, length);

		found[0] = '\0';
		find(copy, note, NULL);
		free(copy);
	}
	return strcmp(found, expected) == 0;
}

static void
config_directives_are_found(void)
{
	Finder		find = qdb_find_config_includes;

	CHECK(finds(find, "include 'a'\ninclude_if_exists = 'b'\r\n\t include_dir='c' # d", "<a><b>[c]"));
	CHECK(finds(find, "INCLUDE'a'\nInclude_Dir conf.d#x\ninclude=b.conf\r\n", "<a>[conf.d]<b.conf>"));
	CHECK(finds(find, "include 'a b#''c\\'d\\\\e\\t\\1014\\q'", "<a b#'c'd\\e\tA4q>"));
}

static void
other_config_lines_are_ignored(void)
{
	Finder		find = qdb_find_config_includes;

	CHECK(finds(find, "#include 'a'\n # include 'b'\nincluded = 'c'\nx.include = 'd'\nx = 'include e'\n", ""));
	CHECK(finds(find, "include\ninclude ''\ninclude # 'a'\ninclude 'open\ninclude 'a\\\ninclude 'b'", "<b>"));
}

static void
auth_directives_are_found(void)
{
	Finder		find = qdb_find_auth_includes;

	CHECK(finds(find, "include a\r\ninclude_if_exists \"b #,\"\"c\"# x\n include_dir d#x", "<a><b #,\"c>[d]"));
	CHECK(finds(find, "include \\\n a\\\r\nb\n", "<ab>"));
	CHECK(finds(find, "host @dbs x,@admins,@\"a b\" all trust", "<dbs><admins><a b>"));
}

static void
other_auth_lines_are_ignored(void)
{
	Finder		find = qdb_find_auth_includes;

	CHECK(finds(find, "# include a\ninclude\ninclude \"\"\ninclude system_user role\n", ""));
	CHECK(finds(find, "host \"@quoted\" a@b,@ all trust # @comment \\\n@continued\n", ""));
}

static const Test tests[] = {
	TEST(config_directives_are_found),
	TEST(other_config_lines_are_ignored),
	TEST(auth_directives_are_found),
	TEST(other_auth_lines_are_ignored),
};

int
main(void)
{
	return run_tests(tests, (int) (sizeof(tests) / sizeof(tests[0])));
}
