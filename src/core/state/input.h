/*-------------------------------------------------------------------------
 *
 * input.h
 *		Parse words, host names, addresses and tokens from user input.
 *
 * SQL functions, the HTTP API and the settings all use these functions, so
 * that they accept the same input.  Surrounding white space is ignored,
 * including invisible characters that come with pasted text: non-breaking and
 * zero-width spaces, and the byte-order mark.
 *
 * On failure, a function with a "why" argument returns false and stores a
 * sentence suitable for errdetail() in that buffer of QDB_REASON_SIZE bytes.
 *
 */
#ifndef QDB_CORE_STATE_INPUT_H
#define QDB_CORE_STATE_INPUT_H

#include "core/state/state.h"
#include "core/state/token_text.h"

#define QDB_DEFAULT_HTTP_PORT	8432

/* The host is in the form for getaddrinfo(), so an IPv6 address has no brackets. */
typedef struct QdbAddress
{
	char		host[QDB_HOST_SIZE];
	uint16_t	port;
} QdbAddress;

#define QDB_ADDRESS_SIZE		(QDB_HOST_SIZE + 8)

/* Return the start and length of the text without surrounding white space. */
extern const char *qdb_trim(const char *text, size_t *length);

/* Copy the trimmed text.  Returns false if it does not fit. */
extern bool qdb_read_word(const char *text, char *word, size_t size);

/* Compare host names or other ASCII words, ignoring case. */
extern bool qdb_same_word(const char *a, const char *b);

/* Find a member by name, ignoring case if that is unambiguous.  Returns NULL if not found. */
extern const QdbMember *qdb_member_typed(const QdbState *state, const char *name);

/* Parse a host name or address without brackets or port, as used in settings. */
extern bool qdb_read_host(const char *text, char *host, char *why);

/*
 * Parse "host:port", "host", "[::1]:port", "::1", "::1:port" or a URL such as
 * "https://host:port/".  The port argument is the default.
 *
 * "::1:8432" is ambiguous.  The last group is taken as a port if it has four
 * or five decimal digits and the rest is a valid address.
 */
extern bool qdb_read_address(const char *text, uint16_t port, QdbAddress *address, char *why);

/* Format as "host:port" or "[::1]:port" into a buffer of QDB_ADDRESS_SIZE bytes. */
extern void qdb_write_address(const char *host, uint16_t port, char *text);

/* Parse a join token or an HTTP token.  Embedded white space, as from a wrapped line, is ignored. */
extern bool qdb_read_token(const char *text, bool join, QdbTokenText *token, char *why);
extern bool qdb_read_link_token(const char *text, QdbLinkTokenText *token, char *why);

#endif							/* QDB_CORE_STATE_INPUT_H */
