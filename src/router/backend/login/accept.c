/*-------------------------------------------------------------------------
 *
 * accept.c
 *		Accept a connection from a router, and authenticate its client.
 *
 * PostgreSQL itself authenticates the client.  Before it consults pg_hba.conf, we replace the
 * connection's address, certificate and startup parameters with those of the client.  We trust the
 * router for these because it has proved that it is a member.  This way PostgreSQL's own
 * authentication methods apply, and the router never sees a password verifier.
 *
 * The router of a cluster link is not a member, so its own address is kept, and it cannot forward a
 * client certificate.
 *
 * qdb_accept_router runs while the startup packet is being processed.  The process has no PGPROC yet
 * and must not take locks, so checks against the replicated state are deferred to qdb_admit_router.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "catalog/pg_authid.h"
#include "catalog/pg_database.h"
#include "libpq/crypt.h"
#include "libpq/libpq.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "server/client.h"
#include "storage/ipc.h"
#include "utils/acl.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/relcache.h"
#include "utils/syscache.h"

#include "base/status.h"
#include "base/wal/holdup.h"

#define OPENING_US		INT64CONST(200000)

static int	role_limit = -1;
static int	database_limit = -1;

/* Consumes one certificate from the front of der. */
static X509 *
take_certificate(QdbBytes *der)
{
	const uint8 *end = der->data + der->length;
	X509	   *certificate = d2i_X509(NULL, &der->data, der->length);

	if (certificate == NULL)
		qdb_reject_link("could not parse a forwarded certificate");
	der->length = end - der->data;
	return certificate;
}

static X509 *
read_certificate(QdbBytes der)
{
	return take_certificate(&der);
}

/* The router has verified the certificate with its own node's settings, which may trust different CAs. */
static void
verify_client_certificate(X509 *certificate, QdbBytes intermediates)
{
	STACK_OF(X509) * chain = sk_X509_new_null();
	const char *why;

	while (intermediates.length > 0)
	{
		if (chain == NULL || !sk_X509_push(chain, take_certificate(&intermediates)))
			qdb_reject_link("out of memory");
	}
	why = qdb_verify_client_certificate(certificate, chain);
	sk_X509_pop_free(chain, X509_free);
	if (why != NULL)
		ereport(FATAL, (errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
						errmsg("node \"%s\" does not accept the client certificate: %s", qdb_node_name, why)));
}

/* An embedded null byte would truncate the name, possibly to that of another user. */
static char *
copy_name(const char *name, long length)
{
	if (length > 0 && memchr(name, '\0', length) != NULL)
		ereport(FATAL, (errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
						errmsg("client certificate name contains an embedded null byte")));
	return length > 0 ? pnstrdup(name, length) : pstrdup("");
}

static void
take_client_certificate(Port *port, const QdbRouteHello *hello)
{
	X509	   *certificate = read_certificate(hello->client_certificate);
	X509_NAME  *subject = X509_get_subject_name(certificate);
	int			position = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
	BIO		   *printed = BIO_new(BIO_s_mem());
	char	   *text;
	long		length;

	verify_client_certificate(certificate, hello->client_chain);
	if (printed == NULL || X509_NAME_print_ex(printed, subject, 0, XN_FLAG_RFC2253) < 0)
		qdb_reject_link("could not read the subject name of the client certificate");
	length = BIO_get_mem_data(printed, &text);
	port->peer_dn = copy_name(text, length);
	BIO_free(printed);
	if (position >= 0)
	{
		const ASN1_STRING *name = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, position));

		port->peer_cn = copy_name((const char *) ASN1_STRING_get0_data(name), ASN1_STRING_length(name));
	}
	port->peer = certificate;
	port->peer_cert_valid = true;
}

static bool
is_offered(QdbBytes letters, const char *feature)
{
	return memchr(letters.data, feature[0], letters.length) != NULL;
}

/* "name" is the one after the client's parameters, or NULL. */
static void
take_offers(Port *port, const char *name, QdbBytes letters)
{
	if (name == NULL || strcmp(name, QDB_ROUTE_OFFERS) != 0 || !is_offered(letters, QDB_FEATURE_SUPPLY))
		ereport(FATAL,
				(errcode(ERRCODE_SQLSERVER_REJECTED_ESTABLISHMENT_OF_SQLCONNECTION),
				 errmsg("the router runs a release of QuantaDB before %s", QDB_OLDEST_RELEASE),
				 errdetail("Node \"%s\" supports the routers of release %s and later.",
						   qdb_node_name, QDB_OLDEST_RELEASE),
				 errhint("Install release %s on the router's node, unless it has been upgraded already, and reconnect.",
						 QDB_OLDEST_RELEASE)));
	qdb_router_confirms = is_offered(letters, QDB_FEATURE_CONFIRM);

	/* The route can be the default of a port, so the client may not have named it. */
	qdb_session_splits = qdb_caller_token == 0 && is_offered(letters, QDB_FEATURE_SPLIT);
	qdb_router_follows = qdb_session_splits && is_offered(letters, QDB_FEATURE_STAND_IN);
	qdb_router_shares = qdb_caller_token == 0 && !qdb_session_splits && qdb_distribution == NULL &&
		is_offered(letters, QDB_FEATURE_SHARE);
	if (qdb_session_splits)
		port->guc_options = lappend(lappend(port->guc_options, pstrdup("quantadb.route")), pstrdup("auto"));
}

static void
take_parameters(Port *port, QdbBytes parameters)
{
	const char *name;
	const char *value;

	/*
	 * The link's own startup packet was sent before TLS, so it cannot be
	 * trusted.
	 */
	if (port->user_name != NULL || port->database_name != NULL || port->cmdline_options != NULL ||
		port->guc_options != NIL || am_walsender)
		qdb_reject_link("the startup packet contains unexpected parameters");
	while ((name = qdb_take_string(&parameters)) != NULL && (value = qdb_take_string(&parameters)) != NULL)
	{
		if (strcmp(name, "user") == 0)
			port->user_name = pstrdup(value);
		else if (strcmp(name, "database") == 0)
			port->database_name = pstrdup(value);
		else if (strcmp(name, "replication") == 0 && qdb_caller_token != 0)
		{
			am_walsender = true;
			am_db_walsender = strcmp(value, "database") == 0;
		}
		else if (strcmp(name, "options") == 0)
			port->cmdline_options = pstrdup(value);
		else
			port->guc_options = lappend(lappend(port->guc_options, pstrdup(name)), pstrdup(value));
		if (strcmp(name, "application_name") == 0)
			port->application_name = qdb_clean_ascii(value);
	}
	take_offers(port, name, parameters);
}

/*
 * hostssl, hostnossl and the offer of channel binding must reflect the client's connection, not the
 * link.  Overriding ssl_in_use is safe because PostgreSQL does no I/O until its next message, which
 * restores the flag.
 */
void
qdb_override_ssl_in_use(Port *port)
{
	port->ssl_in_use = qdb_route_hello->server_certificate.length > 0;
	qdb_client_lacks_tls = !port->ssl_in_use;
}

void
qdb_restore_ssl_in_use(Port *port)
{
	port->ssl_in_use = port->ssl != NULL;
}

/*
 * A client without TLS may announce that it supports channel binding, which PostgreSQL treats as a
 * downgrade attack if ssl_in_use is set.  So buffer the client's response first, and override the flag
 * while PostgreSQL checks it.
 */
void
qdb_after_sasl_offer(Port *port)
{
	pq_flush();
	pq_startmsgread();
	if (pq_peekbyte() == EOF)
		proc_exit(0);			/* psql disconnects to prompt for a password */
	pq_endmsgread();
	qdb_override_ssl_in_use(port);
}

static bool
is_valid_for_caller(const QdbRouteHello *hello)
{
	return hello->caller.cluster_id[0] != '\0' && hello->member == 0 && !hello->ends_tls &&
		hello->client_certificate.length == 0 && !(hello->resumes && am_walsender);
}

static void
set_tcp_default(const Port *port, int option, int configured, int value)
{
	if (configured == 0 && setsockopt(port->sock, IPPROTO_TCP, option, &value, sizeof(value)) != 0)
		ereport(LOG, (errmsg("[router] could not set the TCP keepalives of a routed session: %m")));
}

/*
 * The clients of a lost router reconnect at once, and would wait two hours for the locks of their own abandoned
 * transactions.  qdb_end_output() handles the case in which TCP sends no keepalives.
 */
static void
shorten_keepalives(const Port *port)
{
	if (port->laddr.addr.ss_family == AF_UNIX)
		return;
	set_tcp_default(port, TCP_KEEPIDLE, port->keepalives_idle, 10);
	set_tcp_default(port, TCP_KEEPINTVL, port->keepalives_interval, 2);
	set_tcp_default(port, TCP_KEEPCNT, port->keepalives_count, 5);
}

void
qdb_accept_router(Port *port)
{
	static QdbNote note;
	const QdbRouteHello *hello = &note.hello;

	shorten_keepalives(port);
	qdb_shake_hands(port);
	if (qdb_next_message_is(QDB_EARLY_NOTE))
	{
		qdb_receive_any_note(QDB_EARLY_NOTE, 1U << QDB_NOTE_ANNOUNCE, &note);
		qdb_take_announcement(&note.announcement);
		qdb_await_hello(port);
	}
	qdb_receive_note(QDB_NOTE_HELLO, &note);
	if (hello->ends_tls || port->ssl == NULL)
	{
		if (hello->server_certificate.length > 0)
			qdb_reject_link("the router requested an unencrypted connection for a client that uses TLS");
		SSL_free(port->ssl);
		port->ssl = NULL;
		port->ssl_in_use = false;
	}
	take_parameters(port, hello->parameters);
	if (qdb_caller_token != 0 ? !is_valid_for_caller(hello) : hello->caller.cluster_id[0] != '\0')
		qdb_reject_link("the router's greeting does not match its credentials");
	if (qdb_caller_token == 0 && !qdb_take_address(port, hello->member, hello->host, hello->port))
		qdb_reject_link("the router sent an invalid client address");
	qdb_expect_client_certificates();
	if (hello->client_certificate.length > 0 && qdb_has_client_cas())
		take_client_certificate(port, hello);
	qdb_route_hello = hello;
	if (hello->resumes)
		qdb_skip_password();
	else if (hello->server_certificate.length > 0)
	{
		/* SCRAM binds the exchange to the certificate that the client saw. */
		if (!SSL_use_certificate(port->ssl, read_certificate(hello->server_certificate)))
			qdb_reject_link("could not use the SSL certificate that the router presents to clients, which may be too weak");
	}

	/* A cluster link's client is on loopback, and the rest is encrypted. */
	if (qdb_caller_token == 0)
		qdb_override_ssl_in_use(port);
}

/* Runs before the client is asked for credentials, so that the router can still try another node. */
void
qdb_admit_router(Port *port)
{
	const QdbRouteHello *hello = qdb_route_hello;
	int64		deadline = qdb_now_us() + OPENING_US;

	qdb_restore_ssl_in_use(port);
	qdb_check_router(hello);
	while (!qdb_serves_route())
	{
		if (hello->epoch == 0 || qdb_now_us() > deadline)
			ereport(FATAL, (errcode(ERRCODE_CANNOT_CONNECT_NOW),
							hello->epoch == 0 ? errmsg("node \"%s\" is not currently accepting read-only sessions", qdb_node_name) :
							errmsg("node \"%s\" is not the primary", qdb_node_name)));
		pg_usleep(1000);
		CHECK_FOR_INTERRUPTS();
	}
	while (qdb_is_behind_session())
	{
		if (qdb_now_us() > deadline || (qdb_session_splits && qdb_replay_is_stale()))
			ereport(FATAL, (errcode(ERRCODE_CANNOT_CONNECT_NOW),
							errmsg("replica \"%s\" has not yet replayed all changes that the session may have read", qdb_node_name)));
		pg_usleep(1000);
		CHECK_FOR_INTERRUPTS();
	}
}

/*
 * The hash changes when the role is re-created or its password changes.  Returns false if the method
 * needs a password and the role has no valid one: any member could compute that hash.
 */
static bool
hash_credential(const char *user, QdbTicket *ticket)
{
	const char *detail;
	bool		by_password = ticket->method == uaSCRAM || ticket->method == uaMD5 || ticket->method == uaPassword;
	const char *verifier = by_password ? get_role_password(user, &detail) : NULL;
	char	   *text = psprintf("%u %s", get_role_oid(user, true), verifier != NULL ? verifier : "");

	if (!EVP_Digest(text, strlen(text), ticket->credential, NULL, EVP_sha256(), NULL))
		elog(ERROR, "could not compute the hash of the role's credentials");
	qdb_seal_ticket(ticket);
	return !by_password || verifier != NULL;
}

static QdbTicket
make_ticket(const Port *port)
{
	QdbTicket	ticket = {.method = port->hba->auth_method,.certified = port->hba->clientcert};
	const char *identity = qdb_client_identity(port);

	if (identity != NULL && strlen(identity) < sizeof(ticket.identity))
		strcpy(ticket.identity, identity);
	(void) hash_credential(port->user_name, &ticket);
	return ticket;
}

static void
check_ticket(Port *port, const QdbTicket *ticket)
{
	QdbTicket	now = *ticket;
	const char *why = NULL;

	if (!hash_credential(port->user_name, &now) || !qdb_same_bytes(now.credential, ticket->credential, sizeof(now.credential)))
		why = "The role was re-created, or its password has changed or expired, since the session logged in.";
	else if (!qdb_rule_accepts(ticket->method))
		why = "The pg_hba.conf file of that node requires a different authentication method.";
	if (why != NULL)
		ereport(FATAL, (errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
						errmsg("could not move the session to node \"%s\"", qdb_node_name),
						errdetail("%s", why), errhint("Reconnect to authenticate again.")));
	if (ticket->identity[0] != '\0')
		qdb_set_client_identity(port, ticket->identity, ticket->method);
}

/* No database has been chosen yet, and the indexes of the shared catalogs may not be usable either. */
static void
look_up_connection_limits(const Port *port)
{
	Relation	databases = table_open(DatabaseRelationId, AccessShareLock);
	HeapTuple	row = SearchSysCache1(AUTHNAME, CStringGetDatum(port->user_name));
	ScanKeyData name;
	SysScanDesc scan;

	if (HeapTupleIsValid(row))
	{
		role_limit = ((Form_pg_authid) GETSTRUCT(row))->rolconnlimit;
		ReleaseSysCache(row);
	}
	ScanKeyInit(&name, Anum_pg_database_datname, BTEqualStrategyNumber, F_NAMEEQ, CStringGetDatum(port->database_name));
	scan = systable_beginscan(databases, DatabaseNameIndexId, criticalSharedRelcachesBuilt, NULL, 1, &name);
	if (HeapTupleIsValid(row = systable_getnext(scan)))
		database_limit = ((Form_pg_database) GETSTRUCT(row))->datconnlimit;
	systable_endscan(scan);
	table_close(databases, AccessShareLock);
}

bool
qdb_has_connection_limits(void)
{
	return role_limit >= 0 || database_limit >= 0;
}

void
qdb_report_connection_limits(void)
{
	char		body[sizeof(QDB_LIMITS_PARAMETER) + 32];
	int			length;

	if (!qdb_has_connection_limits())
		return;
	length = snprintf(body, sizeof(body), "%s%c%d %d", QDB_LIMITS_PARAMETER, '\0', role_limit, database_limit);
	pq_putmessage(QDB_MSG_PARAMETER_STATUS, body, length + 1);
}

void
qdb_send_ticket(const Port *port)
{
	qdb_put_note(NULL, &(QdbNote) {.kind = QDB_NOTE_TICKET,.ticket = make_ticket(port)});
}

/* Called after PostgreSQL has authenticated the client. */
void
qdb_finish_login(Port *port)
{
	/*
	 * The ident server was queried about a connection to this port, which is
	 * not the client's connection.
	 */
	if (port->hba->auth_method == uaIdent)
		ereport(FATAL, (errcode(ERRCODE_INVALID_AUTHORIZATION_SPECIFICATION),
						errmsg("ident authentication is not supported through the router"),
						errhint("%s", qdb_primary_hint())));
	if (!am_walsender)
		qdb_install_shutdown_grace();
	qdb_login_is_superuser = superuser_arg(get_role_oid(port->user_name, true));
	if (qdb_route_hello->resumes)
	{
		check_ticket(port, &qdb_route_hello->ticket);
		qdb_restore_rule(port);
	}
	else
	{
		if (qdb_caller_token == 0 && !qdb_login_is_superuser)
			look_up_connection_limits(port);
		qdb_send_ticket(port);
	}
}
