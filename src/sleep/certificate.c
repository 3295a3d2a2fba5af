/*-------------------------------------------------------------------------
 *
 * certificate.c
 *		Wake the cluster before the router member's certificate expires.
 *
 * Only a voter can renew it, and clients that verify the HTTPS port would fail in a long sleep.
 *
 * Process: coordinator of a router member.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "datatype/timestamp.h"

#include "net/keys.h"
#include "net/tls.h"
#include "sleep/sleep.h"

/* If the renewal fails, the cluster is woken again only at the next check. */
#define CHECKS_PER_LIFETIME		20

/* A NULL time means now. */
static int64
seconds_between(const ASN1_TIME *from, const ASN1_TIME *to)
{
	int			days;
	int			seconds;

	return ASN1_TIME_diff(&days, &seconds, from, to) ? (int64) days * SECS_PER_DAY + seconds : 0;
}

bool
qdb_certificate_needs_cluster(void)
{
	static int64 next_us = 0;
	int64		life_s = qdb_certificate_lifetime_s;
	bool		due = false;
	X509	   *cert;

	if (qdb_co.now_us < next_us || qdb_company_certificates() || qdb_plaintext())
		return false;
	if ((cert = qdb_load_certificate(QDB_NODE_PEM)) != NULL)
	{
		life_s = Min(life_s, seconds_between(X509_get0_notBefore(cert), X509_get0_notAfter(cert)));
		due = 3 * seconds_between(NULL, X509_get0_notAfter(cert)) < life_s;
		X509_free(cert);
	}
	next_us = qdb_co.now_us + Max(life_s / CHECKS_PER_LIFETIME, 1) * USECS_PER_SEC;
	return due;
}
