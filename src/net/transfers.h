/*-------------------------------------------------------------------------
 *
 * transfers.h
 *		Run HTTP requests in a process that may wait.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_TRANSFERS_H
#define QDB_NET_TRANSFERS_H

#include <curl/curl.h>

/*
 * Like curl_easy_perform(), but runs n transfers concurrently and can be
 * canceled.  The handles are cleaned up if an error is thrown, and only then.
 */
extern void qdb_perform_transfers(CURL **handles, int n, CURLcode *codes);

#endif							/* QDB_NET_TRANSFERS_H */
