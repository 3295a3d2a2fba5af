/*-------------------------------------------------------------------------
 *
 * secret.c
 *		Read quantadb.secret_file, and derive HMACs and join tokens from it.
 *
 * The secret is never sent.  A request carries an HMAC of its contents, and an
 * answer carries an HMAC of the request's HMAC and its own contents.  A join
 * token is not sent either: both sides derive it from the secret.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <openssl/evp.h>

#include "lib/stringinfo.h"
#include "port/pg_bswap.h"

#include "base/datadir/file.h"
#include "bootstrap/internal.h"

#define MIN_SECRET_LENGTH	22	/* 128 bits in base64 */
#define MAX_FILE_SIZE		1024
#define SECRET_HINT			"create one with \"openssl rand -hex 32\""

static bool
read_secret_file(char *text, char *why)
{
	ssize_t		length = qdb_read_file(qdb_secret_file, text, MAX_FILE_SIZE + 1);

	if (length < 0)
	{
		snprintf(why, QDB_REASON_SIZE, "could not read secret file \"%s\": %m", qdb_secret_file);
		return false;
	}
	if (length > MAX_FILE_SIZE || memchr(text, '\0', length) != NULL)
	{
		snprintf(why, QDB_REASON_SIZE, "secret file \"%s\" must be text of at most %d bytes; " SECRET_HINT,
				 qdb_secret_file, MAX_FILE_SIZE);
		return false;
	}
	text[length] = '\0';
	return true;
}

static bool
parse_secrets(char *text, QdbBootstrapKeys *keys, char *why)
{
	char	   *save = NULL;

	for (const char *line = strtok_r(text, "\n", &save); line != NULL; line = strtok_r(NULL, "\n", &save))
	{
		size_t		length;
		const char *secret = qdb_trim(line, &length);

		if (length == 0)
			continue;
		if (length < MIN_SECRET_LENGTH || keys->n == QDB_MAX_SECRETS)
		{
			keys->n = 0;
			break;
		}
		if (EVP_Digest(secret, length, keys->keys[keys->n++], NULL, EVP_sha256(), NULL) != 1)
			elog(ERROR, "could not compute a SHA-256 digest");
	}
	if (keys->n == 0)
		snprintf(why, QDB_REASON_SIZE, "secret file \"%s\" must have one or two lines of at least %d characters; " SECRET_HINT,
				 qdb_secret_file, MIN_SECRET_LENGTH);
	return keys->n > 0;
}

bool
qdb_read_bootstrap_keys(QdbBootstrapKeys *keys, char *why)
{
	char		text[MAX_FILE_SIZE + 1];
	bool		ok;

	keys->n = 0;
	if (qdb_secret_file[0] == '\0')
	{
		strlcpy(why, "quantadb.secret_file is not set", QDB_REASON_SIZE);
		return false;
	}
	ok = read_secret_file(text, why) && parse_secrets(text, keys, why);
	explicit_bzero(text, sizeof(text));
	return ok;
}

/* The first byte of the input keeps requests, answers and tokens apart. */
static void
compute_mac(const uint8 *key, const uint8 *request_mac, const uint8 *message, size_t length, uint8 *mac)
{
	StringInfoData input;

	initStringInfo(&input);
	appendStringInfoChar(&input, request_mac == NULL ? 'R' : 'A');
	if (request_mac != NULL)
		appendBinaryStringInfo(&input, (const char *) request_mac, QDB_MAC_SIZE);
	appendBinaryStringInfo(&input, (const char *) message, (int) length);
	qdb_mac(key, input.data, input.len, mac);
	pfree(input.data);
}

void
qdb_sign_bootstrap_message(const uint8 *key, const uint8 *request_mac, uint8 *message, size_t length)
{
	compute_mac(key, request_mac, message, length, message + length);
}

bool
qdb_verify_bootstrap_message(const uint8 *key, const uint8 *request_mac, const uint8 *message, size_t length)
{
	uint8		mac[QDB_MAC_SIZE];

	if (length <= QDB_MAC_SIZE)
		return false;
	length -= QDB_MAC_SIZE;
	compute_mac(key, request_mac, message, length, mac);
	return qdb_same_bytes(mac, message + length, QDB_MAC_SIZE);
}

/* A server that keeps trying, even across restarts, thus occupies few of the token slots. */
void
qdb_derive_join_token(const uint8 *key, const QdbBootstrapRequest *request, QdbTokenText *token)
{
	char	   *input = psprintf("T %d " UINT64_FORMAT " %d %s %s", request->role, request->serial,
								 request->sender.address.port, request->sender.address.host, request->cluster_name);
	uint8		mac[QDB_MAC_SIZE];
	uint64		id;

	qdb_mac(key, input, strlen(input), mac);
	pfree(input);
	memcpy(&id, mac + QDB_SECRET_SIZE, sizeof(id));
	memcpy(token->secret, mac, QDB_SECRET_SIZE);
	token->join = true;
	token->id = (pg_ntoh64(id) >> 2) | 1;
	if (request->role == QDB_ROLE_WITNESS || request->role == QDB_ROLE_ROUTER)
		token->id <<= 1;		/* see qdb_is_witness_token */
}

void
qdb_derive_status_token(const uint8 *key, QdbTokenText *token)
{
	uint8		mac[QDB_MAC_SIZE];

	qdb_mac(key, "S", 1, mac);
	memcpy(token->secret, mac, QDB_SECRET_SIZE);
	token->join = true;
	token->id = 1;
}

bool
qdb_is_status_token(const QdbTokenText *token)
{
	QdbBootstrapKeys keys;
	char		why[QDB_REASON_SIZE];
	bool		found = false;

	if (!qdb_read_bootstrap_keys(&keys, why))
		return false;
	for (int i = 0; i < keys.n; i++)
	{
		QdbTokenText own;

		qdb_derive_status_token(keys.keys[i], &own);
		found |= qdb_same_bytes(own.secret, token->secret, QDB_SECRET_SIZE);
	}
	return found;
}
