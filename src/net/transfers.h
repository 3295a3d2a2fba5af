/*-------------------------------------------------------------------------
 *
 * transfers.h
 *		Set up HTTP requests with libcurl, and run them in a process that may wait.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_TRANSFERS_H
#define QDB_NET_TRANSFERS_H

#include "net/libraries.h"

/*
 * Create a handle that allows only these protocols: "http", "https" or "http,https".  Returns NULL if memory is short,
 * and throws an error if libcurl cannot be loaded.
 */
extern CURL *qdb_create_transfer(const char *url, const char *protocols, long connect_ms, long timeout_ms);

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
