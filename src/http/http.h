/* http.h - what the files of the HTTP worker share, also with the features */
#ifndef QDB_HTTP_H
#define QDB_HTTP_H

#include "postgres.h"

#include "lib/stringinfo.h"

#include "base/monitor/usage.h"
#include "base/status.h"
#include "http/body.h"

#define QDB_HTTP_MAX_BODY	8192
#define QDB_HTTP_MAX_ARGUMENTS	16

/* Methods a path knows; each path that knows GET knows HEAD and OPTIONS too. */
#define QDB_METHOD_GET		0x01
#define QDB_METHOD_POST		0x02
#define QDB_METHOD_PATCH	0x04
#define QDB_METHOD_DELETE	0x08
#define QDB_METHOD_OPTIONS	0x10
#define QDB_METHOD_OTHER	0x20

typedef struct QdbHttpRequest
{
	int			method;			/* one of the above; HEAD counts as GET */
	const char *path;
	bool		wants_html;
	bool		navigates;		/* has a header that browsers send when they open a page */
	bool		probe_only;		/* from another host, without the TLS that
								 * quantadb.http_tls demands */
	bool		local;			/* see qdb_http_is_local() */
	const char *lag;			/* query arguments; NULL: not given, "": no
								 * value */
	const char *min_lsn;
	const char *node;
	const char *replication_state;
	const char *event;
	const char *since;
	const char *until;
	const char *limit;
	const char *tag;			/* the name of one that begins with "tag_" */
	const char *repeated;		/* one of these that comes twice; NULL: none
								 * does */
	int			narguments;		/* that were given, those without a place here
								 * too */
	const char *arguments[QDB_HTTP_MAX_ARGUMENTS];	/* names of the first ones */
	const char *authorization;	/* header; NULL: none */
	const char *member;			/* a present member, by its client
								 * certificate; NULL: none */
	const char *body;			/* as it came; "" without one */
	size_t		body_length;
} QdbHttpRequest;

typedef struct QdbHttpAnswer
{
	unsigned int status;
	const char *content_type;
	const char *allow;			/* NULL, or the Allow header */
	const char *policy;			/* NULL, or the Content-Security-Policy */
	bool		challenge;		/* say that a bearer token is wanted */
	bool		brief;			/* the client may learn only the status and the role */
	bool		closes;			/* nothing more is read from this connection */
	StringInfoData body;
} QdbHttpAnswer;

/*
 * A control call that waits for the coordinator.  First its entry for the
 * journal is committed, then what it asks for.
 */
typedef struct QdbControl
{
	int			slot;			/* of the mailbox; -1: none */
	bool		noted;			/* the journal has it */
	int64		deadline_us;	/* monotonic */
	const char *what;			/* "promote the node" */
	QdbRequest	request;		/* what follows the note */
	const char *path;			/* valid only while the call is prepared */
	/* Adds keys to the answer if the request succeeds; can be NULL. */
	void		(*put_result) (StringInfo body, const QdbRequest *request);
} QdbControl;

typedef void (*QdbRouteHandler) (const QdbHttpRequest *request, QdbHttpAnswer *answer,
								 const QdbStatus *status);

/* Who may call a route's handler, besides a local client, a member and the holder of an API or monitor token. */
typedef enum QdbHttpAccess
{
	QDB_ACCESS_MONITOR,			/* nobody */
	QDB_ACCESS_JOINER,			/* a server that may join */
	QDB_ACCESS_BRIEF,			/* anyone, but the handler has to obey answer->brief */
	QDB_ACCESS_ANYONE			/* the answer does not depend on the cluster */
} QdbHttpAccess;

/* Each route has exactly one of the three functions. */
typedef struct QdbHttpRoute
{
	const char *path;
	int			methods;
	const char *allow;
	QdbRouteHandler handler;
	const char *arguments;		/* that it knows, see request.c */
	bool		often;			/* a health check, which implies QDB_ACCESS_BRIEF */
	QdbHttpAccess access;

	/* A control call: fills in the request and the note for the journal, or the answer if it returns false. */
	bool		(*prepare) (const QdbBody *body, QdbControl *control, char *note, QdbHttpAnswer *answer);

	/* A call that needs neither TLS nor a token.  The result is that of qdb_route_request(). */
	bool		(*unauthenticated) (const QdbHttpRequest *request, QdbHttpAnswer *answer, QdbControl *control);
} QdbHttpRoute;

/* Begins the row of a route that changes something. */
#define QDB_CHANGING_ROUTE(path, method)	path, QDB_METHOD_##method, #method ", OPTIONS", NULL, ""

/* ---- json.c ---- */

/* The text, or a copy with "?" for each byte that is no UTF-8: one that was cut off, or is older than the check. */
extern const char *qdb_valid_utf8(const char *text);

extern void qdb_put_key(StringInfo body, const char *key);
extern void qdb_put_text(StringInfo body, const char *key, const char *value);	/* NULL, "": null */
extern void qdb_put_int(StringInfo body, const char *key, int64 value);
extern void qdb_put_known(StringInfo body, const char *key, int64 value);	/* negative: null */
extern void qdb_put_flag(StringInfo body, const char *key, bool value);
extern void qdb_put_lsn(StringInfo body, const char *key, XLogRecPtr lsn);
extern void qdb_put_time(StringInfo body, const char *key, int64 unix_us);	/* 0: null */

/* One column or all of them, of a row that SQL shows too (base/views.h). */
struct QdbValue;
struct QdbViewRow;
extern void qdb_put_value(StringInfo body, const struct QdbValue *value);
extern void qdb_put_columns(StringInfo body, struct QdbViewRow row);

/* {"error": ..., "detail": ..., "hint": ...}; detail and hint may be NULL. */
extern void qdb_answer_error(QdbHttpAnswer *answer, unsigned int status, const char *error,
							 const char *detail, const char *hint);

/* ---- routes.c ---- */

/*
 * Fills the answer.  True: it has to wait for control to finish, poll
 * qdb_control_poll.  May raise errors, so the caller catches.
 */
extern bool qdb_route_request(const QdbHttpRequest *request, QdbHttpAnswer *answer, QdbControl *control);

/* May this request have a body?  Judged by its header alone. */
extern bool qdb_route_takes_body(const QdbHttpRequest *request, QdbHttpAnswer *answer);

/* ---- request.c ---- */

/* The path in a request line, as routes have it; valid until the next call. */
extern const char *qdb_read_path(const char *url);
extern void qdb_take_argument(QdbHttpRequest *request, const char *name, const char *value);

/*
 * True: one is not among the known ones ("lag, min_lsn"), or comes twice, and answer says so.  A
 * control call has a body instead.
 */
extern bool qdb_refuse_arguments(const QdbHttpRequest *request, const char *known, bool control, QdbHttpAnswer *answer);

/* ---- health.c, cluster.c, patroni.c, metrics.c ---- */
extern void qdb_get_root(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_primary(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_replica(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_sync(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_read_only_sync(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_async(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_standby_leader(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_read_only(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_health(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_cluster_health(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_liveness(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_readiness(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_nodes(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_status(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_journal(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_problems(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_rehearse(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_metrics(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);

extern void qdb_get_patroni(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);
extern void qdb_get_cluster(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);

/* Adds a metric without labels.  Its name gets the prefix "quantadb_". */
extern void qdb_put_metric(StringInfo out, const char *name, const char *type, const char *help, double number);

/* Add a metric with one label: first its family, then each sample. */
extern void qdb_put_family(StringInfo out, const char *name, const char *type, const char *help);
extern void qdb_put_sample(StringInfo out, const char *name, const char *label, const char *value, double number);

extern bool qdb_counts_in_quorum(const QdbStatus *status, const QdbMember *member);
extern bool qdb_is_open_primary(const QdbStatus *status);
extern bool qdb_serves_reads(const QdbStatus *status);
extern bool qdb_cluster_is_healthy(const QdbStatus *status);
extern const char *qdb_own_name(const QdbStatus *status);
extern const char *qdb_own_state(const QdbStatus *status);

/* ---- node.c ---- */
extern void qdb_get_released(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);

extern void qdb_get_node(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);

/* ---- report.c ---- */
extern void qdb_get_report(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);

/* ---- pgstats.c ---- */
typedef struct QdbServerStats
{
	int64		commits;
	int64		rollbacks;
	int64		rows_read;
	int64		rows_written;
	int64		deadlocks;
	int64		temp_bytes;
} QdbServerStats;

/* From when this is called on they are counted; false: the server is not that far yet. */
extern bool qdb_begin_server_stats(void);

/* Sums over all databases, dropped ones too; at most as old as a few seconds. */
extern void qdb_read_server_stats(QdbServerStats *stats);

/* Backends that wait for the quorum now. */
extern int	qdb_count_waiting_commits(void);

/* ---- control.c ---- */
extern const QdbHttpRoute qdb_control_routes[];
extern const QdbHttpRoute qdb_node_route;
extern const QdbHttpRoute qdb_role_route;

extern bool qdb_start_control(const QdbHttpRoute *route, const QdbHttpRequest *request, QdbHttpAnswer *answer,
							  QdbControl *control);

/* Reads a body whose only key is "name", into a field that keeps its value if the key is absent. */
extern bool qdb_read_only_key(const QdbBody *body, const char *name, char *field, size_t size, QdbHttpAnswer *answer);

/* The same for a request that leads to a switchover, and so can also have the key "discard_unlogged". */
extern bool qdb_read_key_and_discard(const QdbBody *body, const char *name, char *field, size_t size,
									 bool *discard_unlogged, QdbHttpAnswer *answer);

/* Like qdb_start_control(), for a command that the caller has authorized. */
extern bool qdb_start_command(QdbCommand *command, const char *what, int64 timeout_us,
							  QdbHttpAnswer *answer, QdbControl *control);

/* True: finished, answer is filled.  The caller catches errors. */
extern bool qdb_control_poll(QdbControl *control, QdbHttpAnswer *answer);
extern void qdb_control_abandon(QdbControl *control);

/* ---- access.c ---- */

/* Is this value of a Host header "localhost" or a loopback address? */
extern bool qdb_names_loopback(const char *host);

/* May the route's handler run?  This can set answer->brief.  False: answer says why (401). */
extern bool qdb_may_read(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbHttpRoute *route);

/* Is the client an administrator?  False: answer says why (401, 403). */
extern bool qdb_authorize(const QdbHttpRequest *request, QdbHttpAnswer *answer, char *who, size_t who_size);

/* ---- dashboard.c ---- */
extern void qdb_prepare_dashboard(void);
extern void qdb_put_dashboard(QdbHttpAnswer *answer);
extern void qdb_get_runbook(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status);

/* ---- webhooks.c ---- */

/* Starts, continues and ends calls; never waits.  Returns ms until it wants to run again. */
extern long qdb_webhooks_turn(void);
extern void qdb_webhooks_stop(void);

/* ---- notify.c ---- */
extern void qdb_notify_turn(void);

#endif							/* QDB_HTTP_H */
