/*-------------------------------------------------------------------------
 *
 * share.h
 *		Let the sessions of a pool use the same backends in turn.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_SHARE_SHARE_H
#define QDB_ROUTER_PROXY_SHARE_SHARE_H

#include "router/proxy/request/request.h"

#include <sys/epoll.h>

#include "base/router/queue.h"
#include "core/router/sharing.h"

#define QDB_KEY_BYTES	32

/* Sessions that a backend could not tell apart after a switch. */
struct QdbGroup
{
	uint8		key[QDB_KEY_BYTES];
	QdbServer  *replica;		/* where read-only sessions are; NULL for the primary */
	bool		has_limits;		/* its role or database has a CONNECTION LIMIT */
	uint32		nsessions;
	uint32		nholders;		/* sessions that have a link */
	uint32		nbackends;		/* in the two lists */
	int64		served_us;		/* when one of those last got a request */
	dlist_head	vacant;			/* the most recently used first */
	dlist_head	runs;
	dlist_head	fresh;			/* these two have sessions, in order of arrival */
	dlist_head	overdue;
	bool		is_busy;		/* it is in qdb_busy_groups */
	dlist_node	busy;
};

/* The requests that a backend has been given at once; see base/router/queue.h. */
typedef struct QdbRun
{
	QdbRunName	name;
	uint16		submitted;
	uint16		collected;		/* the jobs before this have been relayed */
	int64		progress_us;	/* when the last one was */
	bool		is_closed;		/* it has refused a job */
	QdbSession *sessions[QDB_RUN_DEPTH];	/* by job; NULL if one has ended */
	QdbBackend *backend;
	dlist_node	node;
} QdbRun;

/* A shared backend that no session holds.  It is vacant, has a run, or waits for a login. */
struct QdbBackend
{
	QdbLink		link;
	QdbServer  *server;
	QdbGroup   *group;			/* NULL if it waits for a login */
	uint8		login_key[QDB_KEY_BYTES];
	QdbRun	   *run;
	int64		vacant_us;		/* since when */
	dlist_node	in_group;
	dlist_node	in_pool;		/* unless it has a run */
};

static inline uint64
qdb_next_lease(const QdbLink *link)
{
	return (link->lease != 0 ? link->lease : link->name.id) + QDB_LEASE_STEP;
}

static inline QdbBytes
qdb_string_bytes(const char *string)
{
	return (QdbBytes) {(const uint8 *) string, strlen(string) + 1};
}

/* Sets the fields that every kind has. */
static inline QdbSwitch
qdb_make_switch(const QdbSession *session, QdbSwitchKind kind)
{
	return (QdbSwitch) {
		.kind = kind,.lease = session->link.lease,.client_pid = qdb_read_u32(session->cancel_key),
		.host = qdb_string_bytes(session->host),.port = qdb_string_bytes(session->port)
	};
}

/* ---- groups.c ---- */

/* Those whose sessions may be waiting. */
extern dlist_head qdb_busy_groups;

/* These two keys describe the session's link too. */
extern void qdb_join_group(QdbSession *session);
extern void qdb_compute_login_key(const QdbSession *session, uint8 *key);

extern void qdb_leave_group(QdbSession *session);
extern void qdb_free_group_if_unused(QdbGroup *group);
extern void qdb_set_wait(QdbSession *session, QdbWait wait);

/* Must be called after a session has got or lost a link. */
extern void qdb_count_holder(QdbSession *session);

/* ---- backends.c ---- */

/* The oldest first. */
extern dlist_head qdb_vacant_backends;
extern dlist_head qdb_login_backends;

/* Returns NULL for other sockets. */
extern QdbBackend *qdb_backend_of(QdbSocket *socket);

/* Does the link lead to a server that should get further requests? */
extern bool qdb_link_is_reusable(const QdbLink *link);

/* The first takes the session's link, and the second gives it one.  "group" is NULL for logins. */
extern QdbBackend *qdb_take_backend(QdbSession *session, QdbGroup *group);
extern void qdb_give_backend(QdbBackend *backend, QdbSession *session);

extern void qdb_set_run(QdbBackend *backend, QdbRun *run);
extern void qdb_close_backend(QdbBackend *backend);

/*
 * Closes the vacant backends whose room is wanted.  "newest" may be NULL, and goes too if the pool is still too large.
 */
extern void qdb_trim_pool(QdbServer *server, QdbBackend *newest);

/* Closes those that wait and are of no use, or all that wait. */
extern void qdb_review_backends(bool closes_all);

/* ---- logins.c ---- */

/* Gives the session a link in stage LOGIN, if a backend on its link.member is waiting for such a login. */
extern bool qdb_take_login_backend(QdbSession *session);

/* Takes the link of a session that has just logged in, unless the pool needs it more. */
extern bool qdb_keep_for_logins(QdbSession *session);

/* ---- leases.c ---- */

/* Puts the switch and the request into the output of the session's link, which is otherwise not connected yet. */
extern void qdb_write_request(QdbSession *session, const QdbLink *link, uint64 lease, const QdbRun *run);

/* The request has not begun, and never will in that backend. */
extern void qdb_take_request_back(QdbSession *session);

/* The backend has the session's request. */
extern void qdb_hold_backend(QdbSession *session, QdbBackend *backend);

/* Called after a response from a run. */
extern void qdb_finish_lease(QdbSession *session);

/* Called before and after the messages of a link are processed. */
extern void qdb_check_lease(QdbSession *session);
extern void qdb_end_lease(QdbSession *session);

/* ---- runs.c ---- */
extern uint32 qdb_nruns;

extern bool qdb_can_start_run(const QdbBackend *backend);
extern void qdb_start_run(QdbBackend *backend, QdbSession *session);

/* Returns false if the session is still waiting, and then has changed what it can choose from. */
extern bool qdb_add_to_run(QdbRun *run, QdbSession *session);

/* These three advance sessions, so only a cancel request may call them during a session's step. */
extern void qdb_collect_answers(void);
extern void qdb_stop_run(QdbRun *run);
extern void qdb_stop_all_runs(void);

extern void qdb_flush_runs(void);
extern void qdb_leave_run(QdbSession *session);

/* Returns the number of jobs that the least busy backend has yet to answer, or 0 if a run has ended. */
extern uint32 qdb_shortest_backlog(void);

/* ---- dispatch.c ---- */

/* "waits" says whether the session needs a server.  Returns true if it need not seek a new backend. */
extern bool qdb_rely_on_group(QdbSession *session, bool waits);

extern void qdb_dispatch_requests(void);
extern bool qdb_share_event(QdbSocket *socket);

/* Like epoll_wait(), but also ends when a run needs the router. */
extern int	qdb_await_events(struct epoll_event *events, int room, int ms);

/* After the server has exited, the router shares no memory with backends. */
extern void qdb_use_queue(bool uses);

extern void qdb_withdraw_from_sharing(QdbSession *session);
extern void qdb_close_shared_backends(void);

#endif							/* QDB_ROUTER_PROXY_SHARE_SHARE_H */
