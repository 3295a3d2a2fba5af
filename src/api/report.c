/*-------------------------------------------------------------------------
 *
 * report.c
 *		quantadb_report(): fetch each member's part of a bug report.
 *
 * The members are asked over HTTP, all at once and with this member's certificate.  That needs neither a primary nor a
 * coordinator, and it reaches witnesses and members that accept no sessions.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "api/membership.h"
#include "api/sql.h"
#include "base/monitor/kept_report.h"
#include "base/rows.h"
#include "core/state/input.h"
#include "net/tls.h"
#include "net/transfers.h"

#define MAX_TIMEOUT_MS	(24 * 3600 * 1000)

PG_FUNCTION_INFO_V1(qdb_sql_report);

typedef struct Part
{
	const char *report;			/* or NULL */
	const char *missing;		/* why it is absent or incomplete, or NULL */
} Part;

static CURL *
prepare_request(const QdbMember *member, QdbTokenText *trust, long timeout_ms)
{
	const char *protocol = qdb_plaintext() ? "http" : "https";
	bool		external = qdb_company_certificates();
	char		address[QDB_ADDRESS_SIZE];
	CURL	   *curl;

	qdb_write_address(member->host, member->http_port, address);
	curl = qdb_create_transfer(psprintf("%s://%s/report", protocol, address), protocol, timeout_ms, timeout_ms);
	if (curl == NULL)
		return NULL;
	qdb_curl.easy_setopt(curl, CURLOPT_PROXY, "");
	if (qdb_plaintext())
		return curl;
	qdb_require_cluster_certificate(curl, trust);

	/* An external CA's certificate must name the node, but need not name its host. */
	qdb_curl.easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
	qdb_curl.easy_setopt(curl, CURLOPT_SSLCERT, external ? qdb_tls_cert_file : QDB_NODE_PEM);
	qdb_curl.easy_setopt(curl, CURLOPT_SSLKEY, external ? qdb_tls_key_file : QDB_NODE_PEM);
	qdb_curl.easy_setopt(curl, CURLOPT_KEYPASSWD, qdb_passphrase() != NULL ? qdb_passphrase() : "");
	return curl;
}

static void
take_response(Part *part, CURLcode code, long http_status, const char *body)
{
	if (code != CURLE_OK)
		part->missing = psprintf("could not reach the node's HTTP port: %s", qdb_curl.easy_strerror(code));
	else if (http_status != 200)
		part->missing = psprintf("the node answered with HTTP status %ld", http_status);
	else
		part->report = body;
}

static void
fetch_parts(const QdbState *state, Part *parts, long timeout_ms)
{
	QdbTokenText trust = {0};
	CURL	   *handles[QDB_MAX_MEMBERS];
	CURLcode	codes[QDB_MAX_MEMBERS];
	QdbResponse responses[QDB_MAX_MEMBERS];
	Part	   *asked[QDB_MAX_MEMBERS];
	int			n = 0;

	/* If the CA's certificate is unreadable, no member is trusted, and each is named as missing. */
	(void) qdb_authority_hash(trust.ca_hash);
	for (uint32 i = 0; i < state->nmembers; i++)
	{
		handles[n] = prepare_request(&state->members[i], &trust, timeout_ms);
		if (handles[n] == NULL)
		{
			take_response(&parts[i], CURLE_OUT_OF_MEMORY, 0, NULL);
			continue;
		}
		qdb_receive_into(handles[n], &responses[n], palloc(QDB_REPORT_BYTES), QDB_REPORT_BYTES);
		asked[n++] = &parts[i];
	}
	if (n > 0)
		qdb_perform_transfers(handles, n, codes);
	for (int i = 0; i < n; i++)
	{
		long		http_status = 0;

		qdb_curl.easy_getinfo(handles[i], CURLINFO_RESPONSE_CODE, &http_status);
		qdb_curl.easy_cleanup(handles[i]);
		take_response(asked[i], codes[i], http_status, responses[i].data);
	}
}

Datum
qdb_sql_report(PG_FUNCTION_ARGS)
{
	Part		parts[QDB_MAX_MEMBERS];
	const char *no_curl;
	const QdbStatus *status;
	int64		timeout_ms;
	bool		is_listed = false;

	qdb_require_admin("make a report");
	qdb_require_arguments(fcinfo, 1);
	timeout_ms = qdb_interval_us(PG_GETARG_INTERVAL_P(0)) / 1000;
	if (timeout_ms < 1 || timeout_ms > MAX_TIMEOUT_MS)
		ereport(ERROR, (errcode(ERRCODE_INVALID_PARAMETER_VALUE), errmsg("timeout must be between 1 ms and 1 day")));
	(void) qdb_begin_set(fcinfo);
	status = qdb_collect_status();
	no_curl = qdb_load_curl(LOG) != NULL ? "could not load libcurl" : NULL;
	for (uint32 i = 0; i < status->state->nmembers; i++)
		parts[i] = (Part) {.missing = no_curl};
	if (no_curl == NULL)
		fetch_parts(status->state, parts, (long) timeout_ms);
	for (uint32 i = 0; i < status->state->nmembers; i++)
	{
		const QdbMember *member = &status->state->members[i];

		if (member->id == status->self && parts[i].report == NULL)
			parts[i] = (Part) {.report = qdb_make_report(status).data};
		is_listed |= member->id == status->self;
		QDB_PUT_ROW(fcinfo, QDB_TEXT(member->name), QDB_TEXT(parts[i].report), QDB_TEXT(parts[i].missing));
	}
	if (!is_listed)
		QDB_PUT_ROW(fcinfo, QDB_TEXT(qdb_node_name), QDB_TEXT(qdb_make_report(status).data),
					QDB_TEXT("this server is not a member that stores data, or does not know its cluster yet"));
	return (Datum) 0;
}
