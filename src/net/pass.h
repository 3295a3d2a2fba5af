/*-------------------------------------------------------------------------
 *
 * pass.h
 *		Passes, which let a router reconnect to a server without certificates.
 *
 * After a handshake with certificates, the backend gives the router a pass: a label and a secret.  The
 * label records the router's certificate.  The secret is an HMAC of the label, so every backend of that
 * server can recompute it, and nothing is stored.  On later links the router sends the label, and both
 * ends prove that they know the secret.
 *
 * A pass replaces only the proof of key ownership.  Both ends still check the recorded certificate
 * against the replicated state for every link.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_PASS_H
#define QDB_NET_PASS_H

#include "net/tls.h"

#define QDB_MAC_SIZE		32

/* The type of the message that delivers a pass. */
#define QDB_MSG_PASS		'k'

/* The first byte with which a router presents a pass.  A TLS handshake starts with neither. */
#define QDB_PASS_TLS		'k' /* TLS follows, with the secret as pre-shared
								 * key */
#define QDB_PASS_LOCAL		'l' /* proofs follow, and no encryption */

#define QDB_LABEL_SIZE		512

typedef struct QdbPass
{
	uint8		label[QDB_LABEL_SIZE];	/* opaque to the router */
	uint8		secret[QDB_MAC_SIZE];
} QdbPass;

/* The inputs of the proofs on a link without TLS. */
typedef struct QdbNonces
{
	uint8		router[16];
	uint8		backend[16];
} QdbNonces;

/* For the postmaster, at startup and at each crash restart.  Invalidates all passes of this server. */
extern void qdb_prepare_passes(void);

/* Computes the key from which this server derives secrets.  Returns false if it has none. */
extern bool qdb_pass_issuer_key(uint8 *key);

/* HMAC-SHA-256 with a key of QDB_MAC_SIZE bytes. */
extern void qdb_mac(const uint8 *key, const void *data, size_t length, uint8 *mac);

/* Encrypts or decrypts the secret, with the key of the link that delivers it. */
extern void qdb_mask_pass(QdbPass *pass, const uint8 *link_key, size_t length);

/* The time until which a pass may replace the certificates of this completed handshake. */
extern int64 qdb_pass_expiry(const SSL *ssl);

/* Returns NULL on failure.  The caller must check SSL_session_reused after the handshake. */
extern SSL *qdb_tls_with_pass(const uint8 *secret, bool server);

/* Computes both proofs for the connection fd.  Returns false if it is not connected. */
extern bool qdb_local_proofs(const uint8 *secret, const QdbNonces *nonces, int fd, bool server,
							 uint8 *of_router, uint8 *of_backend);

#endif							/* QDB_NET_PASS_H */
