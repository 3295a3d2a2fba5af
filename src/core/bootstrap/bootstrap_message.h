/*-------------------------------------------------------------------------
 *
 * bootstrap_message.h
 *		Messages of POST /bootstrap.
 *
 * A server that is not a member has no certificate, so the messages are sent
 * without TLS.  They contain nothing secret.  Each is followed by an HMAC under
 * the cluster's secret, see bootstrap/secret.c.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_BOOTSTRAP_BOOTSTRAP_MESSAGE_H
#define QDB_CORE_BOOTSTRAP_BOOTSTRAP_MESSAGE_H

#include "core/bootstrap/founding.h"

#define QDB_BOOTSTRAP_FORMAT		1	/* the first byte of each message */
#define QDB_BOOTSTRAP_MESSAGE_MAX	1024

typedef enum QdbBootstrapAction
{
	QDB_ASK_DESCRIBE = 1,
	QDB_ASK_PROMISE = 2,		/* the description in the answer shows whether
								 * the round was promised */
	QDB_ASK_ADMIT = 3			/* register a join token; answered in JSON,
								 * like a control call */
} QdbBootstrapAction;

typedef struct QdbBootstrapRequest
{
	uint8_t		action;			/* QdbBootstrapAction */
	uint64_t	nonce;			/* makes the answer unique to this request */
	char		cluster_name[QDB_NAME_SIZE];
	QdbDirectory sender;

	/*
	 * PROMISE and ADMIT repeat these from a recent answer of the receiver, so
	 * that they cannot be replayed later or to another server.
	 */
	uint64_t	receiver_start;
	int64_t		receiver_clock_us;

	QdbRound	round;			/* PROMISE */
	uint8_t		role;			/* ADMIT: QdbRole */
	uint64_t	serial;			/* ADMIT: distinguishes the sender's tokens */
} QdbBootstrapRequest;

typedef struct QdbBootstrapAnswer
{
	char		cluster_name[QDB_NAME_SIZE];
	QdbDirectory directory;
	int64_t		clock_us;		/* monotonic */
	uint8_t		ca_hash[QDB_CA_HASH_SIZE];	/* of a member that admits others */
} QdbBootstrapAnswer;

/* *length is the size of the buffer, and becomes that of the message. */
extern bool qdb_encode_bootstrap_request(const QdbBootstrapRequest *request, uint8_t *buf, uint32_t *length);
extern bool qdb_encode_bootstrap_answer(const QdbBootstrapAnswer *answer, uint8_t *buf, uint32_t *length);

/* These return false for anything that the encoders would not have written. */
extern bool qdb_decode_bootstrap_request(const uint8_t *buf, uint32_t length, QdbBootstrapRequest *request);
extern bool qdb_decode_bootstrap_answer(const uint8_t *buf, uint32_t length, QdbBootstrapAnswer *answer);

#endif							/* QDB_CORE_BOOTSTRAP_BOOTSTRAP_MESSAGE_H */
