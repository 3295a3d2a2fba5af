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

/* RHEL 9 and Ubuntu 22.04 have versions of libcurl that predate CURLOPT_PROTOCOLS_STR and CURLOPT_QUICK_EXIT. */
static CURLcode
set_protocols(CURL *curl, const char *protocols)
{
#if CURL_AT_LEAST_VERSION(7, 85, 0)
	return qdb_curl.easy_setopt(curl, CURLOPT_PROTOCOLS_STR, protocols);
#else
	long		mask = 0;

	if (strcmp(protocols, "https") != 0)
		mask |= CURLPROTO_HTTP;
	if (strcmp(protocols, "http") != 0)
		mask |= CURLPROTO_HTTPS;
	return qdb_curl.easy_setopt(curl, CURLOPT_PROTOCOLS, mask);
#endif
}

CURL *
qdb_create_transfer(const char *url, const char *protocols, long connect_ms, long timeout_ms)
{
	CURL	   *curl;

	(void) qdb_load_curl(ERROR);
	curl = qdb_curl.easy_init();
	if (curl == NULL || qdb_curl.easy_setopt(curl, CURLOPT_URL, url) != CURLE_OK ||
		set_protocols(curl, protocols) != CURLE_OK)
	{
		qdb_curl.easy_cleanup(curl);
		return NULL;
	}
	qdb_curl.easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	qdb_curl.easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, connect_ms);
	qdb_curl.easy_setopt(curl, CURLOPT_TIMEOUT_MS, timeout_ms);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
	/* Without this, the end of a transfer waits for a pending host name lookup, up to the resolver's timeout. */
	qdb_curl.easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L);
#endif
	return curl;
}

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
	qdb_curl.easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
	qdb_curl.easy_setopt(curl, CURLOPT_WRITEDATA, response);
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
	result = qdb_curl.multi_perform(multi, running);
	sigprocmask(SIG_SETMASK, &before, NULL);
	return result;
}

static void
run_transfers(CURLM *multi, CURL **handles, int n, CURLcode *codes)
{
	int			running = 0;

	for (int i = 0; i < n; i++)
		running += qdb_curl.multi_add_handle(multi, handles[i]) == CURLM_OK;
	while (running > 0 && advance(multi, &running) == CURLM_OK)
	{
		const CURLMsg *message;
		int			left;

		while ((message = qdb_curl.multi_info_read(multi, &left)) != NULL)
		{
			for (int i = 0; i < n; i++)
			{
				if (message->msg == CURLMSG_DONE && message->easy_handle == handles[i])
					codes[i] = message->data.result;
			}
		}
		if (running > 0)
			(void) qdb_curl.multi_poll(multi, NULL, 0, POLL_MS, NULL);
		CHECK_FOR_INTERRUPTS();
	}
}

static void
release_multi(CURLM *multi, CURL **handles, int n)
{
	for (int i = 0; i < n; i++)
		qdb_curl.multi_remove_handle(multi, handles[i]);
	qdb_curl.multi_cleanup(multi);
}

void
qdb_perform_transfers(CURL **handles, int n, CURLcode *codes)
{
	CURLM	   *multi = qdb_curl.multi_init();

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
			qdb_curl.easy_cleanup(handles[i]);
		PG_RE_THROW();
	}
	PG_END_TRY();
	release_multi(multi, handles, n);
}
