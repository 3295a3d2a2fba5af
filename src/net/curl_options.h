/*-------------------------------------------------------------------------
 *
 * curl_options.h
 *		Options of libcurl that differ between the supported versions.
 *
 * RHEL 9 and Ubuntu 22.04 have versions that predate both options.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_CURL_OPTIONS_H
#define QDB_NET_CURL_OPTIONS_H

#include <curl/curl.h>
#include <string.h>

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

#endif							/* QDB_NET_CURL_OPTIONS_H */
