/*-------------------------------------------------------------------------
 *
 * transfers.c
 *		Run HTTP requests in a process that may wait.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "miscadmin.h"

#include "net/transfers.h"

#define POLL_MS		100

/* Called by libcurl, so it must not throw an error. */
static size_t
receive(char *data, size_t size, size_t count, void *arg)
{
	QdbResponse *response = arg;
	size_t		length = size * count;

	if (length >= response->size - response->length)
		return 0;
	memcpy(response->data + response->length, data, length);
	response->length += length;
	response->data[response->length] = '\0';
	return length;
}

void
qdb_receive_into(CURL *curl, QdbResponse *response, char *buffer, size_t size)
{
	response->data = buffer;
	response->length = 0;
	response->size = size;
	buffer[0] = '\0';
	curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
	curl_easy_setopt(curl, CURLOPT_WRITEDATA, response);
}

/*
 * libcurl starts threads to resolve names.  They must not receive this
 * process's signals, whose handlers assume a single thread.
 */
static CURLMcode
advance(CURLM *multi, int *running)
{
	sigset_t	all;
	sigset_t	before;
	CURLMcode	result;

	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	result = curl_multi_perform(multi, running);
	sigprocmask(SIG_SETMASK, &before, NULL);
	return result;
}

static void
run_transfers(CURLM *multi, CURL **handles, int n, CURLcode *codes)
{
	int			running = 0;

	for (int i = 0; i < n; i++)
		running += curl_multi_add_handle(multi, handles[i]) == CURLM_OK;
	while (running > 0 && advance(multi, &running) == CURLM_OK)
	{
		const CURLMsg *message;
		int			left;

		while ((message = curl_multi_info_read(multi, &left)) != NULL)
		{
			for (int i = 0; i < n; i++)
			{
				if (message->msg == CURLMSG_DONE && message->easy_handle == handles[i])
					codes[i] = message->data.result;
			}
		}
		if (running > 0)
			(void) curl_multi_poll(multi, NULL, 0, POLL_MS, NULL);
		CHECK_FOR_INTERRUPTS();
	}
}

static void
release_multi(CURLM *multi, CURL **handles, int n)
{
	for (int i = 0; i < n; i++)
		curl_multi_remove_handle(multi, handles[i]);
	curl_multi_cleanup(multi);
}

void
qdb_perform_transfers(CURL **handles, int n, CURLcode *codes)
{
	CURLM	   *multi = curl_multi_init();

	for (int i = 0; i < n; i++)
		codes[i] = CURLE_OUT_OF_MEMORY;
	if (multi == NULL)
		return;
	PG_TRY();
	{
		run_transfers(multi, handles, n, codes);
	}
	PG_CATCH();
	{
		release_multi(multi, handles, n);
		for (int i = 0; i < n; i++)
			curl_easy_cleanup(handles[i]);
		PG_RE_THROW();
	}
	PG_END_TRY();
	release_multi(multi, handles, n);
}
