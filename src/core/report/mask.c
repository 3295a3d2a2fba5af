/*-------------------------------------------------------------------------
 *
 * mask.c
 *		Overwrite the secrets in a text that goes to the server log.
 *
 * A token is recognized by its prefix.  The webhooks' URLs and secret are any text, and are recognized by the call that
 * sets them.  A statement is often logged because it is malformed, so nothing here relies on its syntax being right.
 *
 *-------------------------------------------------------------------------
 */
#include "core/report/mask.h"

#include <string.h>

#include "core/state/token_text.h"

#define MASK		'*'
#define ID_DIGITS	16
#define SETTER		"quantadb_set"
#define SETTINGS	"webhook"
#define SPACES		" \t\r\n"
#define LOWER_CASE	"abcdefghijklmnopqrstuvwxyz_"
#define NAME		LOWER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static char
to_upper(char c)
{
	return c >= 'a' && c <= 'z' ? (char) (c - 'a' + 'A') : c;
}

static bool
is_one_of(char c, const char *set)
{
	return c != '\0' && strchr(set, c) != NULL;
}

/* Returns the first occurrence in any case, or NULL. */
static char *
find(const char *text, const char *word)
{
	const char	initials[] = {word[0], to_upper(word[0]), '\0'};

	for (text = strpbrk(text, initials); text != NULL; text = strpbrk(text + 1, initials))
	{
		size_t		same = 0;

		while (word[same] != '\0' && to_upper(text[same]) == to_upper(word[same]))
			same++;
		if (word[same] == '\0')
			return (char *) text;
	}
	return NULL;
}

bool
qdb_may_have_secrets(const char *text)
{
	return find(text, "qdb") != NULL || find(text, SETTER) != NULL;
}

/* A token that was pasted can contain line breaks, and is accepted with them. */
static bool
mask_tokens(char *text, const char *prefix)
{
	bool		masked = false;

	while ((text = find(text, prefix)) != NULL)
	{
		int			digits = 0;

		for (text += strlen(prefix); digits < ID_DIGITS + 2 * QDB_SECRET_SIZE; text++)
		{
			bool		is_digit = is_one_of(*text, "0123456789abcdefABCDEF");

			if (!is_digit && !is_one_of(*text, "." SPACES) && (unsigned char) *text < 0x80)
				break;
			if (is_digit && ++digits > ID_DIGITS)
			{
				*text = MASK;
				masked = true;
			}
		}
	}
	return masked;
}

/* Returns the end of the quoted string that begins here, or of the text.  A backslash is taken for an escape. */
static char *
skip_string(char *text)
{
	for (text++; *text != '\0' && *text != '\''; text++)
		text += text[0] == '\\' && text[1] != '\0';
	return text + (*text != '\0');
}

/* The same for a string in dollar quotes.  Only the dollar sign is skipped if no such string begins here. */
static char *
skip_dollar_string(char *text)
{
	size_t		length = 1 + strspn(text + 1, NAME);

	if (text[length++] != '$')
		return text + 1;
	for (char *end = text + length; (end = strchr(end, '$')) != NULL; end++)
	{
		if (strncmp(end, text, length) == 0)
			return end + length;
	}
	return text + strlen(text);
}

/* Returns the parenthesis that ends the arguments, or the end of the text. */
static char *
find_end_of_call(char *text)
{
	int			depth = 0;

	while (*text != '\0' && !(*text == ')' && --depth <= 0))
	{
		depth += *text == '(';
		text = *text == '\'' ? skip_string(text) : *text == '$' ? skip_dollar_string(text) : text + 1;
	}
	return text;
}

static bool
mask_calls(char *text)
{
	bool		masked = false;
	char	   *name = text;

	while ((text = find(text, SETTER)) != NULL)
	{
		char	   *start = text + strlen(SETTER);

		if (name < start && (name = find(start, SETTINGS)) == NULL)
			break;
		text = start += strspn(start, "\"" SPACES);
		if (*start != '(')
			continue;
		text = find_end_of_call(start);
		if (name >= text)
			continue;

		/* The name stays if it comes first, so that the log shows what was changed. */
		start++;
		if (name == start + strspn(start, "'" SPACES))
			start = name + strspn(name, LOWER_CASE);
		start += *start == '\'';
		memset(start, MASK, (size_t) (text - start));
		masked = true;
	}
	return masked;
}

bool
qdb_mask_secrets(char *text)
{
	static const char *const prefixes[] = {"qdbjoin.", "qdbapi.", QDB_LINK_TOKEN_PREFIX};
	bool		masked = mask_calls(text);

	for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
		masked |= mask_tokens(text, prefixes[i]);
	return masked;
}

/* Other names begin in the same way, such as that of the view quantadb_settings. */
static bool
calls_setter(const char *text)
{
	while ((text = find(text, SETTER)) != NULL)
	{
		text += strlen(SETTER);
		if (!is_one_of(*text, NAME))
			return true;
	}
	return false;
}

bool
qdb_sets_webhooks(const char *statement, const char *parameters)
{
	return calls_setter(statement) &&
		(find(statement, SETTINGS) != NULL || (parameters != NULL && find(parameters, SETTINGS) != NULL));
}

void
qdb_mask_parameters(char *text)
{
	while ((text = strstr(text, " = '")) != NULL)
	{
		/* A quote within the value is doubled. */
		for (text += strlen(" = '"); *text != '\0' && (text[0] != '\'' || text[1] == '\''); text++)
		{
			if (*text == '\'')
				*text++ = MASK;
			*text = MASK;
		}
	}
}

void
qdb_mask_quotation(char *message)
{
	/* Some translations have other quotation marks, but the string in the statement has its own. */
	char	   *start = strpbrk(message, "\"'");

	if (start != NULL)
		memset(start + 1, MASK, strlen(start + 1));
}
