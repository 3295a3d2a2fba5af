/*-------------------------------------------------------------------------
 *
 * client_ca.c
 *		Verify client certificates according to this server's SSL settings.
 *
 *-------------------------------------------------------------------------
 */
#include "net/tls.h"

#include <openssl/err.h>

#include "libpq/libpq.h"

static const char *
null_if_empty(const char *setting)
{
	return setting != NULL && setting[0] != '\0' ? setting : NULL;
}

bool
qdb_has_client_cas(void)
{
	return null_if_empty(ssl_ca_file) != NULL;
}

bool
qdb_load_client_cas(X509_STORE *store)
{
	const char *crl_file = null_if_empty(ssl_crl_file);
	const char *crl_dir = null_if_empty(ssl_crl_dir);

	if (!X509_STORE_load_file(store, ssl_ca_file))
		return false;
	return (crl_file == NULL && crl_dir == NULL) ||
		(X509_STORE_load_locations(store, crl_file, crl_dir) &&
		 X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL));
}

/* The files are read at each call: PostgreSQL does not export the store that it has loaded. */
const char *
qdb_verify_client_certificate(X509 *certificate, STACK_OF(X509) * chain)
{
	SSL_CTX    *defaults = SSL_CTX_new(TLS_server_method());
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	const char *why = NULL;

	if (defaults == NULL || check == NULL)
		why = "out of memory";
	else if (!qdb_load_client_cas(SSL_CTX_get_cert_store(defaults)))
		why = "could not read ssl_ca_file or the certificate revocation lists";
	else if (!X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(defaults), certificate, chain) ||
			 !X509_STORE_CTX_set_default(check, "ssl_client"))
		why = "out of memory";
	else
	{
		X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check), SSL_CTX_get_security_level(defaults));
		if (X509_verify_cert(check) != 1)
			why = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
	}
	X509_STORE_CTX_free(check);
	SSL_CTX_free(defaults);
	ERR_clear_error();
	return why;
}
