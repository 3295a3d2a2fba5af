/*-------------------------------------------------------------------------
 *
 * client_tls.c
 *		TLS for the router's clients, configured by PostgreSQL's ssl_* parameters.
 *
 * PostgreSQL does not export its SSL context, and in version 19 and later a background worker has
 * none.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session/session.h"

#include <openssl/err.h>

#include "libpq/libpq.h"
#include "postmaster/postmaster.h"
#include "utils/guc.h"

#include "net/tls.h"

static SSL_CTX *current = NULL;

/* Returns NULL if the parameter is empty or does not exist in this PostgreSQL version. */
static const char *
setting(const char *name)
{
	const char *value = GetConfigOption(name, true, false);

	return value != NULL && value[0] != '\0' ? value : NULL;
}

static bool
use_algorithms(SSL_CTX *context)
{
	static const char *const commands[][2] = {
		{"ssl_min_protocol_version", "MinProtocol"}, {"ssl_max_protocol_version", "MaxProtocol"},
		{"ssl_ciphers", "CipherString"}, {"ssl_tls13_ciphers", "Ciphersuites"},
		{"ssl_ecdh_curve", "Groups"}, {"ssl_dh_params_file", "DHParameters"}
	};
	SSL_CONF_CTX *configuration = SSL_CONF_CTX_new();
	bool		ok = true;

	if (configuration == NULL)
		return false;
	SSL_CONF_CTX_set_flags(configuration, SSL_CONF_FLAG_FILE | SSL_CONF_FLAG_SERVER | SSL_CONF_FLAG_CERTIFICATE);
	SSL_CONF_CTX_set_ssl_ctx(configuration, context);
	for (int i = 0; ok && i < lengthof(commands); i++)
		ok = setting(commands[i][0]) == NULL || SSL_CONF_cmd(configuration, commands[i][1], setting(commands[i][0])) > 0;
	SSL_CONF_CTX_free(configuration);
	SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |
						(SSLPreferServerCiphers ? SSL_OP_CIPHER_SERVER_PREFERENCE : 0));
	SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
	return ok && SSL_CTX_set_num_tickets(context, 0);
}

/* A client certificate is optional, but must be valid if it is presented. */
static bool
use_client_cas(SSL_CTX *context)
{
	if (!qdb_has_client_cas())
		return true;
	SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
	SSL_CTX_set_client_CA_list(context, SSL_load_client_CA_file(ssl_ca_file));
	return qdb_load_client_cas(SSL_CTX_get_cert_store(context));
}

/* The hook installs the passphrase callback.  In reload mode, it does not prompt on a terminal. */
static bool
use_certificate(SSL_CTX *context)
{
	openssl_tls_init_hook(context, false);
	return SSL_CTX_use_certificate_chain_file(context, ssl_cert_file) == 1 &&
		SSL_CTX_use_PrivateKey_file(context, ssl_key_file, SSL_FILETYPE_PEM) == 1 && SSL_CTX_check_private_key(context) == 1;
}

static int
choose_protocol(SSL *ssl, const uint8 **out, uint8 *out_length, const uint8 *in, unsigned int in_length, void *arg)
{
	static const uint8 ours[] = "\012postgresql";

	return SSL_select_next_proto((uint8 **) out, out_length, ours, sizeof(ours) - 1, in, in_length) == OPENSSL_NPN_NEGOTIATED ?
		SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

/* Called at startup and at each reload.  If the files are unusable, the previous context remains in use. */
void
qdb_load_client_tls(void)
{
	SSL_CTX    *fresh;
	const char *why;

	if (!EnableSSL)
		return;
	fresh = SSL_CTX_new(TLS_server_method());
	if (fresh != NULL && use_certificate(fresh) && use_algorithms(fresh) && use_client_cas(fresh))
	{
		SSL_CTX_set_alpn_select_cb(fresh, choose_protocol, NULL);
		SSL_CTX_free(current);
		current = fresh;
	}
	else
	{
		why = ERR_reason_error_string(ERR_peek_last_error());
		ereport(LOG, (errmsg("[router] could not load the SSL configuration for client connections: %s", why != NULL ? why : "unknown error"),
					  errhint("Check the ssl_* parameters. A private key with a passphrase requires ssl_passphrase_command_supports_reload = on.")));
		SSL_CTX_free(fresh);
	}
	ERR_clear_error();
}

SSL *
qdb_accept_client_tls(void)
{
	SSL		   *ssl = current != NULL ? SSL_new(current) : NULL;

	if (ssl != NULL)
		SSL_set_accept_state(ssl);
	return ssl;
}
