/*-------------------------------------------------------------------------
 *
 * secret.h
 *		Authenticate bootstrap messages with the secret in quantadb.secret_file.
 *
 * The secret is never sent.  A request carries an HMAC of its contents, and an
 * answer carries an HMAC of the request's HMAC and its own contents.  A join
 * token is not sent either: both sides derive it from the secret.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BOOTSTRAP_SECRET_H
#define QDB_BOOTSTRAP_SECRET_H

#include "core/bootstrap/bootstrap_message.h"
#include "net/pass.h"

#define QDB_MAX_SECRETS		2

/* A server signs its requests with the first key, and accepts any of them. */
typedef struct QdbBootstrapKeys
{
	int			n;
	uint8		keys[QDB_MAX_SECRETS][QDB_MAC_SIZE];
} QdbBootstrapKeys;

/* Read the file.  On failure, returns false and fills why (QDB_REASON_SIZE bytes). */
extern bool qdb_read_bootstrap_keys(QdbBootstrapKeys *keys, char *why);

/*
 * Store the HMAC of a message after its length bytes.  request_mac is NULL for
 * a request.
 */
extern void qdb_sign_bootstrap_message(const uint8 *key, const uint8 *request_mac, uint8 *message, size_t length);

/* Check a message whose length includes the HMAC. */
extern bool qdb_verify_bootstrap_message(const uint8 *key, const uint8 *request_mac, const uint8 *message, size_t length);

/* Derive the token that an ADMIT request stands for, except for its ca_hash. */
extern void qdb_derive_join_token(const uint8 *key, const QdbBootstrapRequest *request, QdbTokenText *token);

#endif							/* QDB_BOOTSTRAP_SECRET_H */
