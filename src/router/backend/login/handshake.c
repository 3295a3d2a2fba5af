/*-------------------------------------------------------------------------
 *
 * handshake.c
 *		Authenticate a router, by its certificate, by a pass, or by a link token.
 *
 * The handshake runs while the startup packet is being processed, so authentication_timeout bounds its
 * waits.  The process has no PGPROC yet and must not take locks.  Checks against the replicated state
 * are therefore deferred to qdb_check_router.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include <openssl/err.h>
#include <poll.h>
#include <time.h>

#include "libpq/libpq.h"
#include "port/pg_bswap.h"
#include "server/client.h"
#include "storage/ipc.h"

#include "base/monitor/consistency.h"
#include "base/router/shmem.h"
#include "base/status.h"
#include "net/pass.h"

/* The label of a pass.  Only the postmaster's own children read it, so its layout may change freely. */
typedef struct Label
{
	uint8		issuer[QDB_MAC_SIZE];	/* identifies the issuer key */
	int64		expiry;
	char		name[QDB_NAME_SIZE];
	uint64		member;
	uint64		incarnation;
	uint64		rotation;
	uint8		key_hash[QDB_KEY_HASH_SIZE];
	char		cluster_id[sizeof(((QdbCertName *) NULL)->cluster_id)];
	uint64		certified_incarnation;
} Label;

StaticAssertDecl(sizeof(Label) <= QDB_LABEL_SIZE, "the label of a pass is too large");

static QdbPeerCert router_certificate;	/* cert is NULL if the router used a
										 * pass */
static Label label;
static uint8 issuer_key[QDB_MAC_SIZE];
static uint8 issuer[QDB_MAC_SIZE];
static bool has_issuer_key;

static int
choose_version(SSL *ssl, const uint8 **out, uint8 *out_length, const uint8 *in, unsigned int in_length, void *arg)
{
	static const uint8 ours[] = QDB_ROUTE_ALPN QDB_CANCEL_ALPN;

	return SSL_select_next_proto((uint8 **) out, out_length, ours, sizeof(ours) - 1, in, in_length) == OPENSSL_NPN_NEGOTIATED ?
		SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

/*
 * A router connects early, and sends HELLO once the primary accepts writes.  Before PostgreSQL 18, a
 * shutdown waits for a process that started after the shutdown began but does not signal it, so we
 * must poll.
 */
static void
await_input(const Port *port)
{
	struct pollfd waited = {.fd = port->sock,.events = POLLIN};

	while (poll(&waited, 1, 200) <= 0)
	{
		if (qdb_server_is_stopping())
			proc_exit(0);
	}
}

void
qdb_await_hello(const Port *port)
{
	if (!qdb_unread_input() && (port->ssl == NULL || !SSL_has_pending(port->ssl)))
		await_input(port);
}

/* Bypasses PostgreSQL's input buffer, which would read past these bytes. */
static void
receive_exactly(const Port *port, void *bytes, size_t length, int flags)
{
	for (size_t done = 0; done < length;)
	{
		ssize_t		n = recv(port->sock, (char *) bytes + done, length - done, flags);

		if (n > 0)
			done += n;
		else if (n < 0 && (errno == EAGAIN || errno == EINTR))
			await_input(port);
		else
			proc_exit(0);
	}
}

static void
accept_tls(Port *port, SSL *ssl)
{
	int			result;

	SSL_CTX_set_alpn_select_cb(SSL_get_SSL_CTX(ssl), choose_version, NULL);
	SSL_set_fd(ssl, port->sock);
	SSL_set_read_ahead(ssl, 1);
	SSL_clear_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
	SSL_set_options(ssl, SSL_OP_IGNORE_UNEXPECTED_EOF);
	while ((result = SSL_accept(ssl)) != 1)
	{
		int			error = SSL_get_error(ssl, result);
		struct pollfd waited = {.fd = port->sock,.events = error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT};
		const char *why;

		if (error == SSL_ERROR_SSL)
			qdb_reject_link((why = ERR_reason_error_string(ERR_get_error())) != NULL ? why : "TLS handshake failed");
		if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE)
			proc_exit(0);
		(void) poll(&waited, 1, -1);
	}
	port->ssl = ssl;
}

static void
accept_certificate(Port *port)
{
	const char *why;
	SSL		   *ssl = qdb_tls_accept(false, &why);

	if (ssl == NULL)
		qdb_reject_link(why);
	accept_tls(port, ssl);
	if (!qdb_tls_read_peer(ssl, &router_certificate))
		qdb_reject_link("the router presented no certificate");
	label.expiry = qdb_pass_expiry(ssl);
}

static void
exchange_proofs(const Port *port, const uint8 *secret)
{
	QdbNonces	nonces;
	uint8		reply[sizeof(nonces.backend) + QDB_MAC_SIZE];
	uint8		expected[QDB_MAC_SIZE];
	uint8		proof[QDB_MAC_SIZE];

	if (label.member != qdb_shared->identity.member)
		qdb_reject_link("the router of another node requested an unencrypted connection");
	receive_exactly(port, nonces.router, sizeof(nonces.router), 0);
	if (!pg_strong_random(nonces.backend, sizeof(nonces.backend)))
		qdb_reject_link("could not generate a random number");
	memcpy(reply, nonces.backend, sizeof(nonces.backend));
	if (!qdb_local_proofs(secret, &nonces, port->sock, true, expected, reply + sizeof(nonces.backend)) ||
		send(port->sock, reply, sizeof(reply), 0) != sizeof(reply))
		proc_exit(0);
	receive_exactly(port, proof, sizeof(proof), 0);
	if (!qdb_same_bytes(proof, expected, sizeof(proof)))
		qdb_reject_link("the router does not know the secret of its pass");
}

/* An outdated pass is normal after a restart, and is not logged.  The router retries with its certificate. */
static void
accept_pass(Port *port)
{
	char		kind;
	QdbPass		pass;
	SSL		   *ssl;

	receive_exactly(port, &kind, 1, 0);
	receive_exactly(port, pass.label, sizeof(pass.label), 0);
	memcpy(&label, pass.label, sizeof(label));
	if (!has_issuer_key || !qdb_same_bytes(label.issuer, issuer, sizeof(issuer)) || time(NULL) >= label.expiry)
		proc_exit(0);
	qdb_mac(issuer_key, pass.label, sizeof(pass.label), pass.secret);
	if (kind == QDB_PASS_LOCAL)
		exchange_proofs(port, pass.secret);
	else if ((ssl = qdb_tls_with_pass(pass.secret, true)) == NULL)
		qdb_reject_link("could not start a TLS session");
	else
	{
		accept_tls(port, ssl);
		if (!SSL_session_reused(ssl))
			qdb_reject_link("the router does not know the secret of its pass");
	}
	explicit_bzero(&pass, sizeof(pass));
}

static void
accept_token(Port *port)
{
	uint8		offer[1 + sizeof(uint64)];
	char		cluster_id[QDB_CLUSTER_ID_SIZE] = "";
	uint64		id;
	uint8		key[QDB_MAC_SIZE];
	char		reply;
	SSL		   *ssl;

	receive_exactly(port, offer, sizeof(offer), 0);
	receive_exactly(port, cluster_id, sizeof(cluster_id) - 1, 0);
	memcpy(&id, offer + 1, sizeof(id));
	reply = qdb_accept_link_token(pg_ntoh64(id), cluster_id, key) ? QDB_TOKEN_KNOWN : QDB_TOKEN_UNKNOWN;
	if (send(port->sock, &reply, 1, 0) != 1)
		proc_exit(0);
	if (reply == QDB_TOKEN_UNKNOWN)
		qdb_reject_link("its link token is unknown or has been revoked");
	if ((ssl = qdb_tls_with_pass(key, true)) == NULL)
		qdb_reject_link("could not start a TLS session");
	explicit_bzero(key, sizeof(key));
	accept_tls(port, ssl);
	if (!SSL_session_reused(ssl))
		qdb_reject_link("the router does not know the secret of its link token");
}

/* The certificate was verified for this name when the pass was issued, but its key may have been replaced since. */
static const char *
judge_pass(const QdbState *state, const QdbMember *member, const QdbRouteHello *hello)
{
	QdbPeerCert recorded = {.name = {.member = label.member,.incarnation = label.certified_incarnation,.rotation = label.rotation}};

	if (label.member != hello->member || label.incarnation != hello->incarnation || strcmp(label.name, hello->name) != 0)
		return "its pass belongs to a different member";
	if (qdb_company_certificates())
		return strcmp(member->name, label.name) == 0 ? NULL : "its pass belongs to a different member";
	if (label.rotation > state->key_rotation)
		return "the key of its pass is not known to this node";
	memcpy(recorded.name.cluster_id, label.cluster_id, sizeof(label.cluster_id));
	memcpy(recorded.key_hash, label.key_hash, sizeof(label.key_hash));
	return qdb_judge_certificate(state, &recorded, state->cluster_id, hello->member, hello->incarnation, hello->name);
}

/* The link may no longer be encrypted, but HELLO was, and so the link's key is a secret. */
static void
issue_pass(const QdbRouteHello *hello)
{
	QdbPass		pass = {0};

	memcpy(label.issuer, issuer, sizeof(issuer));
	strlcpy(label.name, hello->name, sizeof(label.name));
	label.member = hello->member;
	label.incarnation = hello->incarnation;
	label.rotation = router_certificate.name.rotation;
	label.certified_incarnation = router_certificate.name.incarnation;
	memcpy(label.cluster_id, router_certificate.name.cluster_id, sizeof(label.cluster_id));
	memcpy(label.key_hash, router_certificate.key_hash, sizeof(label.key_hash));
	memcpy(pass.label, &label, sizeof(label));
	qdb_mac(issuer_key, pass.label, sizeof(pass.label), pass.secret);
	qdb_mask_pass(&pass, hello->link.key, sizeof(hello->link.key));
	pq_putmessage(QDB_MSG_PASS, (char *) &pass, sizeof(pass));
}

static const char *
judge_router(const QdbState *state, const QdbRouteHello *hello)
{
	const QdbMember *member = qdb_member_by_id(state, hello->member);

	if (member == NULL)
		return "its node is not a member of the cluster";
	if (router_certificate.cert == NULL)
		return judge_pass(state, member, hello);
	return qdb_judge_certificate(state, &router_certificate, state->cluster_id, hello->member, hello->incarnation,
								 hello->name);
}

/*
 * The router is checked again when it sends HELLO.  A process that has loaded certificates is too large to keep, so
 * it only issues a pass.
 */
static void
become_ready(const Port *port)
{
	QdbRouterState *view = palloc(sizeof(*view));
	QdbFeedRequest request;
	QdbRouteHello router;
	const char *why;

	qdb_receive_feed_request(&request);
	router = (QdbRouteHello) {.member = request.member,.incarnation = request.incarnation};
	strlcpy(router.name, request.name, sizeof(router.name));

	/* Without hot standby, the postmaster forks processes only to refuse their sessions. */
	if (!has_issuer_key || qdb_shared->workers.streamer_pid == 0 || !qdb_accepts_sessions() ||
		!qdb_copy_router_state(view))
		proc_exit(0);
	if ((why = judge_router(&view->state, &router)) != NULL)
		qdb_reject_link(why);
	pfree(view);
	if (router_certificate.cert != NULL)
	{
		issue_pass(&router);
		(void) pq_flush();
		proc_exit(0);
	}
	qdb_stay_ready(port, label.expiry);
}

static bool
is_cancel_request(const Port *port)
{
	const uint8 *protocol = NULL;
	unsigned int length = 0;

	if (port->ssl != NULL)
		SSL_get0_alpn_selected(port->ssl, &protocol, &length);
	return length == QDB_CANCEL_ALPN[0] && memcmp(protocol, &QDB_CANCEL_ALPN[1], length) == 0;
}

/* Only its own router knows the ID of a link. */
static void
serve_cancel_request(void)
{
	uint64		link;

	pq_startmsgread();
	if (pq_getbytes((char *) &link, sizeof(link)) == 0)
		qdb_cancel_backend_of_link(pg_ntoh64(link));
	proc_exit(0);
}

void
qdb_shake_hands(Port *port)
{
	const char	greeting = QDB_NOTE;
	char		first;

	if (port->ssl_in_use || qdb_unread_input())
		qdb_reject_link("received unexpected data or encryption before the TLS handshake");
	if (send(port->sock, &greeting, 1, 0) != 1)
		proc_exit(0);

	/* Read the files first, so that a pass is never newer than its handshake. */
	if ((has_issuer_key = qdb_pass_issuer_key(issuer_key)))
		qdb_mac(issuer_key, "issuer", 6, issuer);
	await_input(port);
	receive_exactly(port, &first, 1, MSG_PEEK);
	if (first == QDB_PASS_TLS || first == QDB_PASS_LOCAL)
		accept_pass(port);
	else if (first == QDB_TOKEN_OFFER)
		accept_token(port);
	else
		accept_certificate(port);
	port->ssl_in_use = port->ssl != NULL;
	if (is_cancel_request(port))
		serve_cancel_request();
	qdb_await_hello(port);
	if ((router_certificate.cert != NULL || qdb_caller_token != 0) && qdb_next_message_is(QDB_FEED_REQUEST))
		qdb_serve_feed(&router_certificate);
	if (port->ssl != NULL && qdb_caller_token == 0 && qdb_next_message_is(QDB_READY))
		become_ready(port);
}

void
qdb_check_router(const QdbRouteHello *hello)
{
	const char *why;

	if (qdb_caller_token != 0)
	{
		qdb_check_link_token();
		return;
	}
	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	why = judge_router(&qdb_shared->state, hello);
	LWLockRelease(qdb_shared->state_lock);
	if (why != NULL)
		ereport(FATAL, (errcode(ERRCODE_CANNOT_CONNECT_NOW), errmsg("rejected connection from a router: %s", why)));
	if (router_certificate.cert != NULL && has_issuer_key)
		issue_pass(hello);
	explicit_bzero(issuer_key, sizeof(issuer_key));
	has_issuer_key = false;
}
