/*-------------------------------------------------------------------------
 *
 * includes.c
 *		Find the files and directories that a configuration file refers to.
 *
 *-------------------------------------------------------------------------
 */
#include "core/config/includes.h"

#include <string.h>

#define BLANKS		" \t\r"

/* Terminates the line at *rest and advances *rest.  Returns NULL after the last line. */
static char *
next_line(char **rest)
{
	char	   *line = *rest;

	if (line != NULL && (*rest = strchr(line, '\n')) != NULL)
		*(*rest)++ = '\0';
	return line;
}

/* Ignores case.  "word" is in lower case. */
static bool
is_word(const char *text, size_t length, const char *word)
{
	if (length != strlen(word))
		return false;
	for (size_t i = 0; i < length; i++)
	{
		if ((text[i] >= 'A' && text[i] <= 'Z' ? text[i] - 'A' + 'a' : text[i]) != word[i])
			return false;
	}
	return true;
}

static bool
is_directive(const char *text, size_t length, bool *directory)
{
	*directory = is_word(text, length, "include_dir");
	return *directory || is_word(text, length, "include") || is_word(text, length, "include_if_exists");
}

/* Decodes the escape sequence that follows a backslash, and advances *in. */
static char
unescape(char **in)
{
	static const char letters[] = "bfnrt";
	const char *letter = strchr(letters, **in);
	int			code = 0;

	if (**in < '0' || **in > '7')
	{
		char		c = *(*in)++;

		return letter != NULL ? "\b\f\n\r\t"[letter - letters] : c;
	}
	for (int i = 0; i < 3 && **in >= '0' && **in <= '7'; i++)
		code = code * 8 + *(*in)++ - '0';
	return (char) code;
}

/* Decodes the value of a parameter in place.  An unterminated string becomes empty. */
static void
decode_value(char *value)
{
	char	   *in = value + 1;
	char	   *out = value;

	if (value[0] != '\'')
	{
		value[strcspn(value, BLANKS "#")] = '\0';
		return;
	}
	while (*in != '\0' && (*in != '\'' || in[1] == '\''))
	{
		char		c = *in++;

		if (c == '\'')
			in++;
		else if (c == '\\' && *in != '\0')
			c = unescape(&in);
		*out++ = c;
	}
	*(*in == '\'' ? out : value) = '\0';
}

void
qdb_find_config_includes(char *text, QdbIncludeVisitor visit, void *arg)
{
	char	   *line;

	while ((line = next_line(&text)) != NULL)
	{
		char	   *name = line + strspn(line, BLANKS);
		size_t		length = strcspn(name, BLANKS "='#");
		char	   *value = name + length;
		bool		directory;

		if (!is_directive(name, length, &directory))
			continue;
		value += strspn(value, BLANKS "=");
		decode_value(value);
		if (value[0] != '\0')
			visit(value, directory, arg);
	}
}

static void
join_continued_lines(char *text)
{
	char	   *out = text;

	while (*text != '\0')
	{
		if (text[0] == '\\' && text[1] == '\n')
			text += 2;
		else if (text[0] == '\\' && text[1] == '\r' && text[2] == '\n')
			text += 3;
		else
			*out++ = *text++;
	}
	*out = '\0';
}

/*
 * Decodes the next token of a line in place, and advances *rest.  Returns NULL
 * at the end of the line.  *quoted tells whether it began with a quote.
 */
static char *
next_token(char **rest, bool *quoted)
{
	char	   *token = *rest + strspn(*rest, BLANKS ",");
	char	   *in = token;
	char	   *out = token;
	bool		inside = false;

	if (*token == '\0' || *token == '#')
		return NULL;
	*quoted = *token == '"';
	for (; *in != '\0' && (inside || strchr(BLANKS ",#", *in) == NULL); in++)
	{
		if (*in != '"')
			*out++ = *in;
		else if (inside && in[1] == '"')
			*out++ = *in++;
		else
			inside = !inside;
	}
	*rest = *in == '\0' || *in == '#' ? out : in + 1;
	*out = '\0';
	return token;
}

void
qdb_find_auth_includes(char *text, QdbIncludeVisitor visit, void *arg)
{
	char	   *line;

	join_continued_lines(text);
	while ((line = next_line(&text)) != NULL)
	{
		const char *first[2] = {NULL, NULL};
		const char *token;
		int			count = 0;
		bool		quoted;
		bool		directory;

		for (; (token = next_token(&line, &quoted)) != NULL; count++)
		{
			if (count < 2)
				first[count] = token;
			if (!quoted && token[0] == '@' && token[1] != '\0')
				visit(token + 1, false, arg);
		}
		if (count == 2 && first[1][0] != '\0' && is_directive(first[0], strlen(first[0]), &directory))
			visit(first[1], directory, arg);
	}
}
