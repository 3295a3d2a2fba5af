/*-------------------------------------------------------------------------
 *
 * client.h
 *		Send bootstrap requests to the servers in quantadb.voters.
 *
 * The functions must be called in a transaction.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BOOTSTRAP_CLIENT_H
#define QDB_BOOTSTRAP_CLIENT_H

#include "bootstrap/secret.h"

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

#endif							/* QDB_BOOTSTRAP_CLIENT_H */
