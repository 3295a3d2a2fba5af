/*-------------------------------------------------------------------------
 *
 * answers.c
 *		Put the response to a job of a run into shared memory, and take the next job from there.
 *
 * base/router/queue.h describes runs.  The response is collected below all other wrappers of the output.  If it has to
 * be flushed early, is too long, or does not end the lease, it goes through the link, and the run ends with it.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/share/share.h"

#include <poll.h>
#include <signal.h>

#include "libpq/libpq-be.h"
#include "miscadmin.h"
#include "port/pg_bswap.h"
#include "storage/ipc.h"

#include "base/router/queue.h"
#include "server/session/input.h"

/* While a run continues, its responses wait this long for others, so that the router wakes once for all of them. */
#define COLLECT_US		200
#define HEADER_BYTES	5

static const PQcommMethods *link_methods;
static PQcommMethods methods;

static QdbRunName run;
static uint16 job;
static bool is_complete;
static int64 woken_us;
static volatile sig_atomic_t is_flushing = false;
static volatile sig_atomic_t must_quit = false;

/* This has room for the terminating zero of a StringInfo. */
static char collected_bytes[QDB_CELL_BYTES + 2];
static StringInfoData collected = {.data = collected_bytes,.maxlen = sizeof(collected_bytes)};

/* Sends what has been collected.  Returns 0 or EOF. */
static int
use_link(void)
{
	int			end = collected.len;
	uint32		length;

	qdb_needs_link = true;
	collected.len = 0;
	for (int done = 0; done < end; done += 1 + length)
	{
		memcpy(&length, collected.data + done + 1, sizeof(length));
		length = pg_ntoh32(length);
		if (link_methods->putmessage(collected.data[done], collected.data + done + HEADER_BYTES, length - 4) != 0)
			return EOF;
	}
	return 0;
}

static int
put_message(char type, const char *body, size_t length)
{
	if (qdb_needs_link || is_complete || collected.len + HEADER_BYTES + length > QDB_CELL_BYTES)
		return use_link() != 0 ? EOF : link_methods->putmessage(type, body, length);
	qdb_append_message(&collected, type, body, length);
	return 0;
}

/* The router puts a job whose cell is damaged in doubt when the link ends. */
static void
take_job(uint16 next)
{
	static uint8 request[QDB_CELL_BYTES];
	uint32		length;

	if (!qdb_read_cell(run, next, false, request, &length))
		proc_exit(0);
	qdb_feed_input(request, length);
}

static bool
answer_in_cell(void)
{
	QdbRunState state;
	int64		now_us;

	if (!qdb_answer_job(run, job, (QdbBytes) {(const uint8 *) collected.data, collected.len}, &state))
		return false;
	collected.len = 0;
	qdb_needs_link = true;
	now_us = qdb_now_us();
	if (state.is_closed || now_us - woken_us >= COLLECT_US)
	{
		woken_us = now_us;
		qdb_wake_router();
	}
	if (!state.is_closed)
		take_job(state.answered);
	return true;
}

static int
flush(void)
{
	int			result;

	if (!qdb_needs_link && is_complete && answer_in_cell())
		return 0;
	if (use_link() != 0)
		return EOF;
	is_flushing = true;
	result = link_methods->flush();
	is_flushing = false;
	if (must_quit)
		(void) raise(SIGQUIT);
	return result;
}

/*
 * quickdie() can send nothing during a flush, where a busy backend is often preempted.  The router would then blame the
 * crash on the request that it has just given to this backend.  A writable socket takes a whole buffer without waiting.
 */
bool
qdb_postpone_quit(void)
{
	struct pollfd link = {.fd = MyProcPort->sock,.events = POLLOUT};
	int			saved = errno;

	must_quit = is_flushing && !proc_exit_inprogress && poll(&link, 1, 0) == 1;
	errno = saved;
	return must_quit;
}

void
qdb_watch_answers(void)
{
	link_methods = qdb_server_methods;
	methods = *link_methods;
	methods.putmessage = put_message;
	methods.flush = flush;
	qdb_server_methods = &methods;
}

void
qdb_begin_answer(const QdbSwitch *change)
{
	is_complete = false;
	qdb_needs_link = change->run == 0 || change->run > QDB_MAX_RUNS;
	if (qdb_needs_link)
		return;
	job = change->job;
	run = (QdbRunName) {change->run - 1, change->lease - (uint64) job * QDB_LEASE_STEP};
	if (job == 0)
		woken_us = qdb_now_us();
}

void
qdb_finish_answer(void)
{
	is_complete = true;
}

void
qdb_give_up_run(void)
{
	QdbRunState state;

	if (qdb_needs_link)
		return;
	qdb_needs_link = true;
	if (qdb_close_run(run, &state))
		qdb_wake_router();
}
