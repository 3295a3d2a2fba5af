/*-------------------------------------------------------------------------
 *
 * link.h
 *		The connection to a session's backend.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_LINK_LINK_H
#define QDB_ROUTER_PROXY_LINK_LINK_H

#include "router/proxy/feed/feed.h"
#include "router/proxy/statements/statements.h"

/* ---- connect.c ---- */
#define QDB_CONNECT_US	INT64CONST(3000000)

extern void qdb_start_connect(QdbSession *session);
extern void qdb_set_last_failure(QdbSession *session, const char *why);
extern void qdb_fail_link(QdbSession *session, const char *why);
extern void qdb_blame_for_kill(QdbSession *session);
extern void qdb_probe_server(QdbSession *session);
extern void qdb_close_link(QdbSession *session);

/* Returns false if state.members[slot] has no known address. */
extern bool qdb_address_link(QdbLink *link, int slot);

/* Does the link lead to a server that the session should no longer use? */
extern bool qdb_link_is_stale(const QdbSession *session);
extern bool qdb_link_timed_out(const QdbSession *session);

/* ---- auth.c: a returned string is the reason why the link must be closed ---- */

/* Called at the backend's greeting.  If "local" is set, the link needs no encryption. */
extern const char *qdb_start_link_auth(QdbLink *link, bool local);

/* Advances the link to QDB_LINK_EARLY once the server is authenticated. */
extern const char *qdb_continue_link_auth(QdbLink *link);

extern void qdb_keep_pass(const QdbLink *link, QdbBytes message);

/* Would the certificate with which this link was authenticated be accepted now? */
extern bool qdb_server_is_still_trusted(const QdbLink *link);

/* Called when a link fails.  If it used a pass, the next link uses certificates. */
extern void qdb_distrust_pass(const QdbLink *link);

/* ---- ready.c ---- */

/* "primary" is 0 unless one accepts writes.  Returns true if the next tick should come soon. */
extern bool qdb_ready_links_tick(uint64 primary, bool wanted);
extern bool qdb_ready_link_event(QdbSocket *socket);

/* Gives the session a link in stage EARLY, if one to its link.member is ready. */
extern bool qdb_take_ready_link(QdbSession *session);

/* ---- blame.c ---- */
extern bool qdb_has_run_long(const QdbSession *session, int64 until_us);
extern bool qdb_awaits_evidence(const QdbSession *session, int64 since_us);
extern void qdb_blame_request(QdbSession *session, QdbLoss loss);

#endif							/* QDB_ROUTER_PROXY_LINK_LINK_H */
