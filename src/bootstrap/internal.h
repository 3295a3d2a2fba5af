/*-------------------------------------------------------------------------
 *
 * internal.h
 *		What the files of the bootstrap share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BOOTSTRAP_INTERNAL_H
#define QDB_BOOTSTRAP_INTERNAL_H

#include "core/bootstrap/bootstrap_message.h"
#include "http/http.h"
#include "net/pass.h"

/* ---- secret.c ---- */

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

/* ---- client.c, whose functions must be called in a transaction ---- */

/* The last answers of the listed servers, by position in the list. */
typedef struct QdbSurvey
{
	QdbVoters	voters;
	uint8		key[QDB_MAC_SIZE];
	QdbDirectory self;

	/* The kind is QDB_DIRECTORY_UNKNOWN if there was no valid answer. */
	QdbDirectory directories[QDB_MAX_LISTED];
	QdbBootstrapAnswer answers[QDB_MAX_LISTED];
	const char *failures[QDB_MAX_LISTED];	/* why there was none, or NULL */
} QdbSurvey;

/* Ask all servers to describe themselves.  voters, key and self must be set. */
extern void qdb_ask_descriptions(QdbSurvey *survey);

/* After that, ask them to promise the round.  This replaces the answers. */
extern void qdb_ask_promises(QdbSurvey *survey, const QdbRound *round);

/* After that, obtain a join token from one of them, or throw an error. */
extern void qdb_ask_admission(const QdbSurvey *survey, int entry, QdbRole role, QdbTokenText *token);

/* http.c */
extern const QdbHttpRoute qdb_bootstrap_routes[];

#endif							/* QDB_BOOTSTRAP_INTERNAL_H */
