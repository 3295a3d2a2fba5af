/*-------------------------------------------------------------------------
 *
 * api_token.c
 *		Secrets of tokens, and bearer tokens of HTTP requests.
 *
 * Tokens are compared by the hash of their secret, over all slots and whole
 * hashes, so that the time of an answer does not help to guess.
 *
 *-------------------------------------------------------------------------
 */
#include "base/api_token.h"

#include <openssl/evp.h>

#include "base/datadir/datadir.h"
#include "core/state/input.h"

bool
qdb_new_secret(uint64 *id, uint8 *secret)
{
	if (!pg_strong_random(id, sizeof(*id)) || !pg_strong_random(secret, QDB_SECRET_SIZE))
		return false;
	*id |= 1;					/* 0 means none, and even ones a witness */
	return true;
}

bool
qdb_hash_secret(const uint8 *secret, uint8 *hash)
{
	return EVP_Digest(secret, QDB_SECRET_SIZE, hash, NULL, EVP_sha256(), NULL) == 1;
}

QdbApiRole
qdb_api_token_check(const char *bearer, bool or_last_known, char *who, size_t who_size)
{
	QdbTokenText token;
	char		why[QDB_REASON_SIZE];
	uint8		hash[QDB_SECRET_HASH_SIZE];
	QdbState   *state;
	const QdbApiToken *found;

	strlcpy(who, "the token is unknown, revoked or expired", who_size);
	if (!qdb_read_token(bearer, false, &token, why) || !qdb_hash_secret(token.secret, hash))
		return QDB_API_NONE;
	state = qdb_copy_state();
	if (or_last_known)
		qdb_show_known(state);
	found = qdb_find_api_token(state, token.id, hash, qdb_unix_us());
	if (found == NULL)
		return QDB_API_NONE;
	snprintf(who, who_size, "HTTP token %016llx of %s", (unsigned long long) found->id, found->creator);
	return (QdbApiRole) found->role;
}
