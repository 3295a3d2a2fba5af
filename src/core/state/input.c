/*-------------------------------------------------------------------------
 *
 * input.c
 *		Parse words, host names, addresses and tokens from user input.
 *
 */
#include "core/state/input.h"

#include <stdio.h>
#include <string.h>

#define LETTERS		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS		"0123456789"
#define HEX_DIGITS	DIGITS "abcdefABCDEF"
#define NAME_BYTES	LETTERS DIGITS ".-_"

/* Byte length of the first character if it is white space, otherwise 0. */
static size_t
space_at(const char *text)
{
	static const char *const invisible[] = {
		"\xc2\xa0",				/* non-breaking space */
		"\xe2\x80\x8b",			/* zero-width space */
		"\xef\xbb\xbf",			/* byte-order mark */
	};

	if (*text == '\0')
		return 0;
	if (strchr(" \t\r\n\v\f", *text) != NULL)
		return 1;
	for (size_t i = 0; i < sizeof(invisible) / sizeof(invisible[0]); i++)
		if (strncmp(text, invisible[i], strlen(invisible[i])) == 0)
			return strlen(invisible[i]);
	return 0;
}

const char *
qdb_trim(const char *text, size_t *length)
{
	const char *end;
	size_t		n;

	while ((n = space_at(text)) > 0)
		text += n;
	end = text;
	for (const char *p = text; *p != '\0';)
	{
		n = space_at(p);
		p += n > 0 ? n : 1;
		if (n == 0)
			end = p;
	}
	*length = (size_t) (end - text);
	return text;
}

bool
qdb_read_word(const char *text, char *word, size_t size)
{
	size_t		length;

	text = qdb_trim(text, &length);
	if (length >= size)
		return false;
	memcpy(word, text, length);
	word[length] = '\0';
	return true;
}

static char
lower(char c)
{
	return c >= 'A' && c <= 'Z' ? (char) (c - 'A' + 'a') : c;
}

bool
qdb_same_word(const char *a, const char *b)
{
	for (; lower(*a) == lower(*b); a++, b++)
		if (*a == '\0')
			return true;
	return false;
}

const QdbMember *
qdb_member_typed(const QdbState *state, const char *name)
{
	char		word[QDB_NAME_SIZE];
	char		kept[QDB_NAME_SIZE];
	const QdbMember *member = qdb_member_by_name(state, name);
	int			n = 0;

	if (member != NULL || !qdb_read_word(name, word, sizeof(word)))
		return member;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		/*
		 * A member that joined under an earlier version may have spaces
		 * around its name.
		 */
		if (!qdb_read_word(state->members[i].name, kept, sizeof(kept)) || !qdb_same_word(kept, word))
			continue;
		if (strcmp(kept, word) == 0)
			return &state->members[i];
		member = &state->members[i];
		n++;
	}
	return n == 1 ? member : NULL;
}

static bool
refuse(char *why, const char *text)
{
	snprintf(why, QDB_REASON_SIZE, "%s", text);
	return false;
}

/* Number of IPv6 groups in this part: 1 for hex digits, 2 for a final dotted quad, -1 if invalid. */
static int
count_group(const char *group, size_t length, bool last)
{
	if (last && memchr(group, '.', length) != NULL)
		return strspn(group, DIGITS ".") == length ? 2 : -1;
	return length <= 4 && strspn(group, HEX_DIGITS) >= length ? 1 : -1;
}

/*
 * Does this look like an IPv6 address, with an optional zone such as "%eth0"?
 * getaddrinfo() does the final check.
 */
static bool
is_ipv6(const char *text)
{
	size_t		length = strcspn(text, "%");
	const char *gap = strstr(text, "::");
	size_t		groups = 0;

	if (text[length] == '%' && (text[length + 1] == '\0' || text[length + 1 + strspn(text + length + 1, NAME_BYTES)] != '\0'))
		return false;
	if (gap != NULL && strstr(gap + 1, "::") != NULL)
		return false;
	for (size_t at = 0; at <= length;)
	{
		size_t		n = strcspn(text + at, ":%");

		/* An empty group is allowed only next to the "::". */
		bool		beside_gap = gap != NULL && (text + at == gap || text + at == gap + 1 || text + at == gap + 2);
		int			counts = n == 0 ? 0 : count_group(text + at, n, at + n == length);

		if (counts < 0 || (n == 0 && !beside_gap))
			return false;
		groups += (size_t) counts;
		at += n + 1;
	}
	return gap != NULL ? groups < 8 : groups == 8;
}

/* Parse a port number from 1 to 65535.  Returns 0 if it is invalid. */
static uint16_t
read_port(const char *text)
{
	uint32_t	port = 0;

	if (*text == '\0' || strlen(text) > 5 || strspn(text, DIGITS) != strlen(text))
		return 0;
	for (; *text != '\0'; text++)
		port = port * 10 + (uint32_t) (*text - '0');
	return port <= UINT16_MAX ? (uint16_t) port : 0;
}

/* Is this a host name, or an IPv4 or IPv6 address, without a port? */
static bool
is_host(const char *host)
{
	const char *p = host;

	/* /etc/hosts may contain non-ASCII names. */
	while (*p != '\0' && (strchr(NAME_BYTES, *p) != NULL || (*p & 0x80) != 0))
		p++;
	return (p != host && *p == '\0') || is_ipv6(host);
}

/*
 * Remove the brackets around an IPv6 address.  Returns the text after them, or
 * NULL if the input is malformed.
 */
static char *
strip_brackets(char *host)
{
	char	   *end = strchr(host, ']');
	size_t		length;

	if (end == NULL)
		return NULL;
	length = (size_t) (end - host) - 1;
	memmove(host, host + 1, length);
	host[length] = '\0';
	return is_ipv6(host) ? end + 1 : NULL;
}

/* Split off the port and return it: "" if there is none, NULL if the input is malformed. */
static const char *
split_port(char *host)
{
	char	   *colon;

	if (host[0] == '[')
	{
		char	   *after = strip_brackets(host);

		if (after == NULL || (*after != ':' && *after != '\0') || strcmp(after, ":") == 0)
			return NULL;
		return *after == ':' ? after + 1 : after;
	}
	colon = strrchr(host, ':');
	if (colon == NULL)
		return "";
	*colon = '\0';
	if (strchr(host, ':') != NULL && !(strlen(colon + 1) >= 4 && read_port(colon + 1) != 0 && is_ipv6(host)))
	{
		/* The last colon is part of an IPv6 address, not a port separator. */
		*colon = ':';
		return "";
	}
	return colon[1] != '\0' ? colon + 1 : NULL;
}

/* Reduce a URL to its host and port. */
static void
strip_url(char *text)
{
	static const char *const schemes[] = {"https://", "http://"};

	for (int i = 0; i < 2; i++)
	{
		size_t		n = 0;

		while (schemes[i][n] != '\0' && (text[n] == schemes[i][n] || text[n] + 'a' - 'A' == schemes[i][n]))
			n++;
		if (schemes[i][n] != '\0')
			continue;
		memmove(text, text + n, strlen(text + n) + 1);
		text[strcspn(text, "/?#")] = '\0';
		return;
	}

	/*
	 * Without a scheme, strip only a trailing slash: "10.0.0.1/24" is a
	 * network, not a host.
	 */
	if (text[0] != '\0' && text[strlen(text) - 1] == '/')
		text[strlen(text) - 1] = '\0';
}

bool
qdb_read_address(const char *text, uint16_t port, QdbAddress *address, char *why)
{
	char		word[QDB_HOST_SIZE + 128];
	const char *digits;

	if (!qdb_read_word(text, word, sizeof(word)))
		return refuse(why, "The address is too long.");
	strip_url(word);
	if (word[0] == '\0')
		return refuse(why, "The address is empty.");
	digits = split_port(word);
	if (digits == NULL || (digits[0] != '\0' && read_port(digits) == 0))
		return refuse(why, "The port must be a number from 1 to 65535.");
	if (!is_host(word) || strlen(word) >= sizeof(address->host))
		return refuse(why, "The host is neither a host name nor an IP address.");
	strcpy(address->host, word);
	address->port = digits[0] != '\0' ? read_port(digits) : port;
	return true;
}

bool
qdb_read_host(const char *text, char *host, char *why)
{
	char		word[QDB_HOST_SIZE];
	QdbAddress	address;

	if (!qdb_read_word(text, word, sizeof(word)))
		return refuse(why, "The value is too long for a host name or an IP address.");
	if (is_host(word))
	{
		strcpy(host, word);
		return true;
	}
	if (!qdb_read_address(word, 0, &address, why))
		return refuse(why, word[0] == '\0' ? "The value is empty." : "The value is neither a host name nor an IP address.");
	snprintf(why, QDB_REASON_SIZE, address.port != 0 ? "The value must not include a port, which has its own parameter. Write \"%s\"." :
			 "Write \"%s\".", address.host);
	return false;
}

void
qdb_write_address(const char *host, uint16_t port, char *text)
{
	snprintf(text, QDB_ADDRESS_SIZE, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, (unsigned) port);
}

/* Copies text without white space into QDB_TOKEN_TEXT_SIZE zeroed bytes.  Returns its untruncated length. */
static size_t
remove_spaces(const char *text, char *word)
{
	size_t		length = 0;

	for (const char *p = text; *p != '\0';)
	{
		size_t		n = space_at(p);

		if (n == 0 && length < QDB_TOKEN_TEXT_SIZE - 1)
			word[length] = *p;
		length += n == 0;
		p += n > 0 ? n : 1;
	}
	return length;
}

bool
qdb_read_token(const char *text, bool join, QdbTokenText *token, char *why)
{
	const char *prefix = join ? "qdbjoin." : "qdbapi.";
	const char *other = join ? "qdbapi." : "qdbjoin.";
	char		word[QDB_TOKEN_TEXT_SIZE] = "";
	size_t		length = remove_spaces(text, word);
	size_t		wanted;

	if (qdb_token_parse(word, token) && token->join == join && length < sizeof(word))
		return true;
	memset(token, 0, sizeof(*token));
	wanted = qdb_token_length(join);
	if (length == 0)
		return refuse(why, "The token is empty.");
	if (strncmp(word, other, strlen(other)) == 0)
		return refuse(why, join ? "The token is for HTTP, not for joining." : "The token is for joining, not for HTTP.");
	if (strncmp(word, prefix, strlen(prefix)) != 0)
		snprintf(why, QDB_REASON_SIZE, "The token does not begin with \"%s\".", prefix);
	else if (length != wanted)
		snprintf(why, QDB_REASON_SIZE, "The token is too %s: it has %zu characters instead of %zu.",
				 length < wanted ? "short" : "long", length, wanted);
	else
		refuse(why, "The token contains an invalid character.");
	return false;
}

bool
qdb_read_link_token(const char *text, QdbLinkTokenText *token, char *why)
{
	char		word[QDB_TOKEN_TEXT_SIZE] = "";
	size_t		length = remove_spaces(text, word);

	if (qdb_link_token_parse(word, token))
		return true;
	if (length == 0)
		return refuse(why, "The token is empty.");
	if (strncmp(word, QDB_LINK_TOKEN_PREFIX, strlen(QDB_LINK_TOKEN_PREFIX)) != 0)
		return refuse(why, "The token does not begin with \"" QDB_LINK_TOKEN_PREFIX "\".");
	return refuse(why, "The token is incomplete or contains an invalid character.");
}
