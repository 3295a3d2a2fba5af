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
