/*-------------------------------------------------------------------------
 *
 * client_ca.h
 *		Verify client certificates according to this server's SSL settings.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_CLIENT_CA_H
#define QDB_NET_CLIENT_CA_H

#include "postgres.h"

#include <openssl/ssl.h>

/*
 * Is ssl_ca_file set?  If not, PostgreSQL does not request client
 * certificates.
 */
extern bool qdb_has_client_cas(void);

/* Adds ssl_ca_file, ssl_crl_file and ssl_crl_dir. */
extern bool qdb_load_client_cas(X509_STORE *store);

/* Returns why a TLS handshake with this server would fail, or NULL. */
extern const char *qdb_verify_client_certificate(X509 *certificate, STACK_OF(X509) * chain);

#endif							/* QDB_NET_CLIENT_CA_H */
