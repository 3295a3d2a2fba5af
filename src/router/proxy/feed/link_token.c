/*-------------------------------------------------------------------------
 *
 * link_token.c
 *		Authenticate the router of a cluster link and a server of the other cluster to each other.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/feed/feed.h"

#include "base/api_token.h"
#include "net/pass.h"

const char	qdb_token_refused[] = "The other cluster does not accept the link's token. It may have been revoked, or belong to a different cluster.";

void
qdb_offer_link_token(QdbSocket *socket)
{
	const char	offer = QDB_TOKEN_OFFER;

	qdb_buffer_add(&socket->out, &offer, 1);
	qdb_buffer_add_u32(&socket->out, qdb_cluster_link->token_id >> 32);
	qdb_buffer_add_u32(&socket->out, qdb_cluster_link->token_id);
	qdb_buffer_add(&socket->out, qdb_cluster_link->cluster_id, QDB_CLUSTER_ID_SIZE - 1);
}

bool
qdb_continue_token_handshake(QdbSocket *socket, const char *alpn, const char **why)
{
	*why = NULL;
	if (socket->ssl == NULL)
	{
		uint8		key[QDB_MAC_SIZE];
		SSL		   *ssl;

		qdb_socket_read(socket);
		if (socket->in.length == 0)
			return false;
		if (socket->in.length != 1 || socket->in.data[0] != QDB_TOKEN_KNOWN)
			*why = socket->in.data[0] == QDB_TOKEN_UNKNOWN ? qdb_token_refused :
				"The server does not support links. It needs QuantaDB " QDB_OLDEST_RELEASE " or later.";
		else if (!qdb_hash_secret(qdb_cluster_link->token_secret, key) || (ssl = qdb_tls_with_pass(key, false)) == NULL)
			*why = "The router could not start a TLS session.";
		else
		{
			if (alpn != NULL && SSL_set_alpn_protos(ssl, (const uint8 *) alpn, strlen(alpn)) != 0)
				elog(ERROR, "out of memory");
			qdb_socket_start_tls(socket, ssl);
		}
		qdb_buffer_clear(&socket->in);
		if (*why != NULL)
			return false;
	}
	if (qdb_socket_handshake(socket) && SSL_session_reused(socket->ssl))
		return true;
	if (socket->read_closed || SSL_is_init_finished(socket->ssl))
		*why = "The TLS handshake with the link's token failed. The token may have been mistyped.";
	return false;
}
