/*-------------------------------------------------------------------------
 *
 * transfers.h
 *		Set up HTTP requests with libcurl, and run them in a process that may wait.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_TRANSFERS_H
#define QDB_NET_TRANSFERS_H

#include <curl/curl.h>
#include <string.h>

/* RHEL 9 and Ubuntu 22.04 have versions of libcurl that predate these two options. */

/* Allow only these protocols: "http", "https" or "http,https". */
static inline CURLcode
qdb_curl_set_protocols(CURL *easy, const char *protocols)
{
#if CURL_AT_LEAST_VERSION(7, 85, 0)
	return curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, protocols);
#else
	long		mask = 0;

	if (strcmp(protocols, "https") != 0)
		mask |= CURLPROTO_HTTP;
	if (strcmp(protocols, "http") != 0)
		mask |= CURLPROTO_HTTPS;
	return curl_easy_setopt(easy, CURLOPT_PROTOCOLS, mask);
#endif
}

/*
 * Do not wait for a pending host name lookup when a transfer ends.  Before
 * 7.87 that cannot be avoided, and the wait is bounded by the resolver's
 * timeout.
 */
static inline CURLcode
qdb_curl_set_quick_exit(CURL *easy)
{
#if CURL_AT_LEAST_VERSION(7, 87, 0)
	return curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
#else
	return CURLE_OK;
#endif
}

/* The body of a response.  A zero byte follows it. */
typedef struct QdbResponse
{
	char	   *data;
	size_t		length;
	size_t		size;			/* of data */
} QdbResponse;

/* Store the handle's response in buffer.  The transfer fails if it does not fit. */
extern void qdb_receive_into(CURL *curl, QdbResponse *response, char *buffer, size_t size);

/*
 * Like curl_easy_perform(), but runs n transfers concurrently and can be
 * canceled.  The handles are cleaned up if an error is thrown, and only then.
 */
extern void qdb_perform_transfers(CURL **handles, int n, CURLcode *codes);

#endif							/* QDB_NET_TRANSFERS_H */
