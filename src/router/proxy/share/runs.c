/*-------------------------------------------------------------------------
 *
 * runs.c
 *		Give brief requests to a backend of this node through shared memory, so that it need not sleep between them.
 *
 * base/router/queue.h has the protocol.  A run lasts only while it makes progress.  At anything else, such as a slow
 * request, a transaction block or an error of the link, the router ends the run.  The current request then gets the
 * link, and the later ones wait for another backend.  So at most one request of a backend is ever in doubt.
 *
 * The router's own memory says which session has which job.  Shared memory only says how far the backend has come.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/share/share.h"

uint32		qdb_nruns = 0;

static QdbRun runs[QDB_MAX_RUNS];
static dlist_head active = DLIST_STATIC_INIT(active);
static dlist_head unused;

static QdbSession **
session_of(QdbRun *run, uint16 job)
{
	return &run->sessions[job % QDB_RUN_DEPTH];
}

/* ---- submitting ---- */

bool
qdb_can_start_run(const QdbBackend *backend)
{
	return backend->link.member == qdb_router_state.self && qdb_nruns < QDB_MAX_RUNS;
}

static QdbRun *
take_unused_run(void)
{
	if (unused.head.next == NULL)
	{
		for (int i = 0; i < QDB_MAX_RUNS; i++)
		{
			runs[i].name.number = i;
			dlist_push_tail(&unused, &runs[i].node);
		}
	}
	return dlist_container(QdbRun, node, dlist_pop_head_node(&unused));
}

static void
record_job(QdbRun *run, QdbSession *session)
{
	run->backend->link.lease = session->link.lease;
	*session_of(run, run->submitted++) = session;
	qdb_buffer_clear(&session->link.socket.out);
	qdb_set_wait(session, QDB_WAIT_IN_RUN);
	session->share.backend = run->backend;
}

void
qdb_start_run(QdbBackend *backend, QdbSession *session)
{
	QdbRun	   *run = take_unused_run();
	const QdbBuffer *request = &session->link.socket.out;

	run->name.seed = qdb_next_lease(&backend->link);
	run->submitted = run->collected = 0;
	run->progress_us = qdb_router_now_us;
	run->backend = backend;
	dlist_push_tail(&active, &run->node);
	qdb_nruns++;
	qdb_set_run(backend, run);
	qdb_open_run(run->name);
	qdb_write_request(session, &backend->link, run->name.seed, run);
	qdb_buffer_add(&backend->link.socket.out, request->data, request->length);
	record_job(run, session);
}

bool
qdb_add_to_run(QdbRun *run, QdbSession *session)
{
	const QdbBuffer *request = &session->link.socket.out;

	qdb_write_request(session, &run->backend->link, qdb_next_lease(&run->backend->link), run);
	if (request->length > QDB_CELL_BYTES)
		session->share.slowness = QDB_SLOW;
	else if (run->submitted == QDB_MAX_JOBS || !qdb_submit_job(run->name, run->submitted, qdb_buffer_bytes(request)))
		run->is_closed = true;
	else
	{
		record_job(run, session);
		return true;
	}
	qdb_take_request_back(session);
	return false;
}

/* The first job is sent last, so that the backend finds the others. */
void
qdb_flush_runs(void)
{
	dlist_iter	iter;

	dlist_foreach(iter, &active)
	{
		QdbSocket  *socket = &dlist_container(QdbRun, node, iter.cur)->backend->link.socket;

		if (socket->out.length == 0)
			continue;
		qdb_socket_flush(socket);
		qdb_socket_watch(socket, true);
	}
}

/* As on a direct connection, what a client has sent is executed even if it has left. */
void
qdb_leave_run(QdbSession *session)
{
	QdbRun	   *run = session->share.backend->run;

	for (uint16 job = run->collected; job < run->submitted; job++)
	{
		if (*session_of(run, job) == session)
			*session_of(run, job) = NULL;
	}
	qdb_set_wait(session, QDB_WAIT_NONE);
}

/* ---- collecting ---- */

static void
relay_answer(QdbSession *session, QdbBytes answer)
{
	qdb_set_wait(session, QDB_WAIT_NONE);
	session->share.epoch = session->link.epoch;
	qdb_relay_answer(session, answer);
	session->link.lease = 0;
	if (session->stage == QDB_CLIENT_SERVED)
		qdb_finish_lease(session);
	qdb_steps->advance(session);
}

/* Returns false if the memory is damaged. */
static bool
relay_answers(QdbRun *run, const QdbRunState *state)
{
	uint8		answer[QDB_CELL_BYTES];
	uint32		length;

	if (state->submitted != run->submitted || state->answered < run->collected || state->answered > run->submitted)
		return false;
	while (run->collected < state->answered)
	{
		QdbSession *session = *session_of(run, run->collected);

		if (!qdb_read_cell(run->name, run->collected, true, answer, &length))
			return false;
		run->collected++;
		run->progress_us = qdb_router_now_us;
		if (session != NULL)
			relay_answer(session, (QdbBytes) {answer, length});
	}
	return true;
}

/* ---- the end of a run ---- */

/* A backend that has not finished may yet write to its cells, so those are used again as late as possible. */
static void
free_run(QdbRun *run)
{
	dlist_delete(&run->node);
	if (run->collected == run->submitted)
		dlist_push_head(&unused, &run->node);
	else
		dlist_push_tail(&unused, &run->node);
	run->is_closed = false;
	qdb_nruns--;
	qdb_set_run(run->backend, NULL);
}

/* Any of the remaining jobs may have been executed.  Their moves end the backend, and then search for receipts. */
static void
abandon_run(QdbRun *run)
{
	uint64		former = run->backend->link.name.id;

	ereport(LOG, (errmsg("[router] the queue of a shared backend has been overwritten")));
	for (uint16 job = run->collected; job < run->submitted; job++)
	{
		QdbSession *session = *session_of(run, job);

		if (session == NULL)
			continue;
		qdb_set_wait(session, QDB_WAIT_NONE);
		qdb_buffer_clear(&session->share.note);
		session->state.former = former;
		if (qdb_end_release(session))
			qdb_lose_link(session, QDB_LOSS_DEATH);
		qdb_steps->advance(session);
	}
	free_run(run);
	qdb_close_backend(run->backend);
}

static void
take_back_later_jobs(QdbRun *run)
{
	for (int job = run->submitted - 1; job > run->collected; job--)
	{
		QdbSession *session = *session_of(run, job);

		if (session == NULL)
			continue;
		qdb_take_request_back(session);
		qdb_set_wait(session, QDB_WAIT_FRESH);
	}
}

void
qdb_stop_run(QdbRun *run)
{
	QdbBackend *backend = run->backend;
	const QdbSocket *socket = &backend->link.socket;
	QdbRunState state;
	QdbSession *current;

	if (!qdb_close_run(run->name, &state) || !relay_answers(run, &state))
	{
		abandon_run(run);
		return;
	}
	take_back_later_jobs(run);
	free_run(run);
	if (run->collected == run->submitted)
	{
		if (socket->in.length > 0 || socket->read_closed)
			qdb_close_backend(backend);
	}
	else if ((current = *session_of(run, run->collected)) == NULL)
		qdb_close_backend(backend);
	else
	{
		qdb_hold_backend(current, backend);
		qdb_steps->advance(current);
	}
}

void
qdb_stop_all_runs(void)
{
	while (!dlist_is_empty(&active))
		qdb_stop_run(dlist_head_element(QdbRun, node, &active));
}

/* The steps of the sessions end no run, because only those of cancel requests do. */
void
qdb_collect_answers(void)
{
	dlist_mutable_iter iter;

	dlist_foreach_modify(iter, &active)
	{
		QdbRun	   *run = dlist_container(QdbRun, node, iter.cur);
		QdbRunState state;

		if (!qdb_read_run(run->name, &state) || state.is_closed || !relay_answers(run, &state) ||
			qdb_run_is_stalled(run->submitted - run->collected, qdb_router_now_us - run->progress_us))
			qdb_stop_run(run);
	}
}

/* A run that is still open will wake the router again. */
uint32
qdb_shortest_backlog(void)
{
	uint32		backlog = QDB_RUN_DEPTH;
	dlist_iter	iter;

	dlist_foreach(iter, &active)
	{
		QdbRunState state;

		if (!qdb_read_run(dlist_container(QdbRun, node, iter.cur)->name, &state) || state.is_closed)
			return 0;
		backlog = Min(backlog, state.submitted - state.answered);
	}
	return backlog;
}
